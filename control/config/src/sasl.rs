//! How clients authenticate on a listener.

use std::collections::BTreeMap;
use std::fmt;

use types::{LeanCollect, SaslCredentials, SaslMechanism};

use super::error::ConfigError;
use super::jaas::{self, LoginModule};
use super::kerberos::{self, KerberosSettings};
use super::oauthbearer::{self, TokenSettings};
use super::read::Reader;
use super::scope;

/// The SASL settings of one listener.
#[derive(Clone, PartialEq)]
pub struct SaslSettings {
    /// At least one, in the order of `sasl.enabled.mechanisms`.
    pub mechanisms: Vec<SaslMechanism>,
    /// Passwords of PLAIN, by user.
    pub plain_users: BTreeMap<String, String>,
    /// `None`: GSSAPI is not enabled.
    pub kerberos: Option<KerberosSettings>,
    /// The tokens of OAUTHBEARER.
    pub tokens: Option<TokenSettings>,
    /// Largest message before authentication.
    pub receive_bytes_max: u32,
    /// How long the answer to a failed authentication is held back.
    pub failure_delay_ms: u32,
    /// How long a SASL session is valid, for each mechanism that has a limit.
    pub session_ms: BTreeMap<SaslMechanism, u64>,
}

/// Omits the users and their passwords.
impl fmt::Debug for SaslSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslSettings")
            .field("mechanisms", &self.mechanisms)
            .finish_non_exhaustive()
    }
}

impl SaslSettings {
    pub(super) fn of_listener(broker: &Reader<'_>, listener: &str) -> Result<SaslSettings, ConfigError> {
        let settings = broker.of_listener(listener);
        let names = settings.list(MECHANISMS).unwrap_or_default();
        let known = |name: &String| {
            SaslMechanism::parse(name).ok_or_else(|| ConfigError::InvalidValue {
                name: MECHANISMS.to_owned(),
                value: names.join(","),
                reason: format!("{name} is not supported on listener {listener}"),
                allowed: format!(
                    "list of {}",
                    SaslMechanism::ALL.map(SaslMechanism::name).join(", ")
                ),
            })
        };
        let mechanisms = names.iter().map(known).collect::<Result<Vec<_>, _>>()?;
        if mechanisms.is_empty() {
            return Err(ConfigError::Conflict(format!(
                "{MECHANISMS}: listener {listener} needs at least one mechanism."
            )));
        }
        let mut plain_users = BTreeMap::new();
        let mut kerberos = None;
        let mut session_ms = BTreeMap::new();
        let mut tokens = None;
        for mechanism in &mechanisms {
            let module = login_module(broker, listener, *mechanism)?;
            let own = broker.of_mechanism(listener, mechanism.name());
            let limit = own.limit("connections.max.reauth.ms").filter(|ms| *ms > 0);
            session_ms.extend(limit.map(|ms| (*mechanism, ms)));
            match mechanism {
                SaslMechanism::Plain => plain_users = users(module.unwrap_or_default()),
                // Their users are in the metadata.
                SaslMechanism::Scram(_) => {}
                SaslMechanism::Gssapi => {
                    let jaas = jaas_name(listener, *mechanism);
                    kerberos = Some(KerberosSettings::new(&settings, &jaas, module)?);
                }
                SaslMechanism::OAuthBearer => {
                    tokens = Some(TokenSettings::read(&own, listener, &module.unwrap_or_default())?);
                }
            }
        }
        if mechanisms.contains(&SaslMechanism::Plain) && plain_users.is_empty() {
            return Err(ConfigError::Conflict(format!(
                "Listener {listener} has no users for PLAIN: set {} to `{} required user_NAME=\"PASSWORD\";`, or \
                 {JAAS_FILE} to a JAAS file with this module.",
                jaas_name(listener, SaslMechanism::Plain),
                module_class(SaslMechanism::Plain),
            )));
        }
        Ok(SaslSettings {
            mechanisms,
            plain_users,
            kerberos,
            tokens,
            receive_bytes_max: settings.count("sasl.server.max.receive.size"),
            failure_delay_ms: settings.count("connection.failed.authentication.delay.ms"),
            session_ms,
        })
    }
}

