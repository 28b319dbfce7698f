//! Connections to the source of a link, and what their failures mean to the operator.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use client::{AskError, ClientConfig, Cluster, Mismatch, Security, SecurityError};
use config::{ConfigError, Environment, MIRROR_CONFIG_DIR, MirrorLink, Overrides, SettingsError};
use mirror::{Problem, ProblemKind};
use net::client::{Client, ClientError};
use net::sasl::AuthenticationError;
use net::tls::{ClientTlsError, HandshakeError, LoadError};
use node::Node;
use types::ErrorCode;

use super::source_acls;

/// For quotas and request logs on the source.
const CLIENT_ID: &str = "ringlog-mirror";
/// The longest wait for a connection or a response without records. A guess: far above a round trip between continents.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Reads the file with the client properties, and connects. Returns the client and the source's cluster id, for a new link.
pub async fn connect(
    node: &Node,
    source: &str,
    config_file: Option<&str>,
) -> Result<(Cluster, String), Problem> {
    let security = security(node, source, config_file).await?;
    let cluster = reach(node, source, security, None).await?;
    let found = ask_cluster_id(&cluster)
        .await
        .map_err(|error| problem_of(&error))?;
    match found == node.cluster_id {
        true => Err(same_cluster(source)),
        false => Ok((cluster, found)),
    }
}

/// The link's addresses, and then the brokers that its source has named: the former may be down.
pub fn addresses<'a>(link: &'a MirrorLink, brokers: &'a BTreeMap<i32, String>) -> Vec<&'a str> {
    let mut addresses: Vec<&str> = link.source.split(',').map(str::trim).collect();
    for address in brokers.values() {
        if !addresses.contains(&address.as_str()) {
            addresses.push(address);
        }
    }
    addresses
}

/// A client of the link's source, each of whose connections verifies the cluster id. `addresses` are separated by commas. The caller
/// connects anew after an error, because the file with the client properties may have changed.
pub async fn connect_to_link(node: &Node, link: &MirrorLink, addresses: &str) -> Result<Cluster, Problem> {
    let security = security(node, &link.source, link.config_file.as_deref()).await?;
    reach(node, addresses, security, Some(&link.source_cluster_id)).await
}

/// One verified connection for the copy of records: to the first of `addresses`, separated by commas, that answers.
pub async fn connect_to_broker(
    node: &Node,
    link: &MirrorLink,
    addresses: &str,
) -> Result<Rc<Client>, Problem> {
    let cluster = connect_to_link(node, link, addresses).await?;
    // This is the connection that has just answered.
    let broker = cluster.any().await.map_err(|error| problem_of(&error))?;
    Box::pin(source_acls::check_enforced(node, link, &broker)).await?;
    Ok(broker)
}

async fn reach(
    node: &Node,
    addresses: &str,
    security: Security,
    cluster_id: Option<&str>,
) -> Result<Cluster, Problem> {
    client::wait_silently();
    let security = security.with_client_id(CLIENT_ID);
    let config = ClientConfig {
        bootstrap: addresses.to_owned(),
        timeout: TIMEOUT,
        retry_timeout: Duration::ZERO,
        security: match cluster_id {
            Some(cluster_id) => security.only_for_cluster(cluster_id),
            None => security,
        },
    };
    // Boxed, because many futures contain this one, and the compiler limits the depth of types.
    let connected = Box::pin(Cluster::connect(config)).await;
    connected.map_err(|error| match innermost(&error) {
        AskError::OtherCluster { address, found, .. } if *found == node.cluster_id => same_cluster(address),
        _ => problem_of(&error),
    })
}

async fn ask_cluster_id(cluster: &Cluster) -> Result<String, AskError> {
    let found = cluster.metadata(Some(&[])).await?.cluster_id;
    found
        .map(|id| id.to_string())
        .ok_or_else(|| AskError::Incomplete {
            what: "Metadata",
            lacks: "the cluster id".to_owned(),
        })
}

fn same_cluster(address: &str) -> Problem {
    Problem::new(
        ProblemKind::SameCluster,
        format!("The address {address} leads to this cluster."),
        "Name a broker of the other cluster with --source. The flag -b names the cluster that gets the copy.",
    )
}

fn innermost(error: &AskError) -> &AskError {
    match error {
        AskError::Bootstrap { source, .. } | AskError::OutcomeUnknown(source) => innermost(source),
        error => error,
    }
}

/// Whether the source does not serve this kind of request.
pub fn lacks_api(error: &AskError) -> bool {
    let is_unknown = matches!(
        error,
        AskError::Connection(ClientError::NotServed { .. } | ClientError::NoCommonVersion { .. })
    );
    is_unknown || error.code() == Some(ErrorCode::UnsupportedVersion)
}

