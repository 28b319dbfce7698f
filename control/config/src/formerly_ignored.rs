//! Settings that earlier releases accepted and ignored, and that this one rejects: an operator would rely on them.
//!
//! They prevent a start like any invalid value. But a broker must survive an upgrade with its files unchanged. So a start on
//! a directory of an earlier release removes them first: [`Settings::remove_formerly_ignored`](super::Settings).

use std::path::PathBuf;

use super::error::ConfigError;
use super::layers::Overrides;
use super::oauthbearer;
use super::property::Owner;
use super::scope::{self, ScopedName};
use super::table;
use super::zookeeper;

/// Properties whose rows reject values that earlier releases accepted.
const STRICTER_ROWS: [&str; 8] = [
    "controller.quorum.auto.join.enable",
    "principal.builder.class",
    "security.providers",
    "share.coordinator.state.topic.compression.codec",
    "share.coordinator.state.topic.min.isr",
    "share.coordinator.state.topic.num.partitions",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.segment.bytes",
];

/// The names that Java's runtimes have for choosing and checking certificates by the usual rules.
const X509_ALGORITHMS: [&str; 8] = [
    "SunX509",
    "NewSunX509",
    "PKIX",
    "SunPKIX",
    "X509",
    "X.509",
    "IbmX509",
    "IbmPKIX",
];

/// With any of these, a file does not leave it to `zookeeper.connect` which cluster its broker belongs to.
const NAME_THE_CLUSTER: [&str; 4] = [
    "ringlog.store",
    "process.roles",
    "controller.quorum.voters",
    "controller.quorum.bootstrap.servers",
];

/// The error of a setting that only earlier releases accept. `file` has all settings of the start.
pub(super) fn error(name: &str, value: &str, file: &Overrides) -> Option<ConfigError> {
    let row = scope::find(Owner::Broker, name).filter(|row| STRICTER_ROWS.contains(&row.name));
    row.and_then(|row| row.parse_as(name, value).err())
        .or_else(|| foreign_code(name, value))
        .or_else(|| Some(unsupported(name, value, other_store(name, value.trim(), file)?)))
}

/// The error of a setting that works now, and that an earlier release has ignored. The cluster's ZooKeeper may not support it.
pub(super) fn of_zookeeper(name: &str, value: &str, file: &Overrides) -> Option<ConfigError> {
    let is_ignored = match name {
        "zookeeper.ssl.client.enable" => true,
        "zookeeper.set.acl" => !file.contains_key("ringlog.zookeeper.user"),
        _ => false,
    };
    let has_zookeeper = file
        .get("ringlog.store")
        .is_some_and(|url| url.trim().starts_with("zookeeper:"));
    let why = "a release before 0.3.0 has made this directory. See docs/operate/upgrade-and-rollback.md";
    (is_ignored && has_zookeeper && value.trim().eq_ignore_ascii_case("true"))
        .then(|| unsupported(name, value, why))
}

/// Rejects Java code that would decide who gets in. Without it, other people would.
pub(super) fn foreign_code(name: &str, value: &str) -> Option<ConfigError> {
    let row = scope::find(Owner::Broker, name)?;
    let mechanism = ScopedName::parse(name).and_then(|scoped| scoped.mechanism);
    let is_x509 = |known: &&str| known.eq_ignore_ascii_case(value.trim());
    let why = match (row.name, mechanism) {
        ("ssl.keymanager.algorithm" | "ssl.trustmanager.algorithm", _)
            if !value.trim().is_empty() && !X509_ALGORITHMS.iter().any(is_x509) =>
        {
            "it runs in Java only. Put the certificates into ssl.keystore.location and ssl.truststore.location"
        }
        // Kafka ignores the class without the prefix of a mechanism. OAUTHBEARER has rejected it in every release.
        (_, Some(mechanism))
            if mechanism != "oauthbearer" && oauthbearer::is_foreign_handler(row.name, value) =>
        {
            "it runs in Java only. docs/operate/authentication.md has the built-in ways to authenticate clients"
        }
        _ => return None,
    };
    Some(unsupported(name, value, why))
}

/// Why the metadata would not be where the setting says, or not be protected as it says.
fn other_store(name: &str, value: &str, file: &Overrides) -> Option<&'static str> {
    let set = |name: &str| {
        file.get(name)
            .map(|text| text.trim())
            .filter(|text| !text.is_empty())
    };
    let protects_zookeeper = || {
        value.eq_ignore_ascii_case("true")
            && set("ringlog.store").is_some_and(|url| url.starts_with("zookeeper:"))
    };
    match name {
        _ if value.is_empty() => None,
        "metadata.log.dir" if first_log_dir(file).as_path() != std::path::Path::new(value) => Some(
            "the metadata log is in the first of log.dirs. Name this directory first in log.dirs, or remove the property",
        ),
        "zookeeper.connect" if NAME_THE_CLUSTER.iter().all(|name| set(name).is_none()) => Some(
            "this broker would be a cluster of its own. Set ringlog.store to zookeeper://HOST:PORT,... for a new cluster, \
             or to embedded for a single broker",
        ),
        "zookeeper.set.acl" if protects_zookeeper() && !zookeeper::has_identity(&|name| set(name)) => Some(
            "the broker has no identity in ZooKeeper. Give it the section Client in ringlog.jaas.file, a certificate in \
             zookeeper.ssl.keystore.location, or ringlog.zookeeper.user",
        ),
        _ => None,
    }
}

