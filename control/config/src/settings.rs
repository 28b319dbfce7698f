//! The start settings of a broker: a file, variables, `--set`, flags.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use thiserror::Error;

use super::access_properties;
use super::admin::{ADMIN_LISTENER, ADMIN_PROTOCOL};
use super::bitnami::Bitnami;
use super::broker::FirstUser;
use super::control_tls::ControlTls;
use super::cordon;
use super::environment::Environment;
use super::error::ConfigError;
use super::formerly_ignored;
use super::jaas::{self, LoginModule};
use super::layers::{Layers, Overrides};
use super::misspelling::{is_within, misspelled_data_property, resembled};
use super::oauthbearer;
use super::properties::{self, Entry, PropertiesError};
use super::property::{Applies, Owner, Update};
use super::providers::Providers;
use super::read::Reader;
use super::registry::{REGISTRY_LISTENER, REGISTRY_PROTOCOL};
use super::remote_rules;
use super::remote_store;
use super::rules;
use super::sasl;
use super::scope::{self, Scope, ScopedName};
use super::section::reason;
use super::security::SecurityProtocol;
use super::table;
use super::tls;

/// Origin of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Line of the configuration file.
    File(u32),
    /// A variable of the environment.
    Variable(&'static str),
    /// `--set`
    Set,
    Flag(&'static str),
    /// Derived from another setting.
    Derived,
}

/// Unparsed names and values. A later setting replaces an earlier one.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    values: Overrides,
    origins: BTreeMap<String, Origin>,
    duplicates: Vec<(String, u32)>,
    /// Lines of the file that are no properties. Their text is not kept: it may be a part of a secret.
    stray_lines: Vec<u32>,
    /// An earlier release made the directory, so what it accepted must not prevent the start.
    pub(super) is_of_earlier_release: bool,
    /// Bitnami's variables that wait until the listeners are known. `None`: no variable is Bitnami's.
    pub(super) bitnami: Option<Bitnami>,
    /// Users of those variables, for a new cluster.
    pub(super) scram_users: Vec<FirstUser>,
}

/// An argument or file that cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SettingsError {
    #[error(transparent)]
    File(#[from] PropertiesError),
    #[error("--set {given}: must be NAME=VALUE")]
    NotAPair { given: String },
    #[error(transparent)]
    Value(#[from] ConfigError),
    #[error("{flag}: no property has this flag")]
    UnknownFlag { flag: String },
}

/// A setting that may not work as the operator expects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Warning {
    /// Kafka ignores unknown names, too. The warning reveals typing errors.
    Unknown {
        name: String,
        origin: Origin,
        suggestion: Option<&'static str>,
    },
    NoEffect {
        name: String,
        origin: Origin,
        reason: &'static str,
    },
    /// `ringlog.cores` is one number above 1. It reads like a count, but is the id of a core.
    SingleCore {
        origin: Origin,
        core: usize,
    },
    Duplicate {
        name: String,
        line: u32,
    },
    /// An option of a login module. Its name is not shown: it may be the rest of a password.
    UnknownOption {
        name: String,
        class: String,
        position: usize,
    },
    /// Lines of the file that do not begin with a name, such as those of a pasted key.
    StrayLines {
        first: u32,
        count: usize,
    },
    /// Passwords or tokens cross the network as they are.
    Exposed {
        listener: String,
        protocol: &'static str,
        /// The kinds of secrets that the listener exposes.
        secrets: &'static str,
    },
    /// An HTTP port of an encrypted cluster has no TLS, so it serves only this machine.
    NeedsTls {
        listener: &'static str,
        /// The property that gives it TLS.
        property: &'static str,
    },
    /// Other machines reach these listeners, and need no authentication.
    Open {
        listeners: Vec<String>,
    },
    /// Everybody can authenticate as anybody.
    Unsigned {
        listener: String,
    },
    /// Connections between brokers may fail, or are less protected than they should be. The text says why.
    BetweenBrokers(String),
    /// The settings ask for a protection between brokers that they cannot have. The text says why.
    Unmet(String),
    /// A setting is invalid, in whole or in part.
    Invalid {
        why: String,
        /// This sentence says how the broker treats the setting.
        effect: &'static str,
    },
    /// `ssl.client.auth` has no effect on this listener, because its clients use SASL.
    NoCertificates {
        listener: String,
    },
}