/// The problem that a failed request to the source stands for.
pub fn problem_of(error: &AskError) -> Problem {
    use ProblemKind::{Authentication, Denied, NoLeader, Other, OtherCluster, Unreachable};
    const HAS_NO_TLS: &str = "Check the port, or set security.protocol to PLAINTEXT or SASL_PLAINTEXT in the file of --source-config.";
    let error = innermost(error);
    let (kind, remedy) = match error {
        AskError::OtherCluster { .. } => (
            OtherCluster,
            "Correct the address with `ringlog mirror alter --source`. If the source is gone for good, run `ringlog mirror failover`.",
        ),
        AskError::Mismatch { mismatch, .. } => (
            Authentication,
            match mismatch {
                Mismatch::NeedsTls => {
                    "Set security.protocol to SSL or SASL_SSL in the file of --source-config."
                }
                Mismatch::HasNoTls => HAS_NO_TLS,
                Mismatch::NeedsCertificate => "Set ssl.keystore.location in the file of --source-config.",
                Mismatch::NeedsAuthentication { .. } => {
                    "Set security.protocol, sasl.mechanism and sasl.jaas.config in the file of --source-config."
                }
            },
        ),
        AskError::Handshake {
            cause: HandshakeError::NotTls,
            ..
        } => (Authentication, HAS_NO_TLS),
        AskError::Handshake { .. } => (
            Authentication,
            "Check the truststore and the keystore in the file of --source-config. The source's certificates must name its hosts.",
        ),
        AskError::Connection(ClientError::Authentication { reason, .. }) => (
            Authentication,
            match reason {
                AuthenticationError::NotExpected => {
                    "Check the port, or set security.protocol to PLAINTEXT or SSL in the file of --source-config."
                }
                AuthenticationError::NoToken(_) => {
                    "Check that the token endpoint in the file of --source-config issues a token."
                }
                AuthenticationError::Mechanism { .. } => {
                    "Correct sasl.mechanism in the file of --source-config."
                }
                _ => {
                    "Correct the user and the password or token in the file of --source-config, on every broker."
                }
            },
        ),
        AskError::Connection(ClientError::Connect {
            kind: ErrorKind::PermissionDenied,
            ..
        }) => (
            Authentication,
            "Check that the source trusts the client certificate.",
        ),
        AskError::Connection(ClientError::NoCommonVersion { .. } | ClientError::NotServed { .. }) => {
            (Other, "Upgrade the source to Kafka 2.1 or later.")
        }
        AskError::Address { .. } => (
            Unreachable,
            "Name the source as HOST:PORT, or several separated by commas.",
        ),
        AskError::Resolve { .. }
        | AskError::UnknownBroker { .. }
        | AskError::Connection(
            ClientError::Connect { .. } | ClientError::Lost(_) | ClientError::Timeout(_),
        ) => (
            Unreachable,
            "Check that the source runs, and that every broker here reaches the addresses that the source's brokers advertise.",
        ),
        AskError::NoLeader { .. } => (NoLeader, "Start the source's brokers that have this partition."),
        _ => match error.code() {
            Some(
                ErrorCode::TopicAuthorizationFailed
                | ErrorCode::GroupAuthorizationFailed
                | ErrorCode::ClusterAuthorizationFailed
                | ErrorCode::TransactionalIdAuthorizationFailed,
            ) => (
                Denied,
                "On the source, allow the link's principal READ and DESCRIBE_CONFIGS on the topics, \
                 DESCRIBE on the groups, and DESCRIBE and DESCRIBE_CONFIGS on the cluster.",
            ),
            _ => (
                Other,
                "The link retries by itself. If the problem stays, look at the source's log.",
            ),
        },
    };
    let cause = format!(
        "A request to the source has failed: {}.",
        error.to_string().trim_end_matches('.')
    );
    Problem::new(kind, cause, remedy)
}

async fn security(node: &Node, source: &str, config_file: Option<&str>) -> Result<Security, Problem> {
    let Some(name) = config_file else {
        return Ok(Security::default());
    };
    let problem = |cause: &str, remedy: &str| {
        let cause = format!("Broker {} cannot use the file {name}: {cause}.", node.id);
        Problem::new(ProblemKind::ConfigFile, cause, remedy)
    };
    // Otherwise a user who may create links could make the broker read any of its files.
    if name.is_empty() || name.starts_with('.') || name.contains(['/', '\\', '\0']) {
        let remedy =
            format!("Give --source-config only the name of a file in the folder of {MIRROR_CONFIG_DIR}.");
        return Err(problem("it is not a plain file name", &remedy));
    }
    let Some(dir) = &node.config.mirror.config_dir else {
        let remedy = format!("Set {MIRROR_CONFIG_DIR} on every broker, and put the file into that folder.");
        return Err(problem(&format!("{MIRROR_CONFIG_DIR} is not set"), &remedy));
    };
    let (path, source) = (dir.join(name), source.to_owned());
    let read = reactor::background(move || read(&path, &source)).await;
    read.map_err(|cause| {
        let remedy = format!(
            "Correct the file in the folder of {MIRROR_CONFIG_DIR}, on every broker. `ringlog topic list --command-config FILE` tests it."
        );
        problem(&cause, &remedy)
    })
}