pub(super) const MECHANISMS: &str = "sasl.enabled.mechanisms";
pub(super) const JAAS: &str = "sasl.jaas.config";
pub(super) const JAAS_FILE: &str = "ringlog.jaas.file";
pub(super) const JAAS_TEXT: &str = "ringlog.jaas.text";
const SERVER_SECTION: &str = "KafkaServer";

/// Options `user_NAME="PASSWORD"`.
fn users(module: LoginModule) -> BTreeMap<String, String> {
    let options = module.options.into_iter();
    options
        .filter_map(|(key, value)| Some((key.strip_prefix(USER)?.to_owned(), value)))
        .filter(|(user, _)| !user.is_empty())
        .lean_collect()
}

const USER: &str = "user_";
/// Marks the user as the id of a delegation token, for clients.
const TOKEN: &str = "tokenauth";

pub(super) fn jaas_name(listener: &str, mechanism: SaslMechanism) -> String {
    format!("{}{JAAS}", scope::mechanism_prefix(listener, mechanism.name()))
}

/// The Java class that stands for a mechanism.
pub(super) fn module_class(mechanism: SaslMechanism) -> &'static str {
    match mechanism {
        SaslMechanism::Plain => "org.apache.kafka.common.security.plain.PlainLoginModule",
        SaslMechanism::Scram(_) => "org.apache.kafka.common.security.scram.ScramLoginModule",
        SaslMechanism::Gssapi => kerberos::MODULE,
        SaslMechanism::OAuthBearer => "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
    }
}

fn is_option(mechanism: SaslMechanism, key: &str) -> bool {
    let is_own_login = matches!(key, "username" | "password");
    match mechanism {
        SaslMechanism::Plain => is_own_login || key.strip_prefix(USER).is_some_and(|user| !user.is_empty()),
        SaslMechanism::Scram(_) => is_own_login || key == TOKEN,
        SaslMechanism::Gssapi => kerberos::is_option(key),
        SaslMechanism::OAuthBearer => oauthbearer::is_option(key),
    }
}

/// The login module that is configured for a mechanism, if there is one.
fn login_module(
    broker: &Reader<'_>,
    listener: &str,
    mechanism: SaslMechanism,
) -> Result<Option<LoginModule>, ConfigError> {
    let text = broker.of_mechanism(listener, mechanism.name()).password(JAAS);
    match text {
        Some(text) => parse(&jaas_name(listener, mechanism), mechanism, &text).map(Some),
        None => module_of_file(broker, listener, mechanism),
    }
}

/// The login module of a mechanism in the JAAS file. As in Kafka, a listener's own section replaces that of all listeners,
/// and the first module that has an option decides its value.
fn module_of_file(
    broker: &Reader<'_>,
    listener: &str,
    mechanism: SaslMechanism,
) -> Result<Option<LoginModule>, ConfigError> {
    let text = broker.password(JAAS_TEXT).unwrap_or_default();
    let mut sections = jaas::sections(&text).map_err(|error| {
        let place = broker.text(JAAS_FILE).unwrap_or_else(|| JAAS_TEXT.to_owned());
        ConfigError::Conflict(format!("{place}: {error}."))
    })?;
    let own = sections.remove(&format!("{}.{SERVER_SECTION}", listener.to_ascii_lowercase()));
    let modules = own
        .or_else(|| sections.remove(SERVER_SECTION))
        .unwrap_or_default();
    let modules = modules
        .into_iter()
        .filter(|module| module.class == module_class(mechanism));
    Ok(modules.reduce(|earlier, mut later| {
        later.options.extend(earlier.options);
        later
    }))
}

/// The credentials of a client or broker, from the property `sasl.jaas.config`.
pub(super) fn credentials_of(mechanism: SaslMechanism, text: &str) -> Result<SaslCredentials, ConfigError> {
    let mut module = login_module_of(mechanism, text)?;
    let mut option = |name: &str| {
        let value = module.options.remove(name).filter(|value| !value.is_empty());
        value.ok_or_else(|| ConfigError::Conflict(format!("{JAAS}: there is no {name}.")))
    };
    Ok(SaslCredentials {
        mechanism,
        user: option("username")?,
        password: option("password")?,
        is_token: option(TOKEN).is_ok_and(|value| value.eq_ignore_ascii_case("true")),
    })
}

