//! The properties that decide who gets in. One that has no effect stops the start, because the broker would admit more than its
//! operator expects. Properties whose absence only admits fewer clients, such as `sasl.jaas.config`, are not among them.
//! So does a name that [`super::misspelling`] recognises.

use std::collections::BTreeMap;

use super::authorization::STANDARD_AUTHORIZER;
use super::broker::{BrokerConfig, reader};
use super::error::ConfigError;
use super::misspelling::{misspelled_data_property, resembled};
use super::oauthbearer;
use super::property::Owner;
use super::scope::{self, ScopedName};
use super::security::{self, SecurityProtocol};
use super::settings::Problem;
use super::tls::ClientAuth;

/// The condition under which a property has an effect.
#[derive(Clone, Copy)]
enum Needs {
    /// Only its name and its prefix must be right.
    Nothing,
    Authorizer,
    Tls,
    Sasl,
    Java,
}

const AUTHORIZER: &str = "authorizer.class.name";
const CLIENT_AUTH: &str = "ssl.client.auth";
const HANDLER: &str = "sasl.server.callback.handler.class";
const OPEN_WITHOUT_ACL: &str = "allow.everyone.if.no.acl.found";

/// The check precedes the dynamic configs. Removing the property would weaken a listener that they add.
const IF_ADDED: &str = "If a dynamic config has added its listener, keep the property, and add that listener to listeners in the file. Otherwise";

const PROPERTIES: &[(&str, Needs)] = &[
    (AUTHORIZER, Needs::Nothing),
    ("super.users", Needs::Authorizer),
    (OPEN_WITHOUT_ACL, Needs::Authorizer),
    (CLIENT_AUTH, Needs::Tls),
    ("ssl.principal.mapping.rules", Needs::Nothing),
    ("principal.builder.class", Needs::Nothing),
    ("sasl.enabled.mechanisms", Needs::Sasl),
    (HANDLER, Needs::Java),
    ("sasl.kerberos.principal.to.local.rules", Needs::Nothing),
    ("sasl.oauthbearer.expected.audience", Needs::Nothing),
    ("sasl.oauthbearer.expected.issuer", Needs::Nothing),
    ("listener.security.protocol.map", Needs::Nothing),
    ("security.inter.broker.protocol", Needs::Nothing),
    ("inter.broker.listener.name", Needs::Nothing),
    ("ringlog.cluster.secret", Needs::Nothing),
    ("ringlog.control.tls", Needs::Nothing),
    ("ringlog.admin.user", Needs::Nothing),
    ("ringlog.admin.password", Needs::Nothing),
    ("ringlog.admin.security.protocol", Needs::Nothing),
    ("ringlog.schema.registry.security.protocol", Needs::Nothing),
    ("zookeeper.set.acl", Needs::Nothing),
];

pub(super) fn names() -> impl Iterator<Item = &'static str> + Clone {
    PROPERTIES.iter().map(|(name, _)| *name)
}

impl BrokerConfig {
    /// The settings that restrict access or keep records, and have no effect.
    pub(super) fn ineffective_restrictions(&self) -> Vec<Problem> {
        let settings = self.settings.values().iter();
        let problems = settings.filter_map(|(name, value)| {
            let (harm, why) = match misspelled_data_property(name).filter(|_| !value.trim().is_empty()) {
                Some(known) => (
                    "keep its data for another time or in another place",
                    format!("Its name is unknown: write {}", known.join(" or ")),
                ),
                None => ("admit more", self.why_ineffective(name, value)?),
            };
            Some(Problem {
                origin: Some(self.origin(name)),
                error: ConfigError::Conflict(format!(
                    "{name} has no effect, so the broker would {harm} than expected. {why}, or remove the property."
                )),
            })
        });
        problems.collect()
    }

    /// The remedy, if the setting restricts access and has no effect.
    fn why_ineffective(&self, name: &str, value: &str) -> Option<String> {
        let Some(row) = scope::find(Owner::Broker, name) else {
            let by_value = (value.trim() == STANDARD_AUTHORIZER).then_some(AUTHORIZER);
            let known = by_value.or_else(|| resembled(name, names()))?;
            return restricts(known, value).then(|| format!("Its name is unknown: write {known}"));
        };
        let (_, needs) = *PROPERTIES.iter().find(|(known, _)| *known == row.name)?;
        // A dedicated controller serves no clients, and may share its file with the brokers.
        if !restricts(row.name, value) || self.is_dedicated_controller() {
            return None;
        }
        match (needs, ScopedName::parse(name)) {
            (Needs::Java, _) => Some("Java classes cannot run here: name one of Kafka's own".to_owned()),
            (_, Some(scoped)) => self.why_ineffective_for_listener(&scoped, needs),
            (Needs::Nothing, None) => None,
            (Needs::Authorizer, None) => {
                (!self.protection().is_authorized).then(|| format!("Set {AUTHORIZER}={STANDARD_AUTHORIZER}"))
            }
            (Needs::Sasl, None) => {
                let has_sasl = self.protocols().into_values().any(SecurityProtocol::has_sasl);
                (!has_sasl).then(|| format!("{IF_ADDED} give one of listeners the protocol SASL_SSL"))
            }
            (Needs::Tls, None) => (!self.follows_client_auth()).then(|| {
                format!(
                    "{IF_ADDED} give one of listeners the protocol SSL, give the property the prefix listener.name.<listener>. of one \
                     with SASL_SSL"
                )
            }),
        }
    }

