//! The SASL users and TLS keys that Bitnami's variables give to the listeners.

use std::collections::BTreeMap;
use std::path::Path;

use types::{LeanCollect, SaslMechanism};

use super::{Bitnami, config_file};
use crate::broker::{FirstUser, reader};
use crate::environment::Environment;
use crate::error::ConfigError;
use crate::security::{self, SecurityProtocol};
use crate::settings::{Origin, Problem, Settings, StartError};
use crate::{inter_broker, rules, sasl};

const USERS: &str = "KAFKA_CLIENT_USERS";
const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const BROKER_USER: &str = "KAFKA_INTER_BROKER_USER";
const BROKER_PASSWORD: &str = "KAFKA_INTER_BROKER_PASSWORD";
const CONTROLLER_USER: &str = "KAFKA_CONTROLLER_USER";
const CONTROLLER_PASSWORD: &str = "KAFKA_CONTROLLER_PASSWORD";
const STORE_TYPE: &str = "KAFKA_TLS_TYPE";
const STORE_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const TRUSTSTORE: &str = "KAFKA_TLS_TRUSTSTORE_FILE";
const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";
const ALLOW_PLAINTEXT: &str = "ALLOW_PLAINTEXT_LISTENER";

pub(super) const VARIABLES: [&str; 11] = [
    USERS,
    PASSWORDS,
    BROKER_USER,
    BROKER_PASSWORD,
    CONTROLLER_USER,
    CONTROLLER_PASSWORD,
    STORE_TYPE,
    STORE_PASSWORD,
    TRUSTSTORE,
    CLIENT_AUTH,
    ALLOW_PLAINTEXT,
];

/// The user of Bitnami's image, if only a password is given. Its default password is public, so it is never used.
const DEFAULT_USER: &str = "user";
const NO_USERS: &str = "set KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS: there is no default password";

