//! TLS, SASL and ACLs for ZooKeeper, from Kafka's properties and JAAS file.

use std::path::PathBuf;

use super::error::ConfigError;
use super::jaas;
use super::read::Reader;
use super::sasl::{JAAS_FILE, JAAS_TEXT};
use super::store_url::StoreUrl;
use super::tls::{KeyStore, Secret, TlsSettings, TrustStore};

/// Empty unless the store is ZooKeeper.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ZooKeeperSecurity {
    pub tls: Option<ZooKeeperTls>,
    /// Name and password for DIGEST-MD5.
    pub sasl_user: Option<(String, Secret)>,
    /// `zookeeper.set.acl`. `None`: it is not set, so only the cluster's secret is protected.
    pub sets_acl: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZooKeeperTls {
    pub stores: TlsSettings,
    pub checks_host_names: bool,
}

impl ZooKeeperSecurity {
    /// Whether the broker has a SASL user or a certificate.
    pub fn has_identity(&self) -> bool {
        self.sasl_user.is_some() || self.tls.as_ref().is_some_and(|tls| tls.stores.keystore.is_some())
    }

    pub(super) fn read(broker: &Reader<'_>) -> Result<ZooKeeperSecurity, ConfigError> {
        let stores = [StoreUrl::named(broker)].into_iter();
        let mut stores = stores.chain(crate::PlannedMove::of(broker).map(|planned| planned.to));
        if !stores.any(|store| matches!(store, StoreUrl::ZooKeeper(..))) {
            return Ok(ZooKeeperSecurity::default());
        }
        let sasl_user = sasl_user(&broker.password(JAAS_TEXT).unwrap_or_default()).map_err(|error| {
            let place = broker.text(JAAS_FILE).unwrap_or_else(|| JAAS_TEXT.to_owned());
            ConfigError::Conflict(format!("{place}: {error}."))
        })?;
        Ok(ZooKeeperSecurity {
            tls: broker.boolean(TLS).then(|| tls(broker)).transpose()?,
            sasl_user,
            sets_acl: broker.is_set(SET_ACL).then_some(broker.boolean(SET_ACL)),
        })
    }
}

/// Whether ZooKeeper can know this broker, by settings that may be invalid.
pub(super) fn has_identity<'a>(set: &dyn Fn(&str) -> Option<&'a str>) -> bool {
    let has_tls = set(TLS).is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let has_sasl = match set(JAAS_TEXT) {
        Some(text) => sasl_user(text) != Ok(None),
        None => set(JAAS_FILE).is_some(),
    };
    has_sasl || has_tls && set(KEYSTORE).is_some() || set("ringlog.zookeeper.user").is_some()
}

/// Java's client uses DIGEST-MD5 with any login module that has a name and a password. Kerberos' module has neither.
fn sasl_user(jaas: &str) -> Result<Option<(String, Secret)>, jaas::JaasError> {
    let modules = jaas::sections(jaas)?.remove("Client").unwrap_or_default();
    Ok(modules.into_iter().find_map(|mut module| {
        let name = module.options.remove("username")?;
        Some((name, Secret::new(module.options.remove("password")?)))
    }))
}

fn tls(broker: &Reader<'_>) -> Result<ZooKeeperTls, ConfigError> {
    for name in ["zookeeper.ssl.crl.enable", "zookeeper.ssl.ocsp.enable"] {
        if broker.boolean(name) {
            return Err(ConfigError::Unsupported {
                name: name.to_owned(),
                value: "true".to_owned(),
                why: "the revocation of certificates is not checked",
            });
        }
    }
    let text = |name| broker.text(name).filter(|text| !text.is_empty());
    let password = |name| {
        broker
            .password(name)
            .filter(|text| !text.is_empty())
            .map(Secret::new)
    };
    let key_password = password("zookeeper.ssl.keystore.password");
    let keystore = file(broker, KEYSTORE, "zookeeper.ssl.keystore.type")?.map(|file| match file {
        StoreFile::Pem(path) => KeyStore::PemFile(path),
        StoreFile::Java(path) => KeyStore::Java {
            path,
            password: key_password.clone().unwrap_or(Secret::new(String::new())),
        },
    });
    let password = password("zookeeper.ssl.truststore.password");
    let truststore = file(
        broker,
        "zookeeper.ssl.truststore.location",
        "zookeeper.ssl.truststore.type",
    )?;
    let truststore = truststore.map(|file| match file {
        StoreFile::Pem(path) => TrustStore::PemFile(path),
        StoreFile::Java(path) => TrustStore::Java { path, password },
    });
    let protocol = text("zookeeper.ssl.protocol").filter(|protocol| protocol != "TLS");
    let enabled = broker
        .list("zookeeper.ssl.enabled.protocols")
        .filter(|list| !list.is_empty());
    Ok(ZooKeeperTls {
        stores: TlsSettings {
            keystore,
            key_password,
            truststore,
            protocols: enabled.unwrap_or_else(|| protocol.into_iter().collect()),
            cipher_suites: broker.list("zookeeper.ssl.cipher.suites").unwrap_or_default(),
        },
        checks_host_names: text("zookeeper.ssl.endpoint.identification.algorithm").is_some(),
    })
}

