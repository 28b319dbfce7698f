//! The `ssl.*` properties. Brokers have them for each listener, and clients for their connections.

use std::fmt;
use std::path::{Path, PathBuf};

use super::error::ConfigError;
use super::read::Reader;
use super::security::SecurityProtocol;
use super::value::Value;

/// A password, or a key. It is never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    pub fn new(text: String) -> Secret {
        Secret(text)
    }

    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

/// Where the private key and its certificates are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyStore {
    /// In the configuration itself.
    Pem { key: Secret, chain: Secret },
    /// Two PEM files that a config provider names, as in a Kubernetes Secret.
    PemFiles { key: PathBuf, chain: PathBuf },
    /// One PEM file with the key and the certificates.
    PemFile(PathBuf),
    /// JKS or PKCS12.
    Java { path: PathBuf, password: Secret },
}

/// Where the certificates are that lead to trust.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrustStore {
    Pem(Secret),
    PemFile(PathBuf),
    Java { path: PathBuf, password: Option<Secret> },
}

/// TLS settings that clients and servers have in common.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsSettings {
    pub keystore: Option<KeyStore>,
    pub key_password: Option<Secret>,
    pub truststore: Option<TrustStore>,
    pub protocols: Vec<String>,
    /// Empty: all.
    pub cipher_suites: Vec<String>,
}

/// `ssl.client.auth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientAuth {
    None,
    Requested,
    Required,
}

/// The TLS of a listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerTls {
    pub stores: TlsSettings,
    pub client_auth: ClientAuth,
    /// `ssl.principal.mapping.rules`.
    pub principal_rules: String,
    /// Connections to other brokers check that the certificate names the host.
    pub checks_host_names: bool,
}

impl ListenerTls {
    pub(super) fn of_listener(
        broker: &Reader<'_>,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<ListenerTls, ConfigError> {
        ListenerTls::read(&broker.of_listener(listener), protocol).map_err(|error| match error {
            ConfigError::Conflict(text) => ConfigError::Conflict(format!("Listener {listener}: {text}")),
            error => error,
        })
    }

    fn read(reader: &Reader<'_>, protocol: SecurityProtocol) -> Result<ListenerTls, ConfigError> {
        let mut stores = TlsSettings::read(&|name| match reader.value(name)? {
            Value::Text(text) | Value::Password(text) => Some(text),
            Value::List(elements) => Some(elements.join(",")),
            Value::Boolean(_) | Value::Integer(_) | Value::Double(_) => None,
        })?;
        stores.follow_source_files();
        if stores.keystore.is_none() {
            return conflict(
                "A TLS listener needs a private key and a certificate: set ssl.keystore.location",
            );
        }
        // As in Kafka, SASL clients show a certificate only if their listener's own property says so.
        let client_auth = match protocol.has_sasl() {
            true => reader.own_value("ssl.client.auth"),
            false => reader.value("ssl.client.auth"),
        };
        let client_auth = match client_auth {
            Some(Value::Text(text)) if text == "required" => ClientAuth::Required,
            Some(Value::Text(text)) if text == "requested" => ClientAuth::Requested,
            _ => ClientAuth::None,
        };
        if client_auth != ClientAuth::None && stores.truststore.is_none() {
            return conflict(
                "ssl.client.auth needs the certificates that issue those of clients: set ssl.truststore.location",
            );
        }
        let rules = reader.text("ssl.principal.mapping.rules").unwrap_or_default();
        Ok(ListenerTls {
            stores,
            client_auth,
            checks_host_names: reader
                .text("ssl.endpoint.identification.algorithm")
                .is_some_and(|algorithm| !algorithm.is_empty()),
            principal_rules: match protocol.has_sasl() {
                true => "DEFAULT".to_owned(), // SASL names the principal
                false => rules,
            },
        })
    }
}

/// Classes and providers that run in Java only. Without them, connections would have another security than the
/// operator expects.
const JAVA_ONLY: [&str; 3] = [
    "ssl.provider",
    "ssl.engine.factory.class",
    "ssl.secure.random.implementation",
];

const PEM: &str = "PEM";

/// The properties whose value is PEM.
const PEM_PROPERTIES: [&str; 3] = [
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.truststore.certificates",
];

/// Begins a comment, which readers of PEM ignore. As a part of the value, the file's name follows the rules of layers and prefixes.
const SOURCE_COMMENT: &str = "# A config provider has read ";

/// The value of a property that a config provider has read from `file`. If it is PEM, a listener can read that file again.
pub(super) fn with_source_file(name: &str, value: String, file: &Path) -> String {
    match PEM_PROPERTIES.iter().any(|known| name.ends_with(known)) {
        true => format!("{SOURCE_COMMENT}{}\n{value}", file.display()),
        false => value,
    }
}

fn source_file(pem: &Secret) -> Option<PathBuf> {
    let (file, _) = pem.reveal().strip_prefix(SOURCE_COMMENT)?.split_once('\n')?;
    Some(file.into())
}

