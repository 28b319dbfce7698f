//! Access control for the pages of the admin port.

use super::broker::BrokerConfig;
use super::error::ConfigError;
use super::protection::Protection;
use super::read::Reader;
use super::security::SecurityProtocol;
use super::tls::{ClientAuth, ListenerTls, Secret};

/// The name of the admin port where listeners have one. Those of clients are in upper case.
pub const ADMIN_LISTENER: &str = "admin";
pub(super) const ADMIN_PROTOCOL: &str = "ringlog.admin.security.protocol";

/// The security of the admin port.
#[derive(Clone, Debug, Default)]
pub struct AdminSecurity {
    /// `None`: plain HTTP.
    pub tls: Option<ListenerTls>,
    /// The operator has chosen plain HTTP, so it also serves an encrypted cluster.
    pub allows_plaintext: bool,
    /// Name and password for HTTP's basic authentication.
    pub user: Option<(String, Secret)>,
    /// `/health`, `/ready` and `/in-sync` need no authentication.
    pub has_open_probes: bool,
    /// `ringlog.admin.remote.open`
    pub is_open_to_remote: bool,
}

impl AdminSecurity {
    pub(super) fn read(broker: &Reader<'_>) -> Result<AdminSecurity, ConfigError> {
        let user = broker.text("ringlog.admin.user").filter(|user| !user.is_empty());
        let password = broker.password("ringlog.admin.password");
        let password = password.filter(|password| !password.is_empty());
        if user.is_some() != password.is_some() {
            return conflict("ringlog.admin.user and ringlog.admin.password must be set together.");
        }
        if user.as_ref().is_some_and(|user| user.contains(':')) {
            return conflict("ringlog.admin.user must not contain a colon: HTTP cannot send it.");
        }
        let protocol = broker.text(ADMIN_PROTOCOL);
        let has_tls = protocol.as_deref() == Some(SecurityProtocol::Ssl.name());
        let tls = has_tls.then(|| ListenerTls::of_listener(broker, ADMIN_LISTENER, SecurityProtocol::Ssl));
        let security = AdminSecurity {
            tls: tls.transpose()?,
            allows_plaintext: protocol.is_some() && !has_tls,
            user: user.zip(password.map(Secret::new)),
            has_open_probes: broker.boolean("ringlog.admin.probes.open"),
            is_open_to_remote: broker.boolean("ringlog.admin.remote.open"),
        };
        if security.is_open_to_remote && !security.is_open() {
            return conflict(
                "ringlog.admin.remote.open has no effect, because the admin port asks for a password or a certificate: remove it.",
            );
        }
        Ok(security)
    }

    pub fn client_auth(&self) -> ClientAuth {
        self.tls.as_ref().map_or(ClientAuth::None, |tls| tls.client_auth)
    }

    /// Whether the port asks for neither a password nor a certificate.
    pub fn is_open(&self) -> bool {
        self.user.is_none() && self.client_auth() == ClientAuth::None
    }

    /// Whether the port would be the one way in plain text into an encrypted cluster.
    pub fn lacks_tls(&self, protection: Protection) -> bool {
        protection.is_encrypted && self.tls.is_none() && !self.allows_plaintext
    }

    /// Whether other machines get the names of topics, groups and clients without a login. By default they do only if a listener tells
    /// them as much.
    pub fn shows_names_to_all(&self, protection: Protection) -> bool {
        let are_public = protection.has_open_listener && !protection.checks_clients();
        self.is_open_to_remote || (are_public && !self.lacks_tls(protection))
    }
}

impl BrokerConfig {
    /// The names of the admin port in the header `Host`, besides the advertised ones.
    pub fn admin_hosts(&self) -> impl Iterator<Item = &String> {
        let bound = self.admin_listener.iter().map(|endpoint| &endpoint.host);
        bound.chain(&self.console.hosts)
    }
}

fn conflict<T>(text: &str) -> Result<T, ConfigError> {
    Err(ConfigError::Conflict(text.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::super::Settings;
    use super::*;

    fn start(file: &str) -> Result<(AdminSecurity, Vec<String>), String> {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (config, warnings) = BrokerConfig::from_settings(settings).map_err(|error| error.to_string())?;
        let warnings = warnings.iter().map(ToString::to_string);
        Ok((config.admin_security, warnings.collect()))
    }

    const KEY: &str = "ssl.keystore.type=PEM\nssl.keystore.location=k\nssl.truststore.type=PEM\nssl.truststore.location=t\n";

    /// Breaks in production: the operator believes that the port is protected, and it is open.
    #[test]
    fn the_port_has_the_security_that_is_configured() {
        let (open, warnings) = start("").unwrap();
        assert!(open.is_open() && open.tls.is_none() && warnings.is_empty());
        let file = format!(
            "{KEY}ringlog.admin.security.protocol=SSL\nlistener.name.admin.ssl.client.auth=requested\n\
             ringlog.admin.listener=:9644"
        );
        let (security, warnings) = start(&file).unwrap();
        assert_eq!(security.client_auth(), ClientAuth::Requested);
        assert!(!security.is_open() && warnings.is_empty(), "{warnings:?}");
        let (security, _) = start("ringlog.admin.user=prom\nringlog.admin.password=p").unwrap();
        assert!(!security.is_open() && !security.has_open_probes);
    }

    #[test]
    fn incomplete_settings_are_rejected() {
        for (file, says) in [
            ("ringlog.admin.user=prom", "together"),
            ("ringlog.admin.password=p", "together"),
            (
                "ringlog.admin.user=prom\nringlog.admin.password=geheim\nringlog.admin.remote.open=true",
                "remote.open has no effect",
            ),
            ("ringlog.admin.user=a:b\nringlog.admin.password=geheim", "colon"),
            ("ringlog.admin.security.protocol=SSL", "Listener admin"),
            ("ringlog.admin.security.protocol=SASL_SSL", "PLAINTEXT, SSL"),
        ] {
            let error = start(file).unwrap_err();
            assert!(error.contains(says) && !error.contains("geheim"), "{error}");
        }
    }

    #[test]
    fn an_open_port_is_announced() {
        let said = |file: &str| start(file).unwrap().1;
        assert_eq!(said("ringlog.admin.listener=:9644"), Vec::<String>::new());
        assert_eq!(
            said("ringlog.admin.listener=:9644\nringlog.admin.remote.open=true"),
            [
                "clients on other machines need no authentication: ringlog.admin.listener :9644. See docs/operate/secure-cluster.md"
            ]
        );
        let user = "ringlog.admin.listener=:9644\nringlog.admin.user=prom\nringlog.admin.password=p";
        assert_eq!(
            said(user),
            ["listener admin: HTTP without TLS shows passwords to everybody on the network"]
        );
        let encrypted = format!("{KEY}{user}\nlisteners=SSL://:1\nssl.client.auth=required");
        assert_eq!(
            said(&encrypted),
            [
                "listener admin rejects other machines, because the cluster is encrypted: set ringlog.admin.security.protocol=SSL"
            ]
        );
        assert_eq!(
            said(&format!("{encrypted}\n{ADMIN_PROTOCOL}=PLAINTEXT")),
            said(user)
        );
    }
}