    fn why_ineffective_for_listener(&self, scoped: &ScopedName<'_>, needs: Needs) -> Option<String> {
        if !scoped.is_allowed() {
            return Some(format!("It cannot have this prefix: write {}", scoped.row.name));
        }
        let mut protocols = self.protocols().into_iter();
        let found = protocols.find(|(name, _)| name.to_ascii_lowercase() == scoped.listener);
        let is_for_clients = found
            .as_ref()
            .is_some_and(|(name, _)| self.listeners.security.contains_key(name));
        // The admin port, the registry and the control listener get their TLS from other properties than the map.
        if !is_for_clients && self.settings.scope_problem(scoped).is_none() {
            return None;
        }
        match (found, needs) {
            (None, _) => Some(format!(
                "{IF_ADDED} name a listener with TLS or SASL in its prefix, in lower case"
            )),
            (Some((name, protocol)), Needs::Tls) if !protocol.has_tls() => {
                Some(format!("Give the listener {name} TLS"))
            }
            (Some((name, protocol)), Needs::Sasl) if !protocol.has_sasl() => {
                Some(format!("Give the listener {name} SASL"))
            }
            (Some(_), _) => None,
        }
    }

    /// The listeners that are open, and those that the map prepares for other nodes or for a later change. Kafka's own map names all four
    /// protocols, so such an entry prepares nothing.
    fn protocols(&self) -> BTreeMap<String, SecurityProtocol> {
        let mut all = security::protocols(&reader(&self.settings)).unwrap_or_default();
        all.retain(|name, _| {
            SecurityProtocol::parse(name).is_none() || self.listeners.security.contains_key(name)
        });
        all
    }

    /// Whether a port takes `ssl.client.auth`, or replaces it by a value of its own.
    fn follows_client_auth(&self) -> bool {
        let broker = reader(&self.settings);
        let of_listener = self.protocols().into_iter().any(|(name, protocol)| {
            protocol == SecurityProtocol::Ssl
                || (protocol.has_tls() && broker.of_listener(&name).own_value(CLIENT_AUTH).is_some())
        });
        let control = self.control_tls.as_ref().map(|control| &control.tls);
        let mut others = self.http_tls().chain(control);
        of_listener || others.any(|tls| tls.client_auth == ClientAuth::Required)
    }
}

/// Whether this value of a property keeps somebody out.
fn restricts(name: &str, value: &str) -> bool {
    let harmless: &[&str] = match name {
        HANDLER => return oauthbearer::is_foreign_handler(name, value),
        OPEN_WITHOUT_ACL => &["", "true"],
        CLIENT_AUTH => &["", "false", "none", "requested"],
        _ => &["", "false", "none", "default", "plaintext"],
    };
    !harmless
        .iter()
        .any(|known| known.eq_ignore_ascii_case(value.trim()))
}

#[cfg(test)]
mod tests {
    use super::super::Settings;
    use super::*;

    const KEYS: &str =
        "ssl.keystore.type=PEM\nssl.keystore.location=k\nssl.truststore.type=PEM\nssl.truststore.location=t";
    const SASL: &str = "listeners=SASL_SSL://:1\nsasl.enabled.mechanisms=SCRAM-SHA-512";

    fn refusal(file: &str) -> String {
        let mut settings = Settings::default();
        settings.add_file(format!("{file}\n{KEYS}").as_bytes()).unwrap();
        let (config, _) = BrokerConfig::from_settings(settings).unwrap();
        let refused = config.check_protection().err();
        refused.map(|error| error.to_string()).unwrap_or_default()
    }

