//! The settings of the schema registry.

use super::admin::AdminSecurity;
use super::error::ConfigError;
use super::listener::Endpoint;
use super::read::Reader;
use super::security::SecurityProtocol;
use super::tls::ListenerTls;

/// The name of the registry's port where listeners have one. Those of clients are in upper case.
pub const REGISTRY_LISTENER: &str = "registry";
pub const REGISTRY_LISTEN: &str = "ringlog.schema.registry.listen";
/// Confluent's.
pub(super) const REGISTRY_PORT: u16 = 8081;
pub(super) const REGISTRY_PROTOCOL: &str = "ringlog.schema.registry.security.protocol";

#[derive(Clone, Debug)]
pub struct RegistryConfig {
    /// Address of the REST API. `None`: only commands, the console and other brokers reach this broker's registry.
    pub listen: Option<Endpoint>,
    /// `None`: plain HTTP.
    pub tls: Option<ListenerTls>,
    /// Further names in the header `Host`. `*` stands for all.
    pub hosts: Vec<String>,
}

impl RegistryConfig {
    /// `None`: the registry is off.
    pub(super) fn read(broker: &Reader<'_>) -> Result<Option<RegistryConfig>, ConfigError> {
        if !broker.boolean("ringlog.schema.registry") {
            return Ok(None);
        }
        let tls = match broker.text(REGISTRY_PROTOCOL) {
            // The admin port reports its own errors.
            None => AdminSecurity::read(broker).unwrap_or_default().tls,
            Some(protocol) if protocol == SecurityProtocol::Ssl.name() => Some(ListenerTls::of_listener(
                broker,
                REGISTRY_LISTENER,
                SecurityProtocol::Ssl,
            )?),
            Some(_) => None,
        };
        Ok(Some(RegistryConfig {
            listen: match broker.text(REGISTRY_LISTEN) {
                Some(text) => Endpoint::parse(&text).ok(),
                None => Some(beside_admin_port(broker)),
            },
            tls,
            hosts: broker.list("ringlog.schema.registry.hosts").unwrap_or_default(),
        }))
    }
}

fn beside_admin_port(broker: &Reader<'_>) -> Endpoint {
    let admin = broker.text("ringlog.admin.listener");
    let admin = admin.and_then(|text| Endpoint::parse(&text).ok());
    Endpoint {
        host: admin.map_or_else(|| "127.0.0.1".to_owned(), |admin| admin.host),
        port: REGISTRY_PORT,
    }
}

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Settings};
    use super::*;

    const ON: &str = "ringlog.schema.registry=true\n";
    const KEY: &str = "ssl.keystore.type=PEM\nssl.keystore.location=k\n";

    fn start(file: &str) -> (Option<RegistryConfig>, Vec<String>) {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let (config, warnings) = BrokerConfig::from_settings(settings).unwrap();
        let warnings = warnings.iter().map(ToString::to_string);
        (config.registry, warnings.collect())
    }

    /// Breaks in production: the registry opens a port that the operator does not expect.
    #[test]
    fn the_port_is_beside_the_admin_port() {
        assert!(start("ringlog.schema.registry.listen=:8081").0.is_none());
        for (file, address) in [
            ("", Some("127.0.0.1:8081")),
            ("ringlog.admin.listener=[::1]:1", Some("[::1]:8081")),
            ("ringlog.admin.listener=none", Some("127.0.0.1:8081")),
            ("ringlog.schema.registry.listen=:80", Some(":80")),
            ("ringlog.schema.registry.listen=none", None),
        ] {
            let listen = start(&format!("{ON}{file}")).0.unwrap().listen;
            assert_eq!(listen.map(|at| at.to_string()).as_deref(), address, "{file}");
        }
    }

    /// Breaks in production: passwords cross the network in the clear, although the console has TLS.
    #[test]
    fn the_port_has_the_tls_of_the_admin_port_or_its_own() {
        let admin = "ringlog.admin.security.protocol=SSL\n";
        let own = format!("{REGISTRY_PROTOCOL}=SSL\nlistener.name.registry.ssl.keystore.location=r");
        let without = format!("{admin}{REGISTRY_PROTOCOL}=PLAINTEXT");
        for (file, has_tls) in [("", false), (admin, true), (&own, true), (&without, false)] {
            let (registry, warnings) = start(&format!("{ON}{KEY}{file}"));
            assert_eq!(registry.unwrap().tls.is_some(), has_tls, "{file}");
            assert!(warnings.is_empty(), "{warnings:?}");
        }
    }

    #[test]
    fn an_open_port_is_announced() {
        assert_eq!(
            start(&format!("{ON}{REGISTRY_LISTEN}=:8081")).1,
            [format!(
                "clients on other machines need no authentication: {REGISTRY_LISTEN} :8081. See docs/operate/secure-cluster.md"
            )]
        );
    }
}
