//! The conventions of the container image `apache/kafka`: properties in variables, secrets in files, and its defaults.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use types::LeanCollect;

use super::bitnami::{self, Bitnami};
use super::broker::reader;
use super::environment::Environment;
use super::error::ConfigError;
use super::properties;
use super::property::Owner;
use super::roles::Roles;
use super::rules;
use super::sasl;
use super::scope;
use super::security::{self, SecurityProtocol};
use super::settings::{Origin, Problem, Settings, StartError};

/// The file of properties that is mounted where Kafka's image or Bitnami's would read it.
pub fn mounted_properties(environment: &Environment) -> Option<PathBuf> {
    let folders = [PathBuf::from("/mnt/shared/config")].into_iter();
    let mut files = folders
        .chain(bitnami::config_folders(environment))
        .map(|folder| folder.join("server.properties"));
    files.find(|file| environment.may_exist(file))
}

/// The names of the variables that were found, for the log. Their values may be secrets.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct VariableNames {
    pub used: Vec<String>,
    /// Variables that configure Java, and variables that Kubernetes adds.
    pub ignored: Vec<String>,
}

impl Settings {
    /// Adds the properties in `KAFKA_*` and `CLUSTER_ID`, Bitnami's included. All other variables are left out.
    pub fn add_variables(
        &mut self,
        variables: impl IntoIterator<Item = (OsString, OsString)>,
        environment: &Environment,
    ) -> Result<VariableNames, StartError> {
        let named = variables
            .into_iter()
            .map(|(name, value)| (name.to_string_lossy().into_owned(), value));
        let ours: BTreeMap<(bool, String), OsString> = named
            .filter(|(name, _)| name.starts_with(PREFIX) || name == CLUSTER_ID || Bitnami::has_variable(name))
            // Bitnami's variables come last, because they are compared with the others.
            .map(|(name, value)| ((Bitnami::has_variable(&name), name), value))
            .lean_collect();
        let (mut names, mut problems) = (VariableNames::default(), Vec::new());
        for ((is_of_bitnami, name), value) in ours {
            // An origin is `Copy`, and the variables are read once in the life of the process.
            let variable: &'static str = name.clone().leak();
            let origin = Origin::Variable(variable);
            let is_used = match value.to_str() {
                Some(value) if is_of_bitnami => self.add_bitnami_variable(variable, value, environment),
                Some(value) => setting(&name, value, environment).map(|found| {
                    let inserted = found.map(|(property, value)| self.insert(property, value, origin));
                    inserted.is_some()
                }),
                None => Err("the value is not UTF-8".to_owned()),
            };
            match is_used {
                Ok(true) => names.used.push(name),
                Ok(false) => names.ignored.push(name),
                Err(why) => problems.push(Problem {
                    origin: Some(origin),
                    error: ConfigError::Conflict(why),
                }),
            }
        }
        self.add_bitnami_paths(environment);
        match problems.is_empty() {
            true => Ok(names),
            false => Err(StartError { problems }),
        }
    }

    /// Sets the addresses and the directory that a container needs, where nothing else has. Call it after [`Settings::resolve`].
    pub fn add_image_defaults(&mut self) {
        if !self.values().contains_key("log.dir") {
            self.add_default("log.dirs", DATA);
        }
        // A dedicated controller has no listeners for clients, and its pages name no topics.
        if Roles::of(&reader(self)) == Roles::Controller {
            return self.add_default("ringlog.admin.listener", ":9644");
        }
        // Bitnami's image advertises the container's name.
        if self.bitnami.is_some() && !self.values().contains_key("advertised.listeners") {
            self.add_default("listeners", "PLAINTEXT://:9092");
        }
        if !self.values().contains_key("listeners") {
            self.add_default("advertised.listeners", "PLAINTEXT://localhost:9092");
            // An invalid list is reported under its own name later.
            if let Ok(advertised) = rules::parsed(&reader(self), "advertised.listeners") {
                let on_every_interface = advertised
                    .iter()
                    .map(|listener| format!("{}://:{}", listener.name, listener.endpoint.port));
                self.add_default("listeners", &on_every_interface.collect::<Vec<_>>().join(","));
            }
        }
        // The pages name topics and groups, which a broker with authentication or authorization hides from strangers.
        if self.is_open_to_all() {
            self.add_default("ringlog.admin.listener", ":9644");
        }
    }

    pub(super) fn add_default(&mut self, name: &str, value: &str) {
        if !self.values().contains_key(name) {
            self.insert(name.to_owned(), value.to_owned(), Origin::Derived);
        }
    }

    fn is_open_to_all(&self) -> bool {
        let broker = reader(self);
        let protocols = security::protocols(&broker).unwrap_or_default();
        let authorizer = broker.text("authorizer.class.name").unwrap_or_default();
        authorizer.is_empty()
            && rules::served_listeners(&broker)
                .iter()
                .all(|listener| protocols.get(&listener.name) == Some(&SecurityProtocol::Plaintext))
    }
}

