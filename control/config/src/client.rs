//! Security settings of Kafka's clients, such as those in the file of `--command-config`.

use std::path::PathBuf;

use types::{SaslCredentials, SaslMechanism};

use super::environment::Environment;
use super::error::ConfigError;
use super::jaas::LoginModule;
use super::layers::Overrides;
use super::librdkafka;
use super::properties::{self, PropertiesError};
use super::providers::Providers;
use super::sasl::{credentials_of, login_module_of};
use super::security::SecurityProtocol;
use super::settings::SettingsError;
use super::text::decode_text;
use super::tls::{Secret, TlsSettings};
use super::url::{HttpUrl, Url, shown};

/// How a client proves who it is.
#[derive(Clone, Debug)]
pub enum CredentialSource {
    Password(SaslCredentials),
    /// With OAUTHBEARER. The client reads or asks for a token when it connects.
    Token(TokenSource),
}

#[derive(Clone, Debug)]
pub enum TokenSource {
    /// The file has nothing but the token.
    File(PathBuf),
    Issuer(Box<TokenIssuer>),
}

/// A server that gives tokens to clients with a password (the grant `client_credentials` of OAuth).
#[derive(Clone, Debug)]
pub struct TokenIssuer {
    pub url: HttpUrl,
    pub tls: TlsSettings,
    pub client_id: String,
    pub client_secret: Secret,
    pub scope: Option<String>,
}

/// All properties of a client's file, as they are written.
pub fn all_client_properties(content: &[u8]) -> Result<Overrides, PropertiesError> {
    let (of_java, mut all) = librdkafka::split(&decode_text(content)?);
    let entries = properties::parse(of_java.as_bytes())?.into_iter();
    all.extend(entries.map(|entry| (entry.name, entry.value)));
    Ok(all)
}

/// Whether a client's file itself has a password or a key. A reference of a config provider is none.
pub fn has_client_secret(content: &[u8]) -> bool {
    let all = all_client_properties(content).unwrap_or_default();
    let has_providers = all.contains_key("config.providers");
    all.iter().any(|(name, value)| {
        let last = name.rsplit('.').next();
        let is_secret = name == "sasl.jaas.config" || matches!(last, Some("password" | "secret" | "key"));
        is_secret && !(value.is_empty() || has_providers && value.contains("${"))
    })
}

/// Reads the properties of a client's file that concern its cluster and its security, and resolves the references of config
/// providers in them. The file may have librdkafka's names.
pub fn client_properties(content: &[u8], environment: &Environment) -> Result<Overrides, SettingsError> {
    let all = all_client_properties(content)?;
    let mut values = Overrides::new();
    for (name, value) in &all {
        if is_connection_property(name) {
            values.insert(name.clone(), Providers(&all).resolve(name, value, environment)?);
        }
    }
    librdkafka::translate(&mut values, environment)?;
    Ok(values)
}

/// Whether a property of this name can affect a client's connections.
pub fn is_used_for_connections(name: &str) -> bool {
    const NAMES: [&str; 7] = [
        "bootstrap.servers",
        "security.protocol",
        "sasl.jaas.config",
        "sasl.mechanism",
        "ssl.cipher.suites",
        "ssl.enabled.protocols",
        "ssl.endpoint.identification.algorithm",
    ];
    const PREFIXES: [&str; 6] = [
        "config.providers",
        "ringlog.admin.",
        "sasl.oauthbearer.",
        "ssl.key.",
        "ssl.keystore.",
        "ssl.truststore.",
    ];
    NAMES.contains(&name)
        || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || librdkafka::is_own(name)
}

/// Whether [`client_properties`] returns a property of this name.
fn is_connection_property(name: &str) -> bool {
    let first = name.split('.').next();
    matches!(first, Some("security" | "ssl" | "sasl" | "ringlog" | "bootstrap"))
        || name == "metadata.broker.list"
}