impl Warning {
    fn invalid(error: &ConfigError, effect: &'static str) -> Warning {
        let why = error.to_string().trim_end_matches('.').to_owned();
        Warning::Invalid { why, effect }
    }

    /// Whether the setting is invalid, and only tolerated because earlier releases started with it.
    pub fn is_error(&self) -> bool {
        matches!(self, Warning::Unmet(_) | Warning::Invalid { .. })
    }
}

/// A rejected setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// `None`: the error concerns several settings.
    pub origin: Option<Origin>,
    pub error: ConfigError,
}

/// All errors that prevent a start with these settings.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{}", problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct StartError {
    pub problems: Vec<Problem>,
}

impl Settings {
    /// Adds the content of a `server.properties` file.
    pub fn add_file(&mut self, content: &[u8]) -> Result<(), SettingsError> {
        for entry in properties::parse(content)? {
            if !is_property(&entry) {
                self.stray_lines.push(entry.line);
                continue;
            }
            if matches!(self.origins.get(&entry.name), Some(Origin::File(_))) {
                self.duplicates.push((entry.name.clone(), entry.line));
            }
            self.insert(entry.name, entry.value, Origin::File(entry.line));
        }
        Ok(())
    }

    /// Adds the argument of `--set`: `NAME=VALUE`.
    pub fn add_pair(&mut self, pair: &str) -> Result<(), SettingsError> {
        let (name, value) = pair
            .split_once('=')
            .filter(|(name, _)| !name.trim().is_empty())
            .ok_or_else(|| SettingsError::NotAPair {
                given: without_value(pair),
            })?;
        self.insert(name.trim().to_owned(), value.to_owned(), Origin::Set);
        Ok(())
    }

    /// Adds a flag of `ringlog serve`, such as `--node-id`, for the property that has this flag.
    pub fn add_flag(&mut self, flag: &str, value: &str) -> Result<(), SettingsError> {
        let row = table::rows(Owner::Broker)
            .find(|row| row.flag == Some(flag))
            .ok_or_else(|| SettingsError::UnknownFlag {
                flag: flag.to_owned(),
            })?;
        // `HOST:PORT` is short for the protocol without security.
        let value = match row.name {
            "listeners" | "advertised.listeners" if !value.contains("://") => format!("PLAINTEXT://{value}"),
            _ => value.to_owned(),
        };
        self.insert(
            row.name.to_owned(),
            value,
            Origin::Flag(row.flag.unwrap_or_default()),
        );
        Ok(())
    }

    /// Replaces references to files and variables by their content. Call it once, after the last setting is added.
    pub fn resolve(&mut self, environment: &Environment) -> Result<(), StartError> {
        let declared = self.values.clone();
        let mut problems = Vec::new();
        for (name, value) in &mut self.values {
            let providers = Providers(&declared);
            match providers.resolve(name, value, environment) {
                Ok(resolved) => {
                    *value = match providers.whole_file(value) {
                        Some(file) => tls::with_source_file(name, resolved, &file),
                        None => resolved,
                    }
                }
                Err(error) => problems.push(Problem {
                    origin: self.origins.get(name).copied(),
                    error,
                }),
            }
        }
        if problems.is_empty()
            && let Err(why) = self.read_jaas_file(environment)
        {
            problems.push(Problem {
                origin: self.origins.get(sasl::JAAS_FILE).copied(),
                error: ConfigError::Conflict(format!("{}: {why}", sasl::JAAS_FILE)),
            });
        }
        match problems.is_empty() {
            true => Ok(()),
            false => Err(StartError { problems }),
        }
    }

