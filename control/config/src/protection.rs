//! How the cluster is protected. The listeners and the authorizer decide that, and every other port and service takes its default from it.

use super::broker::BrokerConfig;
use super::client_listeners::ClientListeners;
use super::security::ListenerSecurity;
use super::settings::StartError;
use super::tls::ListenerTls;

/// The protection that a broker's settings give its clients. A dedicated controller has no clients, so it can only be authorized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protection {
    /// A listener has TLS, and so has each that other machines reach.
    pub is_encrypted: bool,
    /// A listener requires a password, a token or a certificate, or offers authentication and ACLs depend on it.
    pub is_authenticated: bool,
    /// The broker enforces ACLs.
    pub is_authorized: bool,
    /// A listener admits clients of other machines without authentication. Others may still require it.
    pub has_open_listener: bool,
}

impl Protection {
    /// Whether the cluster withholds anything from some clients. No other port may then give it to a stranger.
    pub fn checks_clients(self) -> bool {
        self.is_authenticated || self.is_authorized
    }
}

impl BrokerConfig {
    /// The protection with the listeners of the start.
    pub fn protection(&self) -> Protection {
        self.protection_with(&self.listeners)
    }

    /// The protection with listeners that a dynamic config has changed since the start.
    pub fn protection_with(&self, listeners: &ClientListeners) -> Protection {
        let is_authorized = self.authorization.is_some();
        let has_tls = |security: &ListenerSecurity| security.protocol.has_tls();
        let authenticates = |security: &ListenerSecurity| {
            security.requires_authentication() || (is_authorized && security.offers_authentication())
        };
        let mut remote = listeners.remote();
        Protection {
            is_encrypted: listeners.security.values().any(has_tls)
                && remote.all(|listener| listeners.security.get(&listener.name).is_some_and(has_tls)),
            is_authenticated: listeners.security.values().any(authenticates),
            is_authorized,
            has_open_listener: listeners.open().next().is_some(),
        }
    }

    /// Rejects settings with which a broker would be less protected than they suggest. Commands that open no port need no such check.
    pub fn check_protection(&self) -> Result<(), StartError> {
        let mut problems = self.ineffective_restrictions();
        problems.extend(self.missing_secret());
        match problems.is_empty() {
            true => Ok(()),
            false => Err(StartError { problems }),
        }
    }

    /// The TLS of the admin port and of the schema registry.
    pub(super) fn http_tls(&self) -> impl Iterator<Item = &ListenerTls> {
        let registry = self.registry.as_ref().and_then(|registry| registry.tls.as_ref());
        self.admin_security.tls.iter().chain(registry)
    }
}

#[cfg(test)]
mod tests {
    use super::super::authorization::STANDARD_AUTHORIZER;
    use super::super::{BrokerConfig, Settings};

    const FILE: &str = "ssl.keystore.type=PEM\nssl.keystore.location=k\nssl.truststore.type=PEM\nssl.truststore.location=t\n\
                        sasl.enabled.mechanisms=SCRAM-SHA-512\n";

    /// Breaks in production: a port of a protected cluster takes the defaults of an open one.
    #[test]
    fn the_listeners_and_the_authorizer_decide() {
        let requested = "SSL://:1\nssl.client.auth=requested";
        let with_acls = format!("{requested}\nauthorizer.class.name={STANDARD_AUTHORIZER}");
        // encrypted, authenticated, authorized, with an open listener
        for (listeners, expected) in [
            ("PLAINTEXT://127.0.0.1:1", [false, false, false, false]),
            ("PLAINTEXT://:1", [false, false, false, true]),
            ("SASL_SSL://:1", [true, true, false, false]),
            (
                "SASL_SSL://:1,PLAINTEXT://127.0.0.1:2",
                [true, true, false, false],
            ),
            ("SASL_SSL://:1,PLAINTEXT://:2", [false, true, false, true]),
            ("SSL://:1\nssl.client.auth=required", [true, true, false, false]),
            (requested, [true, false, false, true]),
            (with_acls.as_str(), [true, true, true, true]),
        ] {
            let mut settings = Settings::default();
            let file = format!("{FILE}listeners={listeners}");
            settings.add_file(file.as_bytes()).unwrap();
            let found = BrokerConfig::from_settings(settings).unwrap().0.protection();
            let found = [
                found.is_encrypted,
                found.is_authenticated,
                found.is_authorized,
                found.has_open_listener,
            ];
            assert_eq!(found, expected, "{listeners}");
        }
    }
}