/// The credentials in a client's properties. `None`: the client does not authenticate.
pub fn credential_source(values: &Overrides) -> Result<Option<CredentialSource>, SettingsError> {
    let value = |name: &str| {
        values
            .get(name)
            .map(|value| value.trim())
            .filter(|value| !value.is_empty())
    };
    let text = value("security.protocol").unwrap_or("PLAINTEXT");
    let protocol = SecurityProtocol::parse(text).ok_or_else(|| {
        let allowed = "PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL";
        invalid("security.protocol", text, "not supported", allowed)
    })?;
    if !protocol.has_sasl() {
        return Ok(None);
    }
    let text = value("sasl.mechanism").unwrap_or("GSSAPI");
    let supported = || {
        SaslMechanism::ALL
            .into_iter()
            .filter(|one| *one != SaslMechanism::Gssapi)
    };
    let mechanism = supported().find(|one| one.name() == text).ok_or_else(|| {
        let allowed: Vec<&str> = supported().map(SaslMechanism::name).collect();
        invalid("sasl.mechanism", text, "not supported", &allowed.join(", "))
    })?;
    let module = value("sasl.jaas.config").unwrap_or_default();
    let user = value(librdkafka::USER).filter(|_| module.is_empty());
    Ok(Some(match (mechanism, user) {
        (SaslMechanism::OAuthBearer, _) => CredentialSource::Token(token_source(&value, module)?),
        (_, None) => CredentialSource::Password(credentials_of(mechanism, module)?),
        (_, Some(user)) => CredentialSource::Password(SaslCredentials {
            mechanism,
            user: user.to_owned(),
            password: value(librdkafka::PASSWORD)
                .ok_or_else(|| required(librdkafka::PASSWORD))?
                .to_owned(),
            is_token: false,
        }),
    }))
}

const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// The login module is needed in Kafka only. Its options are older names of the properties.
fn token_source<'a>(
    value: &dyn Fn(&str) -> Option<&'a str>,
    module: &str,
) -> Result<TokenSource, ConfigError> {
    let module = match module {
        "" => LoginModule::default(),
        module => login_module_of(SaslMechanism::OAuthBearer, module)?,
    };
    let url = value(TOKEN_URL).ok_or_else(|| required(TOKEN_URL))?;
    let parsed = Url::parse(url);
    let url = match parsed.map_err(|error| {
        invalid(
            TOKEN_URL,
            shown(url),
            &error.to_string(),
            "http, https or file URL",
        )
    })? {
        Url::File(path) => return Ok(TokenSource::File(path)),
        Url::Http(url) => url,
    };
    let either = |name: &str, option: &str| {
        let option = module.options.get(option).map(String::as_str);
        value(name).or(option).map(str::to_owned)
    };
    let credential = |name: &str, option: &str| {
        let name = format!("sasl.oauthbearer.client.credentials.{name}");
        either(&name, option).ok_or_else(|| required(&name))
    };
    Ok(TokenSource::Issuer(Box::new(TokenIssuer {
        url,
        tls: TlsSettings::read(&|name| module.options.get(name).cloned())?,
        client_id: credential("client.id", "clientId")?,
        client_secret: Secret::new(credential("client.secret", "clientSecret")?),
        scope: either("sasl.oauthbearer.scope", "scope"),
    })))
}

fn required(name: &str) -> ConfigError {
    ConfigError::Conflict(format!("{name} is not set."))
}

