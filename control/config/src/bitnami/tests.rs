use std::io::ErrorKind::NotFound;
use std::path::Path;

use crate::tls::{ClientAuth, KeyStore, Secret, TrustStore};
use crate::{BrokerConfig, DirectoryUse, Environment, Settings, StoreUrl, mounted_properties};

const NO_FILES: Environment = Environment {
    read: |_| Err(NotFound.into()),
    variable: |_| None,
};

const FILES: Environment = Environment {
    read: |path| match path.to_str().unwrap_or_default() {
        "/proc/self/mountinfo" => Ok("1 0 0:1 / / rw\n2 1 8:1 /volume /bitnami rw\n".into()),
        "/run/passwords" => Ok("horse\n".into()),
        path if path.starts_with("/opt/bitnami/kafka/config/certs/") => Ok(path.into()),
        _ => Err(NotFound.into()),
    },
    ..NO_FILES
};

const SASL: &str = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092";

/// `variables` are separated by spaces. Returns the warnings, too.
fn start(variables: &str, environment: &Environment) -> Result<(BrokerConfig, String), String> {
    let pairs = variables
        .split_whitespace()
        .filter_map(|pair| pair.split_once('='));
    let started = || {
        let mut settings = Settings::default();
        settings.add_variables(
            pairs.map(|(name, value)| (name.into(), value.into())),
            environment,
        )?;
        settings.resolve(environment)?;
        settings.add_image_defaults();
        let mut said = settings.add_bitnami_security(environment)?;
        let (config, warnings) = BrokerConfig::for_directory(settings, &|_| DirectoryUse::New)?;
        said.extend(warnings.iter().map(ToString::to_string));
        Ok((config, said.join("\n")))
    };
    started().map_err(|error: crate::StartError| error.to_string())
}

fn plain_users(config: &BrokerConfig, listener: &str) -> String {
    let users = &config.listeners.security[listener]
        .sasl
        .as_ref()
        .unwrap()
        .plain_users;
    let pairs = users.iter().map(|(name, password)| format!("{name}={password}"));
    pairs.collect::<Vec<_>>().join(" ")
}

/// Breaks in production: a compose file of Bitnami's image gives a broker with other settings, or loses its data with the
/// container.
#[test]
fn variables_become_properties() {
    let variables = "KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker KAFKA_KRAFT_CLUSTER_ID=abc
        KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
        KAFKA_INITIAL_CONTROLLERS=0@kafka:9093:AAAAAAAAAAAAAAAAAAAAAA KAFKA_ENABLE_KRAFT=yes ALLOW_PLAINTEXT_LISTENER=yes";
    let (config, said) = start(variables, &FILES).unwrap();
    assert_eq!(
        (config.node_id, config.first_cluster_id.as_deref()),
        (0, Some("abc"))
    );
    assert_eq!(config.store, StoreUrl::parse("quorum://0@kafka:9093").unwrap());
    assert_eq!(config.log_dirs, [Path::new("/bitnami/kafka/data")]);
    assert!(!said.contains("KAFKA_"), "{said}");
    let with_data = Environment {
        read: |path| match path.to_str() {
            Some("/var/lib/kafka/data/meta.properties") => Ok(Vec::new()),
            _ => (FILES.read)(path),
        },
        ..NO_FILES
    };
    for environment in [NO_FILES, with_data] {
        let (config, _) = start(variables, &environment).unwrap();
        assert_eq!(config.log_dirs, [Path::new("/var/lib/kafka/data")]);
    }
}

