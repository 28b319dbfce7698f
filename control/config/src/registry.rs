//! The settings of the schema registry.

use super::admin::AdminSecurity;
use super::error::ConfigError;
use super::listener::Endpoint;
use super::read::Reader;
use super::rules;
use super::security::SecurityProtocol;
use super::tls::ListenerTls;

/// The name of the registry's port where listeners have one. Those of clients are in upper case.
pub const REGISTRY_LISTENER: &str = "registry";
pub const REGISTRY_LISTEN: &str = "ringlog.schema.registry.listen";
/// Confluent's.
const REGISTRY_PORT: u16 = 8081;
pub(super) const REGISTRY_PROTOCOL: &str = "ringlog.schema.registry.security.protocol";

#[derive(Clone, Debug)]
pub struct RegistryConfig {
    /// Address of the REST API. `None`: only commands, the console and other brokers reach this broker's registry.
    pub listen: Option<Endpoint>,
    /// `None`: plain HTTP.
    pub tls: Option<ListenerTls>,
    /// The operator has chosen plain HTTP, so it also serves an encrypted cluster.
    pub allows_plaintext: bool,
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
                None => beside_listeners(broker),
            },
            allows_plaintext: tls.is_none() && broker.text(REGISTRY_PROTOCOL).is_some(),
            tls,
            hosts: broker.list("ringlog.schema.registry.hosts").unwrap_or_default(),
        }))
    }
}

/// The registry admits the users of the listeners, so it is as reachable as the widest of them, and no more.
fn beside_listeners(broker: &Reader<'_>) -> Option<Endpoint> {
    let endpoints = rules::served_listeners(broker)
        .into_iter()
        .map(|listener| listener.endpoint);
    let widest = endpoints.min_by_key(|at| (at.is_loopback(), !(at.host.is_empty() || at.is_wildcard())))?;
    Some(Endpoint {
        host: widest.host,
        port: REGISTRY_PORT,
    })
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
    fn the_port_is_beside_the_listeners() {
        assert!(start("ringlog.schema.registry.listen=:8081").0.is_none());
        for (file, address) in [
            ("", Some("127.0.0.1:8081")),
            ("ringlog.admin.listener=:9644", Some("127.0.0.1:8081")),
            ("listeners=PLAINTEXT://[::1]:1", Some("[::1]:8081")),
            (
                "listeners=PLAINTEXT://127.0.0.1:1,SSL://10.0.0.1:2",
                Some("10.0.0.1:8081"),
            ),
            ("listeners=PLAINTEXT://10.0.0.1:1,SSL://:2", Some(":8081")),
            ("ringlog.schema.registry.listen=:80", Some(":80")),
            ("ringlog.schema.registry.listen=none", None),
        ] {
            let listen = start(&format!("{ON}{KEY}{file}")).0.unwrap().listen;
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

    /// Breaks in production: the serializers of an encrypted cluster are rejected, and the broker's log has no remedy.
    #[test]
    fn plain_http_in_an_encrypted_cluster_needs_a_property() {
        let encrypted = format!("{ON}{KEY}listeners=SSL://:1\n");
        let names_remedy = |file: &str| {
            let remedy = format!("set {REGISTRY_PROTOCOL}=SSL");
            start(file).1.iter().any(|warning| warning.contains(&remedy))
        };
        assert!(names_remedy(&encrypted));
        for protocol in ["SSL", "PLAINTEXT"] {
            assert!(!names_remedy(&format!(
                "{encrypted}{REGISTRY_PROTOCOL}={protocol}"
            )));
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