/// Blocks. The error has no value of the file, because users who may not read the file see it.
fn read(path: &Path, source: &str) -> Result<Security, String> {
    let bytes = reactor::disk::read(path).map_err(|error| error.kind().to_string())?;
    let values = config::client_properties(&bytes, &Environment::of_process(reactor::disk::read));
    let values = values.map_err(|error| of_settings(&error))?;
    if !permits(&values, source) {
        return Err(format!(
            "its credentials go only to the addresses in its bootstrap.servers. If they are meant for this source, it needs the line \
             `bootstrap.servers={source}`"
        ));
    }
    Security::of(path, &values).map_err(|error| match error {
        SecurityError::File { source, .. } => source.kind().to_string(),
        SecurityError::Properties { source, .. } => of_settings(&source),
        SecurityError::Config(error) => of_config(&error),
        SecurityError::HostNameCheck(_) => {
            "ssl.endpoint.identification.algorithm must be https or empty".to_owned()
        }
        SecurityError::Tls(ClientTlsError::Load(LoadError::Read { source, .. })) => {
            format!("its keystore or truststore cannot be read: {}", source.kind())
        }
        SecurityError::Tls(ClientTlsError::Load(LoadError::Store { source, .. })) => {
            format!("its keystore or truststore is invalid: {source}")
        }
        SecurityError::Tls(ClientTlsError::Load(LoadError::Offer(_))) => {
            "its TLS protocols or cipher suites are not supported".to_owned()
        }
        SecurityError::Tls(error @ (ClientTlsError::Config(_) | ClientTlsError::NoTrust)) => {
            error.to_string()
        }
    })
}

/// Whether the file names all addresses of the source. A user who may create links chooses these, but may not know the credentials.
fn permits(values: &Overrides, source: &str) -> bool {
    let listed = values.get("bootstrap.servers").map_or("", String::as_str);
    let permitted = listed.split(',').map(str::trim);
    let permitted: Vec<&str> = permitted
        .map(|address| address.split_once("://").map_or(address, |(_, rest)| rest))
        .collect();
    let mut addresses = source
        .split(',')
        .map(str::trim)
        .filter(|address| !address.is_empty());
    addresses.all(|address| permitted.iter().any(|one| one.eq_ignore_ascii_case(address)))
}

fn of_settings(error: &SettingsError) -> String {
    match error {
        SettingsError::Value(error) => of_config(error),
        _ => "it is not a valid properties file".to_owned(),
    }
}

fn of_config(error: &ConfigError) -> String {
    let is_property = |word: &&str| {
        ["ssl.", "sasl.", "security."]
            .iter()
            .any(|prefix| word.starts_with(prefix))
    };
    let property = match error {
        ConfigError::InvalidValue { name, .. } | ConfigError::Unsupported { name, .. } => Some(name.as_str()),
        // Such a text names its property before it quotes anything.
        ConfigError::Conflict(text) => text.split([' ', ':', ',']).find(is_property),
        _ => None,
    };
    match property {
        Some(property) => format!("{} is missing or invalid", property.trim_end_matches('.')),
        None => "a property is invalid".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a user who may create links sends the source's password to a server of their own.
    #[test]
    fn a_file_permits_only_the_addresses_that_it_names() {
        let values = |list: &str| Overrides::from([("bootstrap.servers".to_owned(), list.to_owned())]);
        assert!(!permits(&Overrides::new(), "a:1"));
        assert!(!permits(&values("a:1"), "c:3://a:1"));
        assert!(permits(&values("SASL_SSL://A:1, b:2"), "b:2,a:1"));
        assert!(!permits(&values("a:1,b:2"), "a:1,c:3"));
        assert!(!permits(&values("a:1"), "a:2"));
        assert!(!permits(&values(""), "a:1"));
    }

    /// Breaks in production: `mirror status` shows a password that stands in the wrong line of the file.
    #[test]
    fn errors_name_the_property_without_its_value() {
        let described = |file: &str| {
            let environment = Environment::of_process(|_| Err(ErrorKind::NotFound.into()));
            let values = config::client_properties(file.as_bytes(), &environment).unwrap();
            of_settings(&config::credential_source(&values).unwrap_err())
        };
        assert_eq!(
            described("security.protocol=hunter2"),
            "security.protocol is missing or invalid"
        );
        let broken = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=hunter2";
        assert_eq!(described(broken), "sasl.jaas.config is missing or invalid");
    }

    /// Breaks in production: the status sends the operator to the network when the password is wrong.
    #[test]
    fn the_cause_behind_the_bootstrap_list_decides() {
        let kind = |error: ClientError| {
            let source = Box::new(AskError::from(error));
            let bootstrap = "a:1".to_owned();
            problem_of(&AskError::Bootstrap { bootstrap, source }).kind
        };
        let refused = ClientError::Authentication {
            address: "a:1".to_owned(),
            reason: AuthenticationError::Refused("Invalid username or password".to_owned()),
        };
        assert_eq!(kind(refused), ProblemKind::Authentication);
        assert_eq!(kind(ClientError::Timeout(TIMEOUT)), ProblemKind::Unreachable);
    }
}
