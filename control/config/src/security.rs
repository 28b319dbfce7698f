//! The security protocol of each listener.

use std::collections::BTreeMap;
use std::fmt;

use super::error::ConfigError;
use super::read::Reader;
use super::sasl::SaslSettings;
use super::tls::{ClientAuth, ListenerTls};

/// How a listener protects its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecurityProtocol {
    Plaintext,
    Ssl,
    SaslPlaintext,
    SaslSsl,
}

/// The settings of one listener that concern its security.
#[derive(Clone, Debug, PartialEq)]
pub struct ListenerSecurity {
    pub protocol: SecurityProtocol,
    /// `None`: clients do not use SASL.
    pub sasl: Option<SaslSettings>,
    pub tls: Option<ListenerTls>,
}

impl SecurityProtocol {
    const ALL: [SecurityProtocol; 4] = [
        SecurityProtocol::Plaintext,
        SecurityProtocol::Ssl,
        SecurityProtocol::SaslPlaintext,
        SecurityProtocol::SaslSsl,
    ];

    pub const fn name(self) -> &'static str {
        match self {
            SecurityProtocol::Plaintext => "PLAINTEXT",
            SecurityProtocol::Ssl => "SSL",
            SecurityProtocol::SaslPlaintext => "SASL_PLAINTEXT",
            SecurityProtocol::SaslSsl => "SASL_SSL",
        }
    }

    /// The code in the registration of a broker.
    pub const fn code(self) -> i16 {
        match self {
            SecurityProtocol::Plaintext => 0,
            SecurityProtocol::Ssl => 1,
            SecurityProtocol::SaslPlaintext => 2,
            SecurityProtocol::SaslSsl => 3,
        }
    }

    pub const fn has_tls(self) -> bool {
        matches!(self, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }

    pub const fn has_sasl(self) -> bool {
        matches!(self, SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl)
    }

    /// Parses a name in any case.
    pub fn parse(name: &str) -> Option<SecurityProtocol> {
        let mut all = SecurityProtocol::ALL.into_iter();
        all.find(|protocol| protocol.name().eq_ignore_ascii_case(name))
    }
}

impl fmt::Display for SecurityProtocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ListenerSecurity {
    /// Whether clients need a password, a token or a certificate.
    pub fn requires_authentication(&self) -> bool {
        self.sasl.is_some() || self.needs_certificate()
    }

    /// Whether clients can prove who they are, also if they need not.
    pub fn offers_authentication(&self) -> bool {
        let asks = |tls: &ListenerTls| tls.client_auth != ClientAuth::None;
        self.sasl.is_some() || self.tls.as_ref().is_some_and(asks)
    }

    pub fn needs_certificate(&self) -> bool {
        self.tls
            .as_ref()
            .is_some_and(|tls| tls.client_auth == ClientAuth::Required)
    }

    /// The part that an open listener keeps: all but its keystore and truststore.
    pub fn without_stores(&self) -> ListenerSecurity {
        let mut kept = self.clone();
        if let Some(tls) = &mut kept.tls {
            tls.stores.keystore = None;
            tls.stores.key_password = None;
            tls.stores.truststore = None;
        }
        kept
    }
}

/// Reads the settings of one listener. Its own properties override those of all listeners.
pub(super) fn of_listener(broker: &Reader<'_>, listener: &str) -> Result<ListenerSecurity, ConfigError> {
    let protocol = protocols(broker)?.remove(listener).ok_or_else(|| {
        ConfigError::Conflict(format!(
            "No security protocol defined for listener {listener} in {PROTOCOL_MAP}."
        ))
    })?;
    let tls = protocol
        .has_tls()
        .then(|| ListenerTls::of_listener(broker, listener, protocol));
    let sasl = protocol
        .has_sasl()
        .then(|| SaslSettings::of_listener(broker, listener));
    Ok(ListenerSecurity {
        protocol,
        tls: tls.transpose()?,
        sasl: sasl.transpose()?,
    })
}

/// The name of the control listener, if `controller.listener.names` is empty.
pub(super) const DEFAULT_CONTROLLER: &str = "CONTROLLER";

const PROTOCOL_MAP: &str = "listener.security.protocol.map";

/// The protocols by listener name, in upper case.
pub(super) fn protocols(broker: &Reader<'_>) -> Result<BTreeMap<String, SecurityProtocol>, ConfigError> {
    let text = broker.text(PROTOCOL_MAP).unwrap_or_default();
    let pairs = text.split(',').map(str::trim).filter(|pair| !pair.is_empty());
    let parsed = pairs.map(|pair| {
        let (name, protocol) = pair.split_once(':').unwrap_or((pair, ""));
        let protocol = SecurityProtocol::parse(protocol.trim()).ok_or_else(|| ConfigError::InvalidValue {
            name: PROTOCOL_MAP.to_owned(),
            value: pair.to_owned(),
            reason: "must be NAME:PROTOCOL".to_owned(),
            allowed: format!(
                "protocols {}",
                SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ")
            ),
        })?;
        Ok((name.trim().to_ascii_uppercase(), protocol))
    });
    parsed.collect()
}