/// The directory with the metadata log, from settings that may be invalid.
pub(super) fn first_log_dir(file: &Overrides) -> PathBuf {
    let set = file.get("log.dirs").or(file.get("log.dir")).map(String::as_str);
    let list = set.or(table::known(Owner::Broker, "log.dir").default);
    let first = list.unwrap_or_default().split(',').next();
    first.unwrap_or_default().trim().into()
}

fn unsupported(name: &str, value: &str, why: &'static str) -> ConfigError {
    ConfigError::Unsupported {
        name: name.to_owned(),
        value: value.trim().to_owned(),
        why,
    }
}

#[cfg(test)]
mod tests {
    use super::super::{BrokerConfig, Change, ConfigView, Resource, Settings};
    use super::*;

    const ZOOKEEPER: &str = "ringlog.store=zookeeper://a:2181";

    fn settings(file: &str) -> Settings {
        let mut settings = Settings::default();
        settings.add_file(file.as_bytes()).unwrap();
        settings
    }

    /// Breaks in production: after an upgrade, a broker speaks TLS to a plaintext port, and never reaches its store.
    #[test]
    fn an_old_directory_keeps_its_plaintext_zookeeper() {
        let mut old = settings(&format!("zookeeper.ssl.client.enable=true\n{ZOOKEEPER}"));
        let has_tls = |settings: &Settings| {
            let (config, _) = BrokerConfig::from_settings(settings.clone()).unwrap();
            config.store_access.zookeeper.tls.is_some()
        };
        assert!(has_tls(&old));
        assert_eq!(old.remove_formerly_ignored().len(), 1);
        assert!(!has_tls(&old));
    }

    /// Breaks in production: a new cluster is less protected than its files say, or a broker stays down after an upgrade.
    #[test]
    fn they_stop_a_start_unless_they_are_removed() {
        let acl = format!("zookeeper.set.acl=TRUE\n{ZOOKEEPER}");
        for (file, replacement) in [
            ("controller.quorum.auto.join.enable=true", "add-voter"),
            ("principal.builder.class=a.B", "ssl.principal.mapping.rules"),
            ("listener.name.a.principal.builder.class=a.B", "mapping.rules"),
            ("security.providers=a.B", "ssl.cipher.suites"),
            ("share.coordinator.state.topic.min.isr=0", "at least 1"),
            ("share.coordinator.state.topic.compression.codec=lz4", "INT"),
            ("ssl.keymanager.algorithm=Spiffe", "ssl.keystore.location"),
            (
                "listener.name.a.ssl.trustmanager.algorithm=Spiffe",
                "ssl.truststore.location",
            ),
            (
                "listener.name.a.plain.sasl.server.callback.handler.class=a.B",
                "docs/operate/authentication.md",
            ),
            ("metadata.log.dir=/b\nlog.dirs=/a,/b", "first in log.dirs"),
            ("zookeeper.connect=a:2181", "ringlog.store"),
            (acl.as_str(), "ringlog.zookeeper.user"),
        ] {
            let refused = BrokerConfig::from_settings(settings(file))
                .map(drop)
                .expect_err(file);
            let (said, name) = (refused.to_string(), file.split('=').next().unwrap());
            assert!(said.starts_with("line 1: ") && said.contains(name), "{said}");
            assert!(said.contains(replacement), "{said}");
            let mut upgraded = settings(file);
            assert_eq!(upgraded.remove_formerly_ignored(), refused.problems);
            assert!(BrokerConfig::from_settings(upgraded).is_ok(), "{file}");
        }
    }

    #[test]
    fn values_that_ask_for_nothing_else_are_accepted() {
        for file in [
            "controller.quorum.auto.join.enable=false\nsecurity.providers=",
            "ssl.keymanager.algorithm=pkix\nssl.trustmanager.algorithm=SunX509",
            "metadata.log.dir=/a/\nlog.dirs=/a, /b",
            "metadata.log.dir=data",
            "zookeeper.connect=a:2181\nringlog.store=embedded\nzookeeper.ssl.client.enable=true",
            "zookeeper.connect=a:2181\nprocess.roles=broker,controller",
            &format!(
                "{ZOOKEEPER}\nzookeeper.set.acl=true\nringlog.zookeeper.user=a\nringlog.zookeeper.password=b"
            ),
        ] {
            assert_eq!(settings(file).remove_formerly_ignored(), [], "{file}");
            assert!(BrokerConfig::from_settings(settings(file)).is_ok(), "{file}");
        }
    }

    /// Breaks in production: an old directory runs without the authorizer or the policy that its operator has just added.
    #[test]
    fn what_every_release_rejected_stays() {
        for file in [
            "authorizer.class.name=a.B",
            "create.topic.policy.class.name=a.B",
            "config.providers=vault",
            "listener.name.a.oauthbearer.sasl.server.callback.handler.class=a.B",
            "num.partitions=0",
        ] {
            assert_eq!(settings(file).remove_formerly_ignored(), [], "{file}");
        }
    }

    #[test]
    fn a_running_broker_rejects_foreign_code() {
        let (broker, _) = BrokerConfig::from_settings(Settings::default()).unwrap();
        let none = Overrides::new();
        for name in [
            "listener.name.a.ssl.trustmanager.algorithm",
            "listener.name.a.plain.sasl.server.callback.handler.class",
        ] {
            let change = [(name, Change::Set(Some("a.B")))];
            let refused = ConfigView::new(&broker, &none, &none).alter(Resource::Broker, &none, &change);
            assert!(matches!(refused, Err(ConfigError::Unsupported { .. })), "{name}");
        }
    }
}