/// The property and the value that a variable stands for. `None`: it sets nothing.
pub(super) fn setting(
    name: &str,
    value: &str,
    environment: &Environment,
) -> Result<Option<(String, String)>, String> {
    let secret = Path::new(SECRETS).join(value.trim_start_matches('/'));
    let location = || secret.display().to_string();
    let password = || {
        let text = environment.text(&secret);
        text.map(|text| text.trim_end_matches(['\r', '\n']).to_owned())
    };
    let is_blank = value.trim().is_empty();
    let (property, value) = match name.strip_prefix(PREFIX).unwrap_or(name) {
        rest if is_blank && UNSET_IF_BLANK.contains(&rest) => return Ok(None),
        CLUSTER_ID => ("ringlog.cluster.id", value.to_owned()),
        "SSL_KEYSTORE_FILENAME" => ("ssl.keystore.location", location()),
        "SSL_TRUSTSTORE_FILENAME" => ("ssl.truststore.location", location()),
        "SSL_KEYSTORE_CREDENTIALS" => ("ssl.keystore.password", password()?),
        "SSL_KEY_CREDENTIALS" => ("ssl.key.password", password()?),
        "SSL_TRUSTSTORE_CREDENTIALS" => ("ssl.truststore.password", password()?),
        "OPTS" => match jaas_file(value) {
            Some(path) => (sasl::JAAS_FILE, path.to_owned()),
            None => return Ok(None),
        },
        rest if NO_PROPERTIES.contains(&rest) => return Ok(None),
        rest => {
            let dotted = rest.to_lowercase().replace('_', ".");
            let property = dotted.replace("...", "-").replace("..", "_");
            if scope::find(Owner::Broker, &property).is_none() && is_service_link(name, value) {
                return Ok(None);
            }
            // Kafka's image writes the value into a file of properties, so backslashes mean the same here.
            let value = properties::value(value).map_err(|_| BAD_ESCAPE)?;
            return Ok(Some((property, value)));
        }
    };
    Ok(Some((property.to_owned(), value)))
}

fn jaas_file(java_options: &str) -> Option<&str> {
    let mut options = java_options.split_whitespace().rev();
    let path = options.find_map(|option| option.strip_prefix("-Djava.security.auth.login.config="))?;
    // With a second `=`, Java reads no other file.
    Some(path.trim_start_matches('='))
}

/// Kubernetes gives each pod variables with the address of every service, such as `kafka` or `kafka-ui`.
pub(super) fn is_service_link(name: &str, value: &str) -> bool {
    let has_protocol = name.contains("_TCP_") || name.contains("_UDP_");
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || (name.contains("_PORT")
            && (has_protocol || value.starts_with("tcp://") || value.starts_with("udp://")))
}

pub(super) const DATA: &str = "/var/lib/kafka/data";
const PREFIX: &str = "KAFKA_";
const CLUSTER_ID: &str = "CLUSTER_ID";
const SECRETS: &str = "/etc/kafka/secrets";
const BAD_ESCAPE: &str = "\\u must be followed by four hexadecimal digits; write a backslash as \\\\";

/// Variables of Kafka's scripts and of Java, without the prefix.
const NO_PROPERTIES: [&str; 13] = [
    "VERSION",
    "HOME",
    "HEAP_OPTS",
    "JMX_OPTS",
    "JMX_HOSTNAME",
    "JMX_PORT",
    "JVM_PERFORMANCE_OPTS",
    "GC_LOG_OPTS",
    "LOG4J_OPTS",
    "LOG4J_ROOT_LOGLEVEL",
    "LOG4J_LOGGERS",
    "TOOLS_LOG4J_LOGLEVEL",
    "REST_BOOTSTRAP_SERVERS",
];