enum StoreFile {
    Pem(PathBuf),
    /// JKS or PKCS12: the content shows which.
    Java(PathBuf),
}

/// As in ZooKeeper, the file's name decides if the type is not set.
fn file(
    broker: &Reader<'_>,
    location: &'static str,
    kind: &'static str,
) -> Result<Option<StoreFile>, ConfigError> {
    let (path, value) = (broker.text(location), broker.text(kind).unwrap_or_default());
    let Some(path) = path.filter(|path| !path.is_empty()) else {
        return Ok(None);
    };
    match value.to_ascii_uppercase().as_str() {
        "" if path.to_ascii_lowercase().ends_with(".pem") => Ok(Some(StoreFile::Pem(path.into()))),
        "PEM" => Ok(Some(StoreFile::Pem(path.into()))),
        "" | "JKS" | "PKCS12" => Ok(Some(StoreFile::Java(path.into()))),
        _ => Err(ConfigError::InvalidValue {
            name: kind.to_owned(),
            value,
            reason: "unknown type of store".to_owned(),
            allowed: "JKS, PKCS12, PEM".to_owned(),
        }),
    }
}

const SET_ACL: &str = "zookeeper.set.acl";
const TLS: &str = "zookeeper.ssl.client.enable";
const KEYSTORE: &str = "zookeeper.ssl.keystore.location";

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Settings};
    use super::*;

    fn read(file: &str) -> Result<ZooKeeperSecurity, String> {
        let mut settings = Settings::default();
        let file = format!("ringlog.store=zookeeper://a:2181\n{file}");
        settings.add_file(file.as_bytes()).unwrap();
        let (config, _) = BrokerConfig::from_settings(settings).map_err(|error| error.to_string())?;
        Ok(config.store_access.zookeeper)
    }

    /// Breaks in production: the file of a Kafka broker gives a connection with less protection than it had.
    #[test]
    fn kafkas_settings_are_followed_or_rejected() {
        let tls = |more: &str| read(&format!("{TLS}=true\n{more}")).map(|security| security.tls.unwrap());
        let found = tls(&format!(
            "{KEYSTORE}=a.PEM\nzookeeper.ssl.protocol=TLSv1.3\nzookeeper.set.acl=true"
        ))
        .unwrap();
        assert_eq!(found.stores.keystore, Some(KeyStore::PemFile("a.PEM".into())));
        assert!(found.checks_host_names && found.stores.protocols == ["TLSv1.3"]);
        assert!(
            !tls("zookeeper.ssl.endpoint.identification.algorithm=")
                .unwrap()
                .checks_host_names
        );
        for wrong in [
            "zookeeper.ssl.crl.enable=true",
            "zookeeper.ssl.keystore.type=BCFKS",
        ] {
            let said = tls(&format!("{KEYSTORE}=a\n{wrong}")).unwrap_err();
            assert!(said.contains(wrong.split('=').next().unwrap()), "{said}");
        }
        let jaas = |options: &str| {
            read(&format!(
                "zookeeper.set.acl=true\n{JAAS_TEXT}=Client {{ a.Module required {options}; }};"
            ))
        };
        let user = jaas(r#"username="kafka" password="secret""#).unwrap().sasl_user;
        assert_eq!(user, Some(("kafka".to_owned(), Secret::new("secret".to_owned()))));
        assert!(jaas("useKeyTab=true").unwrap_err().contains("no identity"));
    }
}