impl TlsSettings {
    /// Replaces texts that came from files by those files. Otherwise a renewal would change the CA, but not the certificate.
    fn follow_source_files(&mut self) {
        if let Some(KeyStore::Pem { key, chain }) = &self.keystore
            && let (Some(key), Some(chain)) = (source_file(key), source_file(chain))
        {
            self.keystore = Some(KeyStore::PemFiles { key, chain });
        }
        if let Some(TrustStore::Pem(text)) = &self.truststore
            && let Some(file) = source_file(text)
        {
            self.truststore = Some(TrustStore::PemFile(file));
        }
    }

    /// Reads the properties with their names in Kafka. `get` returns `None` for those that are not set and have no default.
    /// The rules and most of the texts are Kafka's.
    pub fn read(get: &dyn Fn(&'static str) -> Option<String>) -> Result<TlsSettings, ConfigError> {
        for name in JAVA_ONLY {
            if let Some(value) = get(name) {
                return Err(ConfigError::Unsupported {
                    name: name.to_owned(),
                    value,
                    why: "it runs in Java only",
                });
            }
        }
        let secret = |name| get(name).map(Secret::new);
        let list = |name| {
            let text = get(name).unwrap_or_default();
            let elements = text
                .split(',')
                .map(str::trim)
                .filter(|element| !element.is_empty());
            elements.map(str::to_owned).collect()
        };
        Ok(TlsSettings {
            keystore: keystore(get)?,
            key_password: secret("ssl.key.password"),
            truststore: truststore(get)?,
            protocols: list("ssl.enabled.protocols"),
            cipher_suites: list("ssl.cipher.suites"),
        })
    }
}

fn keystore(get: &dyn Fn(&'static str) -> Option<String>) -> Result<Option<KeyStore>, ConfigError> {
    let (location, password) = (get("ssl.keystore.location"), get("ssl.keystore.password"));
    let is_pem = store_type(get, "ssl.keystore.type")? == PEM;
    match (get("ssl.keystore.key"), get("ssl.keystore.certificate.chain")) {
        (Some(_), None) => conflict("SSL private key is specified, but certificate chain is not specified"),
        (None, Some(_)) => conflict("SSL certificate chain is specified, but private key is not specified"),
        (Some(_), Some(_)) if !is_pem => {
            conflict("ssl.keystore.key can be specified only if ssl.keystore.type is PEM")
        }
        (Some(_), Some(_)) if location.is_some() => {
            conflict("Both SSL key store location and separate private key are specified")
        }
        _ if is_pem && password.is_some() => conflict(
            "SSL key store password cannot be specified with PEM format, only key password (ssl.key.password) may be specified",
        ),
        (Some(key), Some(chain)) => Ok(Some(KeyStore::Pem {
            key: Secret::new(key),
            chain: Secret::new(chain),
        })),
        (None, None) => match (location, password) {
            (None, None) => Ok(None),
            (Some(path), None) if is_pem => Ok(Some(KeyStore::PemFile(path.into()))),
            (None, Some(_)) => {
                conflict("SSL key store is not specified, but key store password is specified")
            }
            (Some(_), None) => conflict(
                "SSL key store is specified, but key store password is not specified (a PEM file needs ssl.keystore.type=PEM)",
            ),
            (Some(path), Some(password)) => Ok(Some(KeyStore::Java {
                path: path.into(),
                password: Secret::new(password),
            })),
        },
    }
}

fn truststore(get: &dyn Fn(&'static str) -> Option<String>) -> Result<Option<TrustStore>, ConfigError> {
    let (location, password) = (get("ssl.truststore.location"), get("ssl.truststore.password"));
    let is_pem = store_type(get, "ssl.truststore.type")? == PEM;
    match (get("ssl.truststore.certificates"), location) {
        (Some(_), _) if !is_pem => {
            conflict("ssl.truststore.certificates can be specified only if ssl.truststore.type is PEM")
        }
        (Some(_), Some(_)) => {
            conflict("Both SSL trust store location and separate trust certificates are specified")
        }
        _ if is_pem && password.is_some() => {
            conflict("SSL trust store password cannot be specified for PEM format")
        }
        (Some(certificates), None) => Ok(Some(TrustStore::Pem(Secret::new(certificates)))),
        (None, Some(path)) if is_pem => Ok(Some(TrustStore::PemFile(path.into()))),
        (None, Some(path)) => Ok(Some(TrustStore::Java {
            path: path.into(),
            password: password.map(Secret::new),
        })),
        (None, None) if password.is_some() => {
            conflict("SSL trust store is not specified, but trust store password is specified")
        }
        (None, None) => Ok(None),
    }
}

fn store_type(
    get: &dyn Fn(&'static str) -> Option<String>,
    name: &'static str,
) -> Result<&'static str, ConfigError> {
    let value = get(name).unwrap_or_else(|| "JKS".to_owned());
    let known = ["JKS", "PKCS12", PEM];
    let found = known.into_iter().find(|known| known.eq_ignore_ascii_case(&value));
    found.ok_or_else(|| ConfigError::InvalidValue {
        name: name.to_owned(),
        value,
        reason: "unknown type of store".to_owned(),
        allowed: known.join(", "),
    })
}

fn conflict<T>(text: &str) -> Result<T, ConfigError> {
    Err(ConfigError::Conflict(format!("{text}.")))
}

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Settings};
    use super::*;

    fn read(pairs: &[(&'static str, &str)]) -> Result<TlsSettings, String> {
        let get = |name: &'static str| {
            let found = pairs.iter().find(|(key, _)| *key == name);
            found.map(|(_, value)| (*value).to_owned())
        };
        TlsSettings::read(&get).map_err(|error| error.to_string())
    }

    #[test]
    fn stores_are_files_or_text() {
        let pem = read(&[("ssl.keystore.type", "pem"), ("ssl.keystore.location", "/k")]).unwrap();
        assert_eq!(pem.keystore, Some(KeyStore::PemFile("/k".into())));
        let java = read(&[
            ("ssl.keystore.location", "/k"),
            ("ssl.keystore.password", "p"),
            ("ssl.truststore.location", "/t"),
        ])
        .unwrap();
        assert!(matches!(java.keystore, Some(KeyStore::Java { .. })));
        assert!(matches!(
            java.truststore,
            Some(TrustStore::Java { password: None, .. })
        ));
        assert!(
            !format!("{java:?}").contains("\"p\""),
            "passwords are never shown"
        );
    }

    /// Breaks in production: a listener serves without the protection that its operator has configured.
    #[test]
    fn each_listener_has_its_own_properties() {
        let start = |rest: &str| {
            let mut settings = Settings::default();
            let protocol = if rest.contains("sasl.") { "SASL_SSL" } else { "SSL" };
            let file = format!(
                "listeners=IN://:1,OUT://:2\nlistener.security.protocol.map=IN:PLAINTEXT,OUT:{protocol}\n{rest}"
            );
            settings.add_file(file.as_bytes()).unwrap();
            let started = BrokerConfig::from_settings(settings).map_err(|error| error.to_string());
            started.map(|(mut config, _)| config.listeners.security.remove("OUT").unwrap().tls.unwrap())
        };
        let key = "ssl.keystore.type=PEM\nssl.keystore.location=/plain\n\
                   listener.name.out.ssl.keystore.location=/own\n";
        let tls = start(key).unwrap();
        assert_eq!(tls.stores.keystore, Some(KeyStore::PemFile("/own".into())));
        assert_eq!(tls.client_auth, ClientAuth::None);
        assert!(
            start("")
                .unwrap_err()
                .contains("Listener OUT: A TLS listener needs a private key")
        );
        let without_trust = start(&format!("{key}ssl.client.auth=required")).unwrap_err();
        assert!(
            without_trust.contains("ssl.truststore.location"),
            "{without_trust}"
        );
        let login = "sasl.enabled.mechanisms=PLAIN\n\
                     listener.name.out.plain.sasl.jaas.config=\
                     org.apache.kafka.common.security.plain.PlainLoginModule required user_a=b;\n";
        let tls = start(&format!("{key}{login}ssl.client.auth=required")).unwrap();
        assert_eq!(
            tls.client_auth,
            ClientAuth::None,
            "SASL clients need no certificate"
        );
        let cluster = format!("{key}ringlog.store=etcd://a:1\n");
        assert!(start(&cluster).is_ok(), "brokers use the first listener");
        let between_brokers = start(&format!("{cluster}inter.broker.listener.name=OUT")).unwrap();
        assert!(between_brokers.checks_host_names);
    }

    /// Breaks in production: the broker starts with another key, or with less protection, than its operator believes.
    #[test]
    fn contradicting_properties_are_rejected() {
        for (pairs, error) in [
            (&[("ssl.keystore.location", "/k")][..], "ssl.keystore.type=PEM"),
            (&[("ssl.keystore.password", "p")], "key store is not specified"),
            (
                &[("ssl.keystore.type", "PEM"), ("ssl.keystore.key", "k")],
                "certificate chain is not",
            ),
            (
                &[
                    ("ssl.keystore.type", "PEM"),
                    ("ssl.keystore.location", "/k"),
                    ("ssl.keystore.password", "p"),
                ],
                "only key password",
            ),
            (&[("ssl.keystore.type", "BCFKS")], "unknown type"),
            (&[("ssl.truststore.certificates", "c")], "type is PEM"),
            (
                &[
                    ("ssl.truststore.type", "PEM"),
                    ("ssl.truststore.location", "/t"),
                    ("ssl.truststore.password", "p"),
                ],
                "cannot be specified for PEM",
            ),
            (&[("ssl.engine.factory.class", "a.B")], "Java only"),
        ] {
            let refused = read(pairs).unwrap_err();
            assert!(refused.contains(error), "{pairs:?}: {refused}");
        }
    }
}