/// A variable, and why the broker cannot start with it.
type Refusal = (&'static str, String);

impl Settings {
    /// Gives the listeners their users and keys. Returns a warning for each variable without effect. Call it after
    /// [`Settings::add_image_defaults`].
    pub fn add_bitnami_security(&mut self, environment: &Environment) -> Result<Vec<String>, StartError> {
        let Some(bitnami) = self.bitnami.take() else {
            return Ok(Vec::new());
        };
        self.secure(&bitnami, environment)
            .map_err(|(variable, why)| StartError {
                problems: vec![Problem {
                    origin: Some(Origin::Variable(variable)),
                    error: ConfigError::Conflict(why),
                }],
            })
    }

    fn secure(&mut self, bitnami: &Bitnami, environment: &Environment) -> Result<Vec<String>, Refusal> {
        // Invalid listeners are reported under their own names later.
        let broker = reader(self);
        let (Ok(protocols), Ok(all)) = (security::protocols(&broker), rules::parsed(&broker, "listeners"))
        else {
            return Ok(Vec::new());
        };
        let has_tls = all.iter().any(|listener| {
            protocols
                .get(&listener.name)
                .is_some_and(|protocol| protocol.has_tls())
        });
        let served = rules::served_listeners(&broker).into_iter();
        let served = served.map(|listener| Some((*protocols.get(&listener.name)?, listener.name)));
        let Some(served) = served.collect::<Option<Vec<_>>>() else {
            return Ok(Vec::new());
        };
        let has = |wanted| served.iter().any(|(protocol, _)| *protocol == wanted);
        let with_sasl = served.iter().filter(|(protocol, _)| protocol.has_sasl());
        let with_sasl: Vec<&str> = with_sasl.map(|(_, name)| name.as_str()).collect();
        let is_open = with_sasl.is_empty() && !has(SecurityProtocol::Ssl);
        check_demands(bitnami, !with_sasl.is_empty(), is_open)?;

        let mut warnings = Vec::new();
        if !with_sasl.is_empty() {
            warnings.extend(self.add_users(bitnami, &with_sasl)?);
        }
        if has_tls {
            self.add_stores(bitnami, environment)?;
        }
        // Bitnami's image demands certificates unless it is told otherwise. SASL listeners ignore the property.
        if has(SecurityProtocol::Ssl) || (has_tls && bitnami.get(CLIENT_AUTH).is_some()) {
            self.add_default("ssl.client.auth", bitnami.get(CLIENT_AUTH).unwrap_or("required"));
        }
        let between = inter_broker::name(&reader(self)).unwrap_or_default();
        for name in bitnami.0.keys() {
            let why = match *name {
                CONTROLLER_USER | CONTROLLER_PASSWORD => {
                    "voters recognise each other by ringlog.cluster.secret"
                }
                BROKER_USER | BROKER_PASSWORD if !with_sasl.contains(&between.as_str()) => {
                    "the listener between brokers has no SASL"
                }
                BROKER_USER if bitnami.get(BROKER_PASSWORD).is_none() => "there is no default password",
                STORE_TYPE | STORE_PASSWORD | TRUSTSTORE | CLIENT_AUTH if !has_tls => "no listener has TLS",
                _ => continue,
            };
            warnings.push(format!("{name}: has no effect: {why}"));
        }
        Ok(warnings)
    }

    /// Returns a warning if a new cluster would have no user.
    fn add_users(&mut self, bitnami: &Bitnami, listeners: &[&str]) -> Result<Option<String>, Refusal> {
        self.add_default(sasl::MECHANISMS, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
        let clients = client_users(bitnami)?;
        let between = inter_broker::name(&reader(self));
        let mut scram_users: Option<BTreeMap<&str, &str>> = None;
        for listener in listeners {
            let mut users = clients.clone();
            // Brokers do not need this user, but files name it in `super.users` for their tools.
            if let Some(password) = bitnami.get(BROKER_PASSWORD)
                && between.as_deref() == Some(*listener)
            {
                let name = bitnami.get(BROKER_USER).unwrap_or(DEFAULT_USER);
                users.entry(name).or_insert(password);
            }
            let mechanisms = reader(self).of_listener(listener).list(sasl::MECHANISMS);
            for mechanism in mechanisms.unwrap_or_default() {
                match SaslMechanism::parse(&mechanism) {
                    Some(SaslMechanism::Plain) => self.add_plain_users(listener, &users)?,
                    Some(SaslMechanism::Scram(_)) => {
                        scram_users.get_or_insert_default().append(&mut users.clone());
                    }
                    Some(SaslMechanism::Gssapi | SaslMechanism::OAuthBearer) | None => {}
                }
            }
        }
        let Some(users) = scram_users else {
            return Ok(None);
        };
        let users = users.into_iter().map(|(name, password)| FirstUser {
            name: name.to_owned(),
            password: password.to_owned(),
        });
        self.scram_users = users.collect();
        let has_none = self.scram_users.is_empty() && !self.values().contains_key("ringlog.first.user");
        Ok(has_none.then(|| format!("a new cluster has no user for SCRAM; {NO_USERS}")))
    }

    /// As in Bitnami's image, a JAAS file or the listener's own login module has precedence.
    fn add_plain_users(&mut self, listener: &str, users: &BTreeMap<&str, &str>) -> Result<(), Refusal> {
        let property = sasl::jaas_name(listener, SaslMechanism::Plain);
        if self.values().contains_key(&property) || self.values().contains_key(sasl::JAAS_TEXT) {
            return Ok(());
        }
        if users.is_empty() {
            return Err((
                USERS,
                format!("listener {listener} has no users for PLAIN; {NO_USERS}"),
            ));
        }
        let mut module = format!("{} required", sasl::module_class(SaslMechanism::Plain));
        for (name, password) in users {
            module += &format!(" \"user_{}\"=\"{}\"", escaped(name), escaped(password));
        }
        self.insert(property, module + ";", Origin::Variable(USERS));
        Ok(())
    }

    /// Names the stores in Bitnami's folder `certs`, unless properties name others.
    fn add_stores(&mut self, bitnami: &Bitnami, environment: &Environment) -> Result<(), Refusal> {
        let kind = bitnami.get(STORE_TYPE).unwrap_or("JKS").to_ascii_uppercase();
        let ending = kind.to_ascii_lowercase();
        let is_pem = match &*kind {
            "PEM" => true,
            "JKS" => false,
            _ => return Err((STORE_TYPE, "expected JKS or PEM".to_owned())),
        };
        let file = |name: &str| config_file(&format!("certs/kafka.{name}"), environment);
        let is_set = |names: [&str; 2]| names.iter().any(|name| self.values().contains_key(*name));
        let keystore = file(&format!("keystore.{ending}"))
            .filter(|_| !is_set(["ssl.keystore.location", "ssl.keystore.key"]));
        let truststore = bitnami.get(TRUSTSTORE).map(str::to_owned);
        let truststore = truststore
            .or_else(|| file(&format!("truststore.{ending}")))
            .filter(|_| !is_set(["ssl.truststore.location", "ssl.truststore.certificates"]));
        if let Some(path) = keystore {
            self.add_default("ssl.keystore.type", &kind);
            if is_pem {
                let text = |path: &str| environment.text(Path::new(path)).map_err(|why| (STORE_TYPE, why));
                let key = file("keystore.key");
                let key =
                    key.ok_or_else(|| (STORE_TYPE, format!("{path} needs kafka.keystore.key beside it")))?;
                self.add_default("ssl.keystore.key", &text(&key)?);
                self.add_default("ssl.keystore.certificate.chain", &text(&path)?);
            } else {
                self.add_default("ssl.keystore.location", &path);
            }
        }
        if let Some(path) = truststore {
            self.add_default("ssl.truststore.type", &kind);
            self.add_default("ssl.truststore.location", &path);
        }
        if let Some(password) = bitnami.get(STORE_PASSWORD) {
            self.add_default("ssl.key.password", password);
            for store in ["ssl.keystore", "ssl.truststore"] {
                if !is_pem && self.values().contains_key(&format!("{store}.location")) {
                    self.add_default(&format!("{store}.password"), password);
                }
            }
        }
        Ok(())
    }
}

/// Rejects variables that ask for a protection which no listener has. `is_open`: all listeners for clients are PLAINTEXT.
fn check_demands(bitnami: &Bitnami, has_sasl: bool, is_open: bool) -> Result<(), Refusal> {
    let is_yes = |value: &str| {
        ["yes", "true", "1"]
            .iter()
            .any(|yes| value.eq_ignore_ascii_case(yes))
    };
    for (name, value) in &bitnami.0 {
        let missing = match *name {
            USERS | PASSWORDS if !has_sasl => "SASL",
            CLIENT_AUTH if is_open && value == "required" => "TLS",
            ALLOW_PLAINTEXT if is_open && !is_yes(value) => "SASL or TLS",
            _ => continue,
        };
        let why = format!(
            "no listener has {missing}, so clients would need no authentication. Change \
             KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP, or remove this variable"
        );
        return Err((*name, why));
    }
    Ok(())
}

/// Passwords by user.
fn client_users(bitnami: &Bitnami) -> Result<BTreeMap<&str, &str>, Refusal> {
    let list = |name| {
        let elements = bitnami
            .get(name)
            .unwrap_or_default()
            .split([',', ';', ' ', '\t', '\n']);
        elements.filter(|element| !element.is_empty()).collect::<Vec<_>>()
    };
    let (mut users, passwords) = (list(USERS), list(PASSWORDS));
    if users.is_empty() && !passwords.is_empty() {
        users.push(DEFAULT_USER);
    }
    if users.len() != passwords.len() {
        let (wanted, found) = (users.len(), passwords.len());
        let why = format!(
            "expected one password for each user of {USERS}: {wanted}, but found {found}. Commas, semicolons and spaces \
             separate them"
        );
        return Err((PASSWORDS, why));
    }
    Ok(users.into_iter().zip(passwords).lean_collect())
}

/// The text for a place between double quotes of a login module.
fn escaped(text: &str) -> String {
    let text = text.replace('\\', "\\\\").replace('"', "\\\"");
    text.replace('\n', "\\n").replace('\r', "\\r")
}