fn invalid(name: &str, value: &str, reason: &str, allowed: &str) -> ConfigError {
    ConfigError::InvalidValue {
        name: name.to_owned(),
        value: value.to_owned(),
        reason: reason.to_owned(),
        allowed: allowed.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use types::ScramHash;

    use super::super::providers::tests::{DECLARED, ENVIRONMENT};
    use super::*;

    fn credential_source(file: &[u8]) -> Result<Option<CredentialSource>, SettingsError> {
        super::credential_source(&client_properties(file, &ENVIRONMENT)?)
    }

    #[test]
    fn config_providers_resolve_the_properties_of_security() {
        let file = format!("{DECLARED}ssl.key.password=${{f:/secrets/all:password}}\nclient.id=${{e:ZONE}}");
        let values = client_properties(file.as_bytes(), &ENVIRONMENT).unwrap();
        assert_eq!(
            values,
            Overrides::from([("ssl.key.password".to_owned(), "geheim".to_owned())])
        );
    }

    #[test]
    fn client_properties_of_kafka_are_read() {
        let file = b"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nclient.id=x\n\
                     sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  \
                     username=\"alice\" password=\"p;\";";
        let credentials = SaslCredentials {
            mechanism: SaslMechanism::Scram(ScramHash::Sha512),
            user: "alice".to_owned(),
            password: "p;".to_owned(),
            is_token: false,
        };
        let read = |text: &str| match credential_source(text.as_bytes()) {
            Ok(Some(CredentialSource::Password(read))) => Some(read),
            _ => None,
        };
        let text = String::from_utf8_lossy(file);
        assert_eq!(read(&text), Some(credentials.clone()));
        let with_token = SaslCredentials {
            is_token: true,
            ..credentials
        };
        assert_eq!(
            read(&text.replace(";\";", ";\" tokenauth=\"true\";")),
            Some(with_token)
        );
        for without_sasl in ["", "security.protocol=PLAINTEXT\nsasl.mechanism=x"] {
            assert!(credential_source(without_sasl.as_bytes()).unwrap().is_none());
        }
    }

    #[test]
    fn properties_of_kcat_are_read_without_escapes() {
        let file = "\u{feff}security.protocol=sasl_ssl\r\nsasl.password=a\\u\\\r\nsasl.username=ann\r\n\
                    sasl.mechanisms=PLAIN\r\nssl.ca.location=/ca.pem\r\n";
        let Ok(Some(CredentialSource::Password(credentials))) = credential_source(file.as_bytes()) else {
            panic!("no credentials")
        };
        assert_eq!(
            (credentials.user.as_str(), credentials.password.as_str()),
            ("ann", "a\\u\\")
        );
        let trust = |file: &str| {
            client_properties(file.as_bytes(), &ENVIRONMENT).unwrap()["ssl.truststore.location"].clone()
        };
        assert_eq!(trust(file), "/ca.pem");
        assert_eq!(trust(&format!("{file}ssl.truststore.location=/java")), "/java");
    }

    #[test]
    fn secrets_are_told_from_references_to_them() {
        assert!(has_client_secret(b"sasl.password=${a}") && has_client_secret(b"sasl.jaas.config=x"));
        assert!(!has_client_secret(b"ssl.key.location=/key\nssl.key.password="));
        assert!(!has_client_secret(b"config.providers=e\nsasl.password=${e:WORD}"));
    }

    #[test]
    fn tokens_come_from_a_file_or_from_an_issuer() {
        let read = |rest: &str| {
            let file = format!("security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n{rest}");
            match credential_source(file.as_bytes()) {
                Ok(Some(CredentialSource::Token(source))) => Ok(source),
                Ok(other) => panic!("{other:?}"),
                Err(error) => Err(error.to_string()),
            }
        };
        let file = read("sasl.oauthbearer.token.endpoint.url=file:///token");
        assert!(matches!(file, Ok(TokenSource::File(path)) if path.as_os_str() == "/token"));
        let url = "sasl.oauthbearer.token.endpoint.url=https://issuer/token\n";
        let properties = "sasl.oauthbearer.client.credentials.client.id=me\n\
                          sasl.oauthbearer.client.credentials.client.secret=geheim";
        let module = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
                      clientId=me clientSecret=geheim;";
        for credentials in [properties, module] {
            let Ok(TokenSource::Issuer(issuer)) = read(&format!("{url}{credentials}")) else {
                panic!("{credentials}")
            };
            assert_eq!(
                (issuer.client_id.as_str(), issuer.client_secret.reveal()),
                ("me", "geheim")
            );
        }
        assert!(read("").unwrap_err().contains("token.endpoint.url is not set"));
        assert!(read(url).unwrap_err().contains("client.id is not set"));
    }

    #[test]
    fn errors_name_the_property_and_hide_the_password() {
        let refused = |rest: &str, reason: &str| {
            let file = format!("security.protocol=SASL_PLAINTEXT\n{rest}");
            let error = credential_source(file.as_bytes()).unwrap_err().to_string();
            assert!(error.contains(reason) && !error.contains("geheim"), "{error}");
        };
        refused("", "sasl.mechanism");
        refused("sasl.mechanism=GSSAPI", "not supported");
        refused("sasl.mechanism=PLAIN", "there is no login module");
        let module = "sasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required";
        refused(&format!("{module} username=a;"), "password");
        refused(
            &format!("{module} username=a password=12geheim;"),
            "no value for `password`",
        );
        refused(
            "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://me:geheim@issuer/",
            "must not have a user",
        );
        assert!(credential_source(b"security.protocol=TLS").is_err());
    }
}