    /// The file's text becomes a setting, so that listeners that are added later find it, too.
    fn read_jaas_file(&mut self, environment: &Environment) -> Result<(), String> {
        let path = self.values.get(sasl::JAAS_FILE).map_or("", |path| path.trim());
        if path.is_empty() {
            return Ok(());
        }
        if self.values.contains_key(sasl::JAAS_TEXT) {
            return Err(format!("{} is set, too; remove one of them", sasl::JAAS_TEXT));
        }
        let text = environment.text(Path::new(path))?;
        self.insert(sasl::JAAS_TEXT.to_owned(), text, Origin::Derived);
        Ok(())
    }

    pub(super) fn insert(&mut self, name: String, value: String, origin: Origin) {
        self.origins.insert(name.clone(), origin);
        self.values.insert(name, value);
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.values.remove(name);
    }

    pub(super) fn origin(&self, name: &str) -> Origin {
        self.origins.get(name).copied().unwrap_or(Origin::Derived)
    }

    pub fn values(&self) -> &Overrides {
        &self.values
    }

    /// The directory with the metadata log.
    pub fn first_log_dir(&self) -> PathBuf {
        formerly_ignored::first_log_dir(&self.values)
    }

    /// For a directory of an earlier release: removes the settings that it ignored and this one rejects. Returns the errors
    /// that they would cause. Those that only fail together stay, and cause a [`Warning::Unmet`].
    pub fn remove_formerly_ignored(&mut self) -> Vec<Problem> {
        self.is_of_earlier_release = true;
        let file = self.values.clone();
        let mut problems = Vec::new();
        for (name, value) in &file {
            let error = formerly_ignored::error(name, value, &file);
            if let Some(error) = error.or_else(|| formerly_ignored::of_zookeeper(name, value, &file)) {
                self.values.remove(name);
                let origin = self.origins.remove(name);
                problems.push(Problem { origin, error });
            }
        }
        problems
    }

    pub(super) fn remove_invalid_cordon(&mut self) -> Option<Warning> {
        let error = cordon::remove_invalid_entries(&mut self.values)?;
        Some(Warning::invalid(&error, "Only the valid entries have an effect"))
    }

    pub(super) fn remove_invalid_lags(&mut self) -> Vec<Warning> {
        let errors = remote_rules::remove_invalid_lags(&mut self.values).into_iter();
        errors
            .map(|error| Warning::invalid(&error, "The setting is ignored"))
            .collect()
    }

    /// Parses each setting separately.
    pub(super) fn problems(&self) -> Vec<Problem> {
        let parsed = self.values.iter().filter_map(|(name, value)| {
            let invalid = scope::find(Owner::Broker, name).and_then(|row| row.parse_as(name, value).err());
            let error = invalid.or_else(|| formerly_ignored::error(name, value, &self.values))?;
            Some(Problem {
                origin: self.origins.get(name).copied(),
                error,
            })
        });
        let of_providers = Providers(&self.values).errors().into_iter();
        parsed
            .chain(of_providers.map(|error| Problem { origin: None, error }))
            .collect()
    }

    pub(super) fn warnings(&self) -> Vec<Warning> {
        let named = self
            .values
            .iter()
            .filter_map(|(name, value)| self.warning(name, value));
        let twice = self.duplicates.iter().map(|(name, line)| Warning::Duplicate {
            name: name.clone(),
            line: *line,
        });
        let stray = self.stray_lines.first().map(|first| Warning::StrayLines {
            first: *first,
            count: self.stray_lines.len(),
        });
        let options = self
            .values
            .iter()
            .flat_map(|(name, value)| unknown_options(name, value));
        named.chain(twice).chain(stray).chain(options).collect()
    }