    /// Breaks in production: the operator believes that a line keeps strangers out, and the broker admits them.
    #[test]
    fn a_restriction_without_effect_stops_the_start() {
        for (line, more, remedy) in [
            ("authoriser.clas.name=a.B", "", "write authorizer.class.name"),
            ("authorizer.class=a.B", "", "write authorizer.class.name"),
            ("AUTHORIZER_CLASS_NAME=a.B", "", "write authorizer.class.name"),
            (
                &format!("acl.plugin={STANDARD_AUTHORIZER}"),
                "",
                "write authorizer.class.name",
            ),
            (
                "listener.name.a.authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "",
                "this prefix",
            ),
            ("super.users=User:admin", SASL, "Set authorizer.class.name="),
            (
                "allow.everyone.if.no.acl.found=false",
                "",
                "Set authorizer.class.name=",
            ),
            (
                "ssl.cleint.auth=required",
                "listeners=SSL://:1",
                "write ssl.client.auth",
            ),
            (
                "listeners.name.ssl.ssl.client.auth=required",
                "listeners=SSL://:1",
                "write ssl.client.auth",
            ),
            (
                "listener.name.SSL.ssl.client.auth=required",
                "listeners=SSL://:1",
                "lower case",
            ),
            (
                "listener.name.ssl.ssl.client.auth=required",
                SASL,
                "name a listener",
            ),
            (
                "listener.name.admin.ssl.client.auth=required",
                "",
                "name a listener",
            ),
            (
                "listener.name.plaintext.ssl.client.auth=required",
                "",
                "PLAINTEXT TLS",
            ),
            ("ssl.client.auth=required", "", "the protocol SSL"),
            ("ssl.client.auth=required", SASL, "the prefix"),
            ("sasl.enabled.mechanisms=SCRAM-SHA-512", "", "SASL_SSL"),
            ("sasl.enabled.mechanisms=PLAIN", "", "a dynamic config"),
            ("ssl.client.auth=required", "", "a dynamic config"),
            ("sasl.server.callback.handler.class=a.B", SASL, "Java"),
            ("ringlog.cluster.secrt=sesame", "", "write ringlog.cluster.secret"),
        ] {
            let said = refusal(&format!("{line}\n{more}"));
            assert!(
                said.starts_with("line 1: ") && said.contains(remedy),
                "{line}: {said}"
            );
            assert!(!said.contains("sesame"), "{said}");
        }
    }

    /// Breaks in production: records expire after the default week, or go to the working directory.
    #[test]
    fn a_misspelled_retention_or_directory_stops_the_start() {
        for (line, known) in [
            ("log.retention.days=90", "log.retention.hours"),
            ("log.retension.hours=2160", "log.retention.hours"),
            ("retention.ms=-1", "log.retention.ms"),
            ("cleanup.policy=compact", "log.cleanup.policy"),
            ("offset.retention.minutes=99999", "offsets.retention.minutes"),
            ("logs.dir=/a", "log.dirs"),
            ("log.directory=/a", "log.dirs"),
            ("LOG_DIRS=/a", "log.dirs"),
            ("journal.dir=/a", "ringlog.journal.dir"),
        ] {
            let said = refusal(line);
            assert!(
                said.starts_with("line 1: ") && said.contains(known),
                "{line}: {said}"
            );
        }
    }

    /// Breaks in production: the file of a Kafka broker, which protects all that it names, does not start.
    #[test]
    fn harmless_settings_start() {
        let prepared =
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LATER:SASL_SSL,CONTROLLER:SASL_PLAINTEXT";
        for file in [
            include_str!("testdata/server.properties"),
            "allow.everyone.if.no.acl.found=true\nsuper.users=\nssl.client.auth=requested\nauthorizer.class.name=",
            "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=a.B required;\ninter.broker.protocol.version=3.9",
            "confluent.metrics.reporter.ssl.client.auth=required\nlistener.name.sasl.ssl.plain.sasl.jaas.config=a.B required;",
            &format!(
                "{prepared}\nsasl.enabled.mechanisms=PLAIN\nlistener.name.controller.sasl.enabled.mechanisms=PLAIN"
            ),
            &format!("{SASL}\nssl.client.auth=required\nlistener.name.sasl_ssl.ssl.client.auth=none"),
            // The Helm chart with `ssl.client.auth` in `config`: the control listener takes it.
            &format!(
                "{SASL}\nssl.client.auth=required\nringlog.store=quorum://1@a:2\nringlog.control.tls=required\n\
                 ringlog.cluster.secret=known to three brokers"
            ),
            "ringlog.admin.security.protocol=SSL\nlistener.name.admin.ssl.client.auth=required",
            "log.cleanup.policy.empty.validation=none\nconfluent.tier.local.hotset.ms=1\nrsm.config.storage.root=/a\nlog4j.dir=/a\n\
             kafka.logs.dir=/a\nlog.cleanup.interval.mins=1\nlog.retention.check.interval.mins=1\nlog.dir=/a",
            "process.roles=controller\nsuper.users=User:admin\nlistener.name.out.ssl.client.auth=required",
        ] {
            assert_eq!(refusal(file), "", "{file}");
        }
    }
}