/// The image's scripts do not tell these from missing ones. Other properties can be set to an empty value.
const UNSET_IF_BLANK: [&str; 7] = [
    CLUSTER_ID,
    "LISTENERS",
    "SSL_KEYSTORE_FILENAME",
    "SSL_TRUSTSTORE_FILENAME",
    "SSL_KEYSTORE_CREDENTIALS",
    "SSL_KEY_CREDENTIALS",
    "SSL_TRUSTSTORE_CREDENTIALS",
];

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt;

    use super::*;
    use crate::BrokerConfig;

    const FILES: Environment = Environment {
        read: |path| match path.to_str() {
            Some("/etc/kafka/secrets/key") => Ok(b"\xef\xbb\xbfa\\b c\r\n".to_vec()),
            _ => Err(std::io::ErrorKind::NotFound.into()),
        },
        variable: |_| None,
    };

    fn started(file: &str, variables: &[(&str, &str)]) -> Result<(Settings, VariableNames), String> {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        let variables = variables.iter().map(|(name, value)| (name.into(), value.into()));
        let names = settings.add_variables(variables, &FILES);
        settings.add_image_defaults();
        Ok((settings, names.map_err(|error| error.to_string())?))
    }

    fn value(file: &str, variables: &[(&str, &str)], property: &str) -> Option<String> {
        started(file, variables)
            .unwrap()
            .0
            .values()
            .get(property)
            .cloned()
    }

    /// Breaks in production: a compose file of Kafka's image gives a broker with other settings.
    #[test]
    fn variables_become_the_properties_of_kafkas_image() {
        for (name, given, property, wanted) in [
            ("KAFKA_NUM_PARTITIONS", "3", "num.partitions", "3"),
            ("KAFKA_A__B___C_D", "", "a_b-c.d", ""),
            (
                "KAFKA_A_B",
                "m required \\\n  u=\"\\\\\";\n",
                "a.b",
                "m required u=\"\\\";",
            ),
            (
                "KAFKA_A_B",
                "-----\r\nkey\r\n-----\r\n",
                "a.b",
                "-----\nkey\n-----",
            ),
            (
                "KAFKA_SASL_KERBEROS_SERVICE_NAME",
                "k",
                "sasl.kerberos.service.name",
                "k",
            ),
            ("KAFKA_SSL_KEY_CREDENTIALS", "key", "ssl.key.password", "a\\b c"),
            (
                "KAFKA_SSL_KEYSTORE_FILENAME",
                "a.jks",
                "ssl.keystore.location",
                "/etc/kafka/secrets/a.jks",
            ),
            (
                "KAFKA_OPTS",
                "-Xa -Djava.security.auth.login.config=/j -Db",
                "ringlog.jaas.file",
                "/j",
            ),
            ("CLUSTER_ID", "abc", "ringlog.cluster.id", "abc"),
        ] {
            let found = value("num.partitions=2", &[(name, given)], property);
            assert_eq!(found.as_deref(), Some(wanted), "{name}");
        }
    }

    /// Breaks in production: a service called `kafka` changes the settings of every broker in its namespace.
    #[test]
    fn variables_of_java_and_kubernetes_set_nothing() {
        let ignored = [
            ("KAFKA_HEAP_OPTS", "-Xmx1g"),
            ("KAFKA_LISTENERS", ""),
            ("KAFKA_OPTS", "-Da=b"),
            ("KAFKA_PORT", "tcp://10.0.0.1:9092"),
            ("KAFKA_PORT_9092_TCP", "tcp://10.0.0.1:9092"),
            ("KAFKA_PORT_9092_TCP_ADDR", "10.0.0.1"),
            ("KAFKA_SERVICE_HOST", "10.0.0.1"),
            ("KAFKA_UI_SERVICE_PORT_HTTP", "80"),
        ];
        let (settings, names) = started("", &[&ignored[..], &[("RINGLOG_PORT", "1")]].concat()).unwrap();
        assert_eq!(settings.values(), started("", &[]).unwrap().0.values());
        assert_eq!(names.ignored, ignored.map(|(name, _)| name));
        assert!(names.used.is_empty());
    }

    /// Breaks in production: nobody reaches the container, or strangers read the topics of a secured one on its admin port.
    #[test]
    fn defaults_fill_only_what_is_missing() {
        let of_file = |file: &str, property: &str| value(file, &[], property).unwrap_or_default();
        assert_eq!(of_file("", "listeners"), "PLAINTEXT://:9092");
        assert_eq!(of_file("", "advertised.listeners"), "PLAINTEXT://localhost:9092");
        assert_eq!(
            of_file("advertised.listeners=A://h:1,B://[::1]:2", "listeners"),
            "A://:1,B://:2"
        );
        assert_eq!(of_file("listeners=PLAINTEXT://:1", "advertised.listeners"), "");
        assert_eq!(of_file("", "log.dirs"), "/var/lib/kafka/data");
        assert_eq!(of_file("log.dir=/d", "log.dirs"), "");
        assert_eq!(of_file("", "ringlog.admin.listener"), ":9644");
        for secured in [
            "listeners=PLAINTEXT://:1,SSL://:2",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ] {
            assert_eq!(of_file(secured, "ringlog.admin.listener"), "", "{secured}");
        }
    }

    #[test]
    fn errors_name_the_variable_and_no_secret() {
        let refusal = |name, value| match started("", &[(name, value)]) {
            Ok((settings, _)) => BrokerConfig::from_settings(settings).unwrap_err().to_string(),
            Err(error) => error,
        };
        assert!(refusal("KAFKA_NODE_ID", "x").contains("KAFKA_NODE_ID: Invalid value x"));
        assert!(refusal("KAFKA_ADVERTISED_LISTENERS", "x").contains("advertised.listeners"));
        assert!(refusal("CLUSTER_ID", "a\nb").contains("ringlog.cluster.id"));
        let missing = refusal("KAFKA_SSL_KEY_CREDENTIALS", "none");
        assert!(missing.starts_with("KAFKA_SSL_KEY_CREDENTIALS: cannot read /etc/kafka/secrets/none"));
        let escape = refusal("KAFKA_SSL_KEY_PASSWORD", "sesame\\u");
        assert_eq!(escape, format!("KAFKA_SSL_KEY_PASSWORD: {BAD_ESCAPE}"));
        let binary = [("KAFKA_A".into(), OsString::from_vec(vec![0xff]))];
        let error = Settings::default().add_variables(binary, &FILES).unwrap_err();
        assert_eq!(error.to_string(), "KAFKA_A: the value is not UTF-8");
    }
}