/// Breaks in production: applications cannot authenticate, or the brokers' user can on the listener for clients.
#[test]
fn users_get_plain_and_scram() {
    let variables = r#"KAFKA_CFG_LISTENERS=CLIENT://:1,INTERNAL://:2 KAFKA_CFG_INTER_BROKER_LISTENER_NAME=INTERNAL
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT
        KAFKA_CLIENT_USERS=a@b,shop KAFKA_CLIENT_PASSWORDS=1"\n;horse KAFKA_CONTROLLER_PASSWORD=sesame
        KAFKA_INTER_BROKER_USER=inter KAFKA_INTER_BROKER_PASSWORD=staple"#;
    let (config, said) = start(variables, &NO_FILES).unwrap();
    assert_eq!(plain_users(&config, "CLIENT"), r#"a@b=1"\n shop=horse"#);
    assert_eq!(
        plain_users(&config, "INTERNAL"),
        r#"a@b=1"\n inter=staple shop=horse"#
    );
    assert_eq!(format!("{:?}", config.users_of_variables()), "[a@b, inter, shop]");
    assert!(
        said.contains("KAFKA_CONTROLLER_PASSWORD: has no effect") && !said.contains("sesame"),
        "{said}"
    );

    let only_plain = "KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN KAFKA_CLIENT_PASSWORDS_FILE=/run/passwords";
    let (config, _) = start(&format!("{SASL} {only_plain}"), &FILES).unwrap();
    assert_eq!(plain_users(&config, "SASL_PLAINTEXT"), "user=horse");
    assert!(config.users_of_variables().is_empty());
}

/// Breaks in production: a file that asks for authentication gives a broker without it, or with a public password.
#[test]
fn variables_that_cannot_be_honoured_prevent_the_start() {
    for (variables, error) in [
        (
            "KAFKA_CLIENT_USERS=shop KAFKA_CLIENT_PASSWORDS=horse",
            "KAFKA_CLIENT_PASSWORDS: no listener has SASL",
        ),
        (
            "KAFKA_TLS_CLIENT_AUTH=required",
            "KAFKA_TLS_CLIENT_AUTH: no listener has TLS",
        ),
        (
            "ALLOW_PLAINTEXT_LISTENER=no",
            "ALLOW_PLAINTEXT_LISTENER: no listener has SASL or TLS",
        ),
        (SASL, "KAFKA_CLIENT_USERS: listener SASL_PLAINTEXT has no users"),
        (
            "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=horse",
            "KAFKA_CLIENT_PASSWORDS: expected one password for each user",
        ),
        (
            "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1 KAFKA_LISTENERS=PLAINTEXT://:1",
            "KAFKA_CFG_LISTENERS: listeners has another value in KAFKA_LISTENERS",
        ),
        (
            "KAFKA_CLIENT_USERS_FILE=/none",
            "KAFKA_CLIENT_USERS_FILE: cannot read /none",
        ),
        (
            "KAFKA_NODE_ID_COMMAND=hostname",
            "KAFKA_NODE_ID_COMMAND: commands are not run",
        ),
        ("KAFKA_CFG_LISTENERS=SSL://:1", "needs a private key"),
    ] {
        let found = start(variables, &NO_FILES).map(drop).expect_err(variables);
        assert!(found.contains(error) && !found.contains("horse"), "{found}");
    }
}

/// Breaks in production: a listener that demanded certificates accepts everybody.
#[test]
fn tls_listeners_get_the_mounted_stores_and_demand_certificates() {
    let tls = |more: &str| {
        let (config, _) = start(&format!("KAFKA_CFG_LISTENERS=SSL://:1 {more}"), &FILES).unwrap();
        config.listeners.security["SSL"].tls.clone().unwrap()
    };
    let file = |name: &str| format!("/opt/bitnami/kafka/config/certs/kafka.{name}");
    let java = tls("KAFKA_CERTIFICATE_PASSWORD=horse");
    let (path, password) = (file("keystore.jks").into(), Secret::new("horse".to_owned()));
    assert_eq!(java.stores.keystore, Some(KeyStore::Java { path, password }));
    assert_eq!(java.client_auth, ClientAuth::Required);
    let pem = tls("KAFKA_TLS_TYPE=PEM KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_SSL_CLIENT_AUTH=requested");
    let [key, chain] = ["keystore.key", "keystore.pem"].map(|name| Secret::new(file(name)));
    assert_eq!(pem.stores.keystore, Some(KeyStore::Pem { key, chain }));
    assert_eq!(
        pem.stores.truststore,
        Some(TrustStore::PemFile(file("truststore.pem").into()))
    );
    assert_eq!(pem.client_auth, ClientAuth::Requested);
}

/// Breaks in production: the mounted file asks for authentication, and the broker starts without reading it.
#[test]
fn a_mounted_file_is_found_even_if_it_cannot_be_read() {
    const FILE: &str = "/bitnami/kafka/config/server.properties";
    let forbidden = Environment {
        read: |path| match path.to_str() {
            Some(FILE) => Err(std::io::ErrorKind::PermissionDenied.into()),
            _ => Err(NotFound.into()),
        },
        ..NO_FILES
    };
    assert_eq!(mounted_properties(&forbidden), Some(FILE.into()));
    assert_eq!(mounted_properties(&NO_FILES), None);
}