/// The login module of a client, from the property `sasl.jaas.config`.
pub(super) fn login_module_of(mechanism: SaslMechanism, text: &str) -> Result<LoginModule, ConfigError> {
    parse(JAAS, mechanism, text)
}

fn parse(name: &str, mechanism: SaslMechanism, text: &str) -> Result<LoginModule, ConfigError> {
    let invalid = |reason: String| ConfigError::InvalidValue {
        name: name.to_owned(),
        value: "[hidden]".to_owned(),
        reason,
        allowed: format!("{} required KEY=\"VALUE\" ...;", module_class(mechanism)),
    };
    let module = LoginModule::parse(text).map_err(|error| invalid(error.to_string()))?;
    if module.class != module_class(mechanism) {
        return Err(invalid(format!(
            "{} is no login module of {mechanism}",
            module.class
        )));
    }
    Ok(module)
}

/// The positions of the options that have no meaning, starting at 1. Kafka ignores them.
pub(super) fn unknown_options(module: &LoginModule) -> Vec<usize> {
    let mut mechanisms = SaslMechanism::ALL.into_iter();
    let Some(mechanism) = mechanisms.find(|mechanism| module_class(*mechanism) == module.class) else {
        return Vec::new();
    };
    let numbered = (1..).zip(&module.names);
    let unknown = numbered.filter(|(_, name)| *name != "debug" && !is_option(mechanism, name));
    unknown.map(|(position, _)| position).collect()
}

#[cfg(test)]
mod tests {
    use super::super::oauthbearer::HANDLER;
    use super::super::{BrokerConfig, Environment, Settings};
    use super::*;

    const LISTENER: &str = "listeners=IN://127.0.0.1:1\nlistener.security.protocol.map=IN:SASL_PLAINTEXT\n";
    const PLAIN: &str = "sasl.enabled.mechanisms=PLAIN\nlistener.name.in.plain.sasl.jaas.config=\
                         org.apache.kafka.common.security.plain.PlainLoginModule required ";

    fn start(rest: &str) -> Result<SaslSettings, String> {
        let mut settings = Settings::default();
        settings.add_file(format!("{LISTENER}{rest}").as_bytes()).unwrap();
        let (mut config, _) = BrokerConfig::from_settings(settings).map_err(|error| error.to_string())?;
        Ok(config.listeners.security.remove("IN").unwrap().sasl.unwrap())
    }

    #[test]
    fn users_of_plain_come_from_the_jaas_configuration() {
        let sasl = start(&format!(
            "{PLAIN} username=admin user_alice=\"a b\" user_bob=c;\nsasl.server.max.receive.size=9\n\
             listener.name.in.sasl.server.max.receive.size=7"
        ))
        .unwrap();
        assert_eq!(sasl.mechanisms, [SaslMechanism::Plain]);
        assert_eq!(
            sasl.plain_users.iter().collect::<Vec<_>>(),
            [
                (&"alice".to_owned(), &"a b".to_owned()),
                (&"bob".to_owned(), &"c".to_owned())
            ]
        );
        assert_eq!((sasl.receive_bytes_max, sasl.failure_delay_ms), (7, 100));
    }

    fn warnings(rest: &str) -> Vec<String> {
        let mut settings = Settings::default();
        settings.add_file(format!("{LISTENER}{rest}").as_bytes()).unwrap();
        let (_, warnings) = BrokerConfig::from_settings(settings).unwrap();
        warnings.iter().map(ToString::to_string).collect()
    }

    /// Breaks in production: the broker does not start with a login module that Kafka accepts.
    #[test]
    fn unknown_options_only_cause_a_warning() {
        let file = format!("{PLAIN} debug=false user_alice=a serviceName=kafka user_=b;");
        assert_eq!(
            start(&file).unwrap().plain_users.keys().collect::<Vec<_>>(),
            ["alice"]
        );
        let said = |at| {
            format!(
                "listener.name.in.plain.sasl.jaas.config: option {at} of PlainLoginModule is unknown, ignored"
            )
        };
        assert_eq!(warnings(&file), [said(3), said(4)]);
    }