    /// Why a property with a prefix has no effect.
    pub(super) fn scope_problem(&self, name: &ScopedName<'_>) -> Option<&'static str> {
        match name.row.applies {
            Applies::AcceptedNoEffect(reason) => Some(reason),
            Applies::Yes | Applies::RefusedUnlessDefault(_) if !name.is_allowed() => {
                Some(match name.mechanism {
                    None if name.row.scope == Scope::OnlyMechanism => NEEDS_MECHANISM,
                    None => "it can only be set for all listeners together",
                    Some(_) => "it can only be set for all SASL mechanisms together",
                })
            }
            Applies::Yes | Applies::RefusedUnlessDefault(_) if self.is_of_control_tls(name) => None,
            Applies::Yes | Applies::RefusedUnlessDefault(_) => (!self.serves(name.listener)).then_some(
                "clients have no listener with this name (in this place, names are in lower case)",
            ),
        }
    }

    /// Whether the property belongs to the TLS of the control listener, which serves no clients.
    fn is_of_control_tls(&self, name: &ScopedName<'_>) -> bool {
        let control = ControlTls::read(&Reader::broker(Layers::started_with(&self.values)));
        name.row.name.starts_with("ssl.")
            && matches!(control, Ok(Some(control)) if control.listener.to_ascii_lowercase() == name.listener)
    }

    /// Whether there is a listener for clients whose properties have this name in their prefix.
    fn serves(&self, listener: &str) -> bool {
        let broker = Reader::broker(Layers::started_with(&self.values));
        let http_protocol = match listener {
            ADMIN_LISTENER => broker.text(ADMIN_PROTOCOL),
            REGISTRY_LISTENER => broker.text(REGISTRY_PROTOCOL),
            _ => None,
        };
        if http_protocol.as_deref() == Some(SecurityProtocol::Ssl.name()) {
            return true;
        }
        let served = rules::served_listeners(&broker);
        served
            .iter()
            .any(|known| known.name.to_ascii_lowercase() == listener)
    }

    fn warning(&self, name: &str, value: &str) -> Option<Warning> {
        let origin = self.origin(name);
        let no_effect = |reason| {
            Some(Warning::NoEffect {
                name: name.to_owned(),
                origin,
                reason,
            })
        };
        let scoped = ScopedName::parse(name);
        let plain_name = scoped.map_or(name, |scoped| scoped.row.name);
        if oauthbearer::is_foreign_handler(plain_name, value) {
            return no_effect("Java classes cannot run here");
        }
        if let Some(scoped) = scoped {
            return no_effect(self.scope_problem(&scoped)?);
        }
        match table::find(Owner::Broker, name) {
            Some(row) if row.update == Update::DynamicOnly => no_effect("it can only be set dynamically"),
            Some(row) if row.scope == Scope::OnlyMechanism => no_effect(NEEDS_MECHANISM),
            Some(row) if row.name == "ringlog.cores" => {
                let core = value.trim().parse::<usize>().ok().filter(|core| *core > 1)?;
                Some(Warning::SingleCore { origin, core })
            }
            Some(row) => match row.applies {
                Applies::Yes => no_effect(remote_store::why_unused(name, &self.values)?),
                Applies::RefusedUnlessDefault(_) => None,
                Applies::AcceptedNoEffect(_) if row.parse(value).ok() == row.default_value() => None,
                Applies::AcceptedNoEffect(reason) => no_effect(reason),
            },
            None if Providers(&self.values).has_property(name) => None,
            None => match FAMILIES.iter().find(|(prefix, _)| name.starts_with(prefix)) {
                // A mistyped `ssl.client.auth` must not look like a harmless property of Java.
                Some((_, reason)) if suggestion(name).is_none() => no_effect(reason),
                Some(_) | None => Some(Warning::Unknown {
                    name: name.to_owned(),
                    origin,
                    suggestion: suggestion(name),
                }),
            },
        }
    }
}

/// Warnings about the options of the login modules in a property.
fn unknown_options(name: &str, value: &str) -> Vec<Warning> {
    let modules = match scope::find(Owner::Broker, name).map(|row| row.name) {
        Some(sasl::JAAS) => Vec::from_iter(LoginModule::parse(value)),
        Some(sasl::JAAS_TEXT) => jaas::sections(value)
            .unwrap_or_default()
            .into_values()
            .flatten()
            .collect(),
        _ => Vec::new(),
    };
    let mut warnings = Vec::new();
    for module in &modules {
        let positions = sasl::unknown_options(module).into_iter();
        warnings.extend(positions.map(|position| Warning::UnknownOption {
            name: name.to_owned(),
            class: module.class.clone(),
            position,
        }));
    }
    warnings
}

/// Whether a line of a file is meant as a property. Each further line of a key or password without backslashes reads as
/// one, and names are shown in warnings and by DescribeConfigs. Base64 has no dots, and a bare token has no value.
fn is_property(entry: &Entry) -> bool {
    let name = &entry.name;
    let is_plausible = name.contains('.') && name.chars().all(is_of_name) && !entry.value.is_empty();
    is_plausible
        || scope::find(Owner::Broker, name).is_some()
        || suggestion(name).is_some()
        || resembled(name, access_properties::names()).is_some()
        || misspelled_data_property(name).is_some()
}

/// An argument of `--set` that is no pair, for a message. All but the name of a property may be a secret.
fn without_value(argument: &str) -> String {
    let name = argument.split(|c| !is_of_name(c)).next().unwrap_or_default();
    match scope::find(Owner::Broker, name) {
        Some(_) if name == argument => name.to_owned(),
        Some(_) => format!("{name}..."),
        None => "...".to_owned(),
    }
}

fn is_of_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '-' | '_')
}

const NEEDS_MECHANISM: &str =
    "it needs the prefix of a listener and of its SASL mechanism: listener.name.<listener>.<mechanism>.";

/// Families of Kafka properties without rows, because their features are not supported.
const FAMILIES: [(&str, &str); 10] = [
    ("sasl.kerberos.", reason::NO_TICKET),
    ("sasl.", reason::NO_SASL_BETWEEN_BROKERS),
    ("ssl.", reason::JVM),
    ("remote.", reason::REMOTE_TUNING),
    ("rsm.config.", reason::OWN_TIERING),
    ("rlmm.config.", reason::OWN_TIERING),
    ("share.", reason::SHARE_TUNING),
    ("group.share.", reason::SHARE_TUNING),
    ("controller.quorum.", reason::VOTERS_IN_STORE),
    ("zookeeper.", reason::ZOOKEEPER_IN_STORE),
];

/// Properties that Kafka has removed in favour of others.
const RENAMED: [(&str, &str); 1] = [("delegation.token.master.key", "delegation.token.secret.key")];

/// The name that the operator may have meant: the broker property behind a topic's property, the successor of a
/// removed one, or a name that differs by one typing error.
pub fn suggestion(name: &str) -> Option<&'static str> {
    if let Some(topic) = table::find(Owner::Topic, name) {
        return topic.synonyms.first().map(|synonym| synonym.name);
    }
    if let Some((_, successor)) = RENAMED.iter().find(|(old, _)| *old == name) {
        return Some(successor);
    }
    table::rows(Owner::Broker)
        .map(|row| row.name)
        .find(|known| is_within(name, known, 1))
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::File(line) => write!(f, "line {line}"),
            Origin::Set => f.write_str("--set"),
            Origin::Flag(name) | Origin::Variable(name) => f.write_str(name),
            Origin::Derived => f.write_str("derived"),
        }
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::Unknown {
                name,
                origin,
                suggestion,
            } => {
                write!(f, "{name} ({origin}): unknown property, ignored")?;
                suggestion.map_or(Ok(()), |suggestion| write!(f, "; did you mean {suggestion}?"))
            }
            Warning::NoEffect { name, origin, reason } => {
                write!(f, "{name} ({origin}): has no effect: {reason}")
            }
            Warning::SingleCore { origin, core } => {
                write!(
                    f,
                    "ringlog.cores ({origin}): {core} is the id of a core, not a count, so the broker has one shard. \
                     Write 0-{} for {core} shards, or {core}-{core} for one shard without this warning",
                    core - 1
                )
            }
            Warning::Duplicate { name, line } => {
                write!(f, "{name} (line {line}): set twice; this value is used")
            }
            Warning::UnknownOption {
                name,
                class,
                position,
            } => {
                let class = class.rsplit('.').next().unwrap_or(class);
                write!(f, "{name}: option {position} of {class} is unknown, ignored")
            }
            Warning::StrayLines { first, count } => {
                match count {
                    1 => write!(f, "line {first}")?,
                    _ => write!(f, "line {first} and {} more", count - 1)?,
                }
                f.write_str(
                    ": no known property, ignored. If a value has several lines, end all but the last with a backslash",
                )
            }
            Warning::Exposed {
                listener,
                protocol,
                secrets,
            } => {
                write!(
                    f,
                    "listener {listener}: {protocol} without TLS shows {secrets} to everybody on the network"
                )
            }
            Warning::NeedsTls { listener, property } => {
                write!(
                    f,
                    "listener {listener} rejects other machines, because the cluster is encrypted: set {property}=SSL"
                )
            }
            Warning::Open { listeners } => {
                write!(
                    f,
                    "clients on other machines need no authentication: {}. See docs/operate/secure-cluster.md",
                    listeners.join(", ")
                )
            }
            Warning::Unsigned { listener } => {
                write!(
                    f,
                    "listener {listener}: it accepts unsigned tokens, so everybody can authenticate as anybody"
                )
            }
            Warning::BetweenBrokers(text) | Warning::Unmet(text) => f.write_str(text),
            Warning::Invalid { why, effect } => write!(f, "{why}. {effect}"),
            Warning::NoCertificates { listener } => {
                let prefix = scope::listener_prefix(listener);
                write!(
                    f,
                    "listener {listener}: clients authenticate without a certificate: ssl.client.auth needs the prefix {prefix}"
                )
            }
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(origin) = self.origin {
            write!(f, "{origin}: ")?;
        }
        write!(f, "{}", self.error)?;
        self.error
            .allowed()
            .map_or(Ok(()), |allowed| write!(f, " (allowed: {allowed})"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_settings_override_earlier_ones() {
        let mut settings = Settings::default();
        settings
            .add_file(b"node.id=1\nnum.partitions=2\nlog.dirs=a")
            .unwrap();
        settings.add_pair("num.partitions=3").unwrap();
        settings.add_flag("--node-id", "7").unwrap();
        settings.add_flag("--listen", "0.0.0.0:1").unwrap();
        settings.add_flag("--advertise", "broker-1:9092").unwrap();
        let value = |name: &str| settings.values().get(name).map(String::as_str);
        assert_eq!(value("node.id"), Some("7"));
        assert_eq!(value("num.partitions"), Some("3"));
        assert_eq!(value("listeners"), Some("PLAINTEXT://0.0.0.0:1"));
        assert_eq!(value("advertised.listeners"), Some("PLAINTEXT://broker-1:9092"));
        assert_eq!(value("log.dirs"), Some("a"));
    }

    #[test]
    fn invalid_settings_are_errors() {
        let mut settings = Settings::default();
        assert!(matches!(
            settings.add_pair("x"),
            Err(SettingsError::NotAPair { .. })
        ));
        assert!(matches!(
            settings.add_pair("=x"),
            Err(SettingsError::NotAPair { .. })
        ));
        assert!(matches!(
            settings.add_flag("--x", "1"),
            Err(SettingsError::UnknownFlag { .. })
        ));
        assert!(matches!(
            settings.add_file(b"a=\\u1"),
            Err(SettingsError::File(_))
        ));
    }

    /// Breaks in production: a password is in the log.
    #[test]
    fn an_argument_without_an_equals_sign_is_not_quoted() {
        let said = |pair| Settings::default().add_pair(pair).unwrap_err().to_string();
        assert_eq!(said("node.id"), "--set node.id: must be NAME=VALUE");
        assert_eq!(
            said("ssl.key.password:geheim"),
            "--set ssl.key.password...: must be NAME=VALUE"
        );
        assert_eq!(said("geheim"), "--set ...: must be NAME=VALUE");
    }

    #[test]
    fn warnings_name_the_line_and_the_likely_meaning() {
        let mut settings = Settings::default();
        let file = b"num.partition=3\nretention.ms=5\nnum.io.threads=4\nnum.network.threads=3\nfoo.bar=1\n\
                     sasl.oauthbearer.scope=x\nlistener.name.a.socket.request.max.bytes=1\nfoo.bar=2";
        settings.add_file(file).unwrap();
        let warnings: Vec<String> = settings.warnings().iter().map(ToString::to_string).collect();
        assert_eq!(
            warnings,
            [
                "foo.bar (line 8): unknown property, ignored",
                "listener.name.a.socket.request.max.bytes (line 7): has no effect: it can only be set for all listeners together",
                "num.io.threads (line 3): has no effect: one thread per core does everything; see ringlog.cores",
                "num.partition (line 1): unknown property, ignored; did you mean num.partitions?",
                "retention.ms (line 2): unknown property, ignored; did you mean log.retention.ms?",
                "sasl.oauthbearer.scope (line 6): has no effect: brokers recognise each other without tokens",
                "foo.bar (line 8): set twice; this value is used",
            ]
        );
    }

    /// Breaks in production: `--cores 16` runs one shard, and nobody learns why the broker is slow.
    #[test]
    fn a_core_that_reads_like_a_count_gets_a_warning() {
        let warnings = |cores: &str| {
            let mut settings = Settings::default();
            settings.add_flag("--cores", cores).unwrap();
            Vec::from_iter(settings.warnings().iter().map(ToString::to_string))
        };
        assert_eq!(
            warnings("4"),
            [
                "ringlog.cores (--cores): 4 is the id of a core, not a count, so the broker has one shard. \
                 Write 0-3 for 4 shards, or 4-4 for one shard without this warning"
            ]
        );
        for cores in ["auto", "0", "1", "0-3", "4-4", "2,4"] {
            assert!(warnings(cores).is_empty(), "{cores}");
        }
    }

    /// Breaks in production: clients need no certificate, and the warning says that only Java lacks something.
    #[test]
    fn a_mistyped_property_of_security_is_unknown() {
        let mut settings = Settings::default();
        settings.add_pair("ssl.client.aut=required").unwrap();
        assert_eq!(
            settings.warnings()[0].to_string(),
            "ssl.client.aut (--set): unknown property, ignored; did you mean ssl.client.auth?"
        );
    }

    /// An operator who is told that these settings have no effect removes them, and changes the TLS between brokers.
    #[test]
    fn tls_between_brokers_causes_no_warning() {
        let warned = |tls: &str| -> Vec<String> {
            let mut settings = Settings::default();
            let file = format!(
                "ringlog.store=quorum://1@a:9192\nringlog.control.tls={tls}\nssl.endpoint.identification.algorithm=\n\
                 ssl.keystore.type=PEM\nlistener.name.controller.ssl.keystore.location=k\n\
                 listener.name.controller.max.connections=5"
            );
            settings.add_file(file.as_bytes()).unwrap();
            let name = |warning| match warning {
                Warning::NoEffect { name, .. } => name.replace("listener.name.controller.", ""),
                other => panic!("{other}"),
            };
            settings.warnings().into_iter().map(name).collect()
        };
        assert_eq!(warned("required"), ["max.connections"]);
        assert_eq!(warned("none"), ["max.connections", "ssl.keystore.location"]);
    }

    /// Breaks in production: a pasted key is in the log and in DescribeConfigs, line by line.
    #[test]
    fn lines_of_a_pasted_secret_are_no_properties() {
        let mut settings = Settings::default();
        let file = b"listener=x\nssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMG+yqG/M49\nMIGHAgEAMBMG+yqG/M49\n\
                     abcd==\n-----END PRIVATE KEY-----\nssl.key.password=\nopen.sesame\ncorrect horse\n";
        settings.add_file(file).unwrap();
        let names: Vec<&String> = settings.values().keys().collect();
        assert_eq!(names, ["listener", "ssl.key.password", "ssl.keystore.key"]);
        let warnings: Vec<String> = settings.warnings().iter().map(ToString::to_string).collect();
        assert_eq!(
            warnings,
            [
                "listener (line 1): unknown property, ignored; did you mean listeners?",
                "line 3 and 5 more: no known property, ignored. If a value has several lines, end all but the last with a backslash",
            ]
        );
    }
}