    /// Breaks in production: the users of one listener can authenticate on another one.
    #[test]
    fn a_jaas_file_has_the_modules_that_the_properties_lack() {
        const FILE: &str = r#"
            Client { org.apache.zookeeper.server.auth.DigestLoginModule required user_zoo="z"; };
            KafkaServer { // for all listeners
                org.apache.kafka.common.security.scram.ScramLoginModule required user_scram="s";
                org.apache.kafka.common.security.plain.PlainLoginModule required
                    user_a="first";
                org.apache.kafka.common.security.plain.PlainLoginModule required user_a="second" user_b="b";
            };
            own.KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_own="o"; };"#;
        let environment = Environment {
            read: |path| match path.to_str() {
                Some("/jaas") => Ok(FILE.into()),
                Some("/cut") => Ok(FILE.replace("\"b\";", "\"b\"").into()),
                _ => Err(std::io::ErrorKind::NotFound.into()),
            },
            variable: |_| None,
        };
        let users = |path: &str| -> Result<Vec<String>, String> {
            let mut settings = Settings::default();
            let file = format!(
                "listeners=ALL://:1,IN://:2,OWN://:3\nringlog.jaas.file={path}\n{PLAIN} user_in=i;\n\
                 listener.security.protocol.map=ALL:SASL_PLAINTEXT,IN:SASL_PLAINTEXT,OWN:SASL_PLAINTEXT"
            );
            settings.add_file(file.as_bytes()).unwrap();
            settings
                .resolve(&environment)
                .map_err(|error| error.to_string())?;
            let (config, _) = BrokerConfig::from_settings(settings).map_err(|error| error.to_string())?;
            let listeners = config.listeners.security.into_values();
            Ok(listeners
                .map(|security| format!("{:?}", security.sasl.unwrap().plain_users))
                .collect())
        };
        assert_eq!(
            users("/jaas").unwrap(),
            [r#"{"a": "first", "b": "b"}"#, r#"{"in": "i"}"#, r#"{"own": "o"}"#]
        );
        assert_eq!(
            users("/cut").unwrap_err(),
            "/cut: there must be a semicolon at the end."
        );
        assert!(
            users("/none")
                .unwrap_err()
                .contains("ringlog.jaas.file: cannot read /none")
        );
    }

    /// Breaks in production: a password from an example is accepted, although a directory should check it.
    #[test]
    fn java_classes_for_authentication_and_principals_are_rejected() {
        let file = |class: &str| format!("{PLAIN} user_a=b;\nlistener.name.in.plain.{HANDLER}={class}");
        let error = start(&file("com.example.Directory")).unwrap_err();
        assert!(
            error.contains("in.plain.sasl.server.callback.handler.class: not supported"),
            "{error}"
        );
        let own = file("org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler");
        assert!(warnings(&own).is_empty());
        let ignored_by_kafka = warnings(&format!("{PLAIN} user_a=b;\n{HANDLER}=com.example.Directory"));
        assert!(
            ignored_by_kafka[0].contains("has no effect"),
            "{ignored_by_kafka:?}"
        );
        for prefix in ["", "listener.name.in."] {
            let error = start(&format!(
                "{own}\n{prefix}principal.builder.class=com.example.Names"
            ))
            .unwrap_err();
            assert!(
                error.contains("principal.builder.class: not supported"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_listener_that_nobody_could_use_is_rejected() {
        let refused = |rest: &str, reason: &str| {
            let error = start(rest).unwrap_err();
            assert!(error.contains(reason) && !error.contains("geheim"), "{error}");
        };
        refused("", "GSSAPI needs a key");
        refused("sasl.enabled.mechanisms=NTLM", "NTLM is not supported");
        refused("sasl.enabled.mechanisms=", "at least one mechanism");
        refused(
            "sasl.enabled.mechanisms=PLAIN",
            "listener.name.in.plain.sasl.jaas.config",
        );
        refused(
            "sasl.enabled.mechanisms=PLAIN\nsasl.jaas.config=a.B required user_a=geheim;",
            "no users for PLAIN",
        );
        refused(
            &format!("{PLAIN} user_alice=12geheim;"),
            "no value for `user_alice`",
        );
        refused(&format!("{PLAIN} usr_alice=geheim;"), "no users for PLAIN");
        refused(
            "sasl.enabled.mechanisms=PLAIN\nlistener.name.in.plain.sasl.jaas.config=a.B required x=geheim;",
            "a.B is no login module of PLAIN",
        );
    }
}
