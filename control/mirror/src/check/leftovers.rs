//! The state of the source that no API can carry, and what the operator does instead.

use config::{ConfigView, Detail, Owner};

use crate::topics::SourceConfig;
use crate::{Omission, listed, setting_differences};

/// `None`: the source has not told, because the link's principal may not ask or the source lacks the API.
#[derive(Debug, Default)]
pub struct UncopiedState {
    pub cluster_id: String,
    /// The users that this cluster lacks.
    pub scram_users: Option<Vec<String>>,
    pub has_tokens: Option<bool>,
    /// The transactional ids, each with whether its transaction is open.
    pub transactional_ids: Option<Vec<(String, bool)>>,
    /// The configs of one broker.
    pub broker_configs: Option<Vec<SourceConfig>>,
    /// The source has an authorizer, as far as known.
    pub may_have_acls: bool,
}

/// Broker configs that decide who a principal is, and what it may do without an ACL.
const AUTHORIZATION: [&str; 5] = [
    "allow.everyone.if.no.acl.found",
    "principal.builder.class",
    "sasl.kerberos.principal.to.local.rules",
    "ssl.principal.mapping.rules",
    "super.users",
];
const NOT_SHOWN: &str = "if the source has any: it does not show them to the link";

impl UncopiedState {
    /// Whether the source's brokers have a key for delegation tokens. Without one, there are no tokens.
    pub fn allows_tokens(&self) -> Option<bool> {
        let is_key = |name: &str| {
            matches!(
                name,
                "delegation.token.secret.key" | "delegation.token.master.key"
            )
        };
        let configs = self.broker_configs.as_ref()?;
        Some(configs.iter().any(|config| config.is_set && is_key(&config.name)))
    }

    /// `view` is this broker's configuration.
    pub fn omissions(&self, view: ConfigView<'_>) -> Vec<Omission> {
        let mut omissions = vec![Omission::of_link(
            format!("the cluster id {} and the broker ids", self.cluster_id),
            "This cluster has its own. Update the tools that store them.",
        )];
        let mut add = |what: &str, names: Option<Vec<&str>>, reason: &str| match names {
            None => omissions.push(Omission::of_link(format!("{what}, {NOT_SHOWN}"), reason)),
            Some(names) if names.is_empty() => {}
            Some(names) => omissions.push(Omission::of_link(format!("{what}: {}", listed(names)), reason)),
        };
        add(
            "the passwords of SCRAM users",
            self.scram_users
                .as_ref()
                .map(|users| users.iter().map(String::as_str).collect()),
            "No API exports them. `ringlog user import PATH` reads their keys from the source's metadata directory or a ZooKeeper export.",
        );
        let ids = self.transactional_ids.as_deref();
        add(
            "transactional ids",
            ids.map(|ids| ids.iter().map(|(id, _)| id.as_str()).collect()),
            "Their state stays with the source's coordinators. Stop each transactional producer cleanly before it moves, and Flink with \
             a savepoint.",
        );
        let open = ids.unwrap_or_default().iter().filter(|(_, is_open)| *is_open);
        add(
            "open transactions",
            Some(open.map(|(id, _)| id.as_str()).collect()),
            "They must end on the source. A promotion waits for them, and a failover aborts them.",
        );
        add(
            "keys, passwords and JAAS settings of the brokers",
            self.broker_configs.as_deref().map(secrets),
            "No API exports them. Configure TLS and authentication on the brokers here.",
        );
        let tokens = match self.has_tokens {
            Some(true) => Some("delegation tokens".to_owned()),
            Some(false) => None,
            None => Some(format!("delegation tokens, {NOT_SHOWN}")),
        };
        let reason = "No API imports them. Their owners create new ones here with `ringlog token create`.";
        omissions.extend(tokens.map(|what| Omission::of_link(what, reason)));
        match &self.broker_configs {
            Some(source) => omissions.extend(setting_differences(source, view).into_iter().map(
                |(name, difference)| {
                    Omission::of_link(
                        format!("the broker setting {name}"),
                        format!("{difference} Set it here if clients rely on it."),
                    )
                },
            )),
            None => omissions.push(Omission::of_link(
                format!("broker settings that clients rely on, {NOT_SHOWN}"),
                "To compare them, allow the link's principal DESCRIBE_CONFIGS on the source's cluster.",
            )),
        }
        if self.may_have_acls {
            omissions.extend(self.authorization(view));
        }
        omissions
    }

    /// The broker settings that may give the copied ACLs another meaning.
    fn authorization(&self, view: ConfigView<'_>) -> Vec<Omission> {
        let Some(source) = &self.broker_configs else {
            let what = format!("the broker settings {}", AUTHORIZATION.join(", "));
            let reason = "They change what ACLs mean, and the source does not show them to the link. Compare them with those here.";
            return vec![Omission::of_link(what, reason)];
        };
        let detail = Detail {
            names: Some(AUTHORIZATION.as_slice()),
            ..Detail::default()
        };
        let differences = view.describe_broker(detail).into_iter().filter_map(|here| {
            let default = config::find(Owner::Broker, &here.name)?.default;
            let difference = match source
                .iter()
                .find(|config| config.name == here.name && config.is_set)
            {
                // Kafka hides the values of its authorizer's settings.
                Some(SourceConfig { value: None, .. }) => "The source sets it and hides its value",
                Some(config) if config.value == here.value => return None,
                None if here.value.as_deref() == default => return None,
                Some(_) | None => "The source has another value than this cluster",
            };
            Some(Omission::of_link(
                format!("the broker setting {}", here.name),
                format!(
                    "{difference}. It changes what ACLs mean, so compare both values before clients move."
                ),
            ))
        });
        differences.collect()
    }
}

/// Kafka marks every setting that it does not know as sensitive, so the names decide.
fn secrets(configs: &[SourceConfig]) -> Vec<&str> {
    let is_secret = |name: &&str| config::find(Owner::Broker, name).is_some_and(|row| row.is_sensitive());
    let set = configs.iter().filter(|config| config.is_set);
    set.map(|config| config.name.as_str()).filter(is_secret).collect()
}

#[cfg(test)]
mod tests {
    use config::{BrokerConfig, Overrides, Settings};

    use super::*;

    /// The subjects of the omissions, after the one about the cluster id.
    fn subjects(leftovers: &UncopiedState) -> Vec<String> {
        let (broker, none) = (
            BrokerConfig::from_settings(Settings::default()).unwrap().0,
            Overrides::new(),
        );
        let omissions = leftovers.omissions(ConfigView::new(&broker, &none, &none));
        omissions
            .into_iter()
            .skip(1)
            .map(|omission| omission.what)
            .collect()
    }

    fn plain() -> UncopiedState {
        UncopiedState {
            cluster_id: "id".to_owned(),
            scram_users: Some(Vec::new()),
            has_tokens: Some(false),
            transactional_ids: Some(Vec::new()),
            broker_configs: Some(Vec::new()),
            may_have_acls: true,
        }
    }

    /// Breaks in production: warnings about features that the source lacks teach the operator to skip the list.
    #[test]
    fn only_what_is_present_or_unknown_is_listed() {
        assert_eq!(subjects(&plain()), Vec::<String>::new());
        let unknown = subjects(&UncopiedState::default());
        assert!(unknown.len() == 5 && unknown.iter().all(|what| what.ends_with(NOT_SHOWN)));
        let busy = UncopiedState {
            scram_users: Some(vec!["alice".to_owned()]),
            transactional_ids: Some(vec![("a".to_owned(), false), ("b".to_owned(), true)]),
            ..plain()
        };
        let expected = [
            "the passwords of SCRAM users: alice",
            "transactional ids: a, b",
            "open transactions: b",
        ];
        assert_eq!(subjects(&busy), expected);
    }

    /// Breaks in production: the copied ACLs name principals that no client has here, and all clients are denied.
    #[test]
    fn settings_that_change_the_meaning_of_acls_are_listed() {
        let set = [
            ("ssl.principal.mapping.rules", Some("RULE:^CN=(.*?),.*$/$1/")),
            ("sasl.kerberos.principal.to.local.rules", Some("DEFAULT")),
            ("super.users", None),
            ("ssl.keystore.password", None),
        ];
        let configs = set.map(|(name, value)| SourceConfig {
            name: name.to_owned(),
            value: value.map(str::to_owned),
            is_override: false,
            is_set: true,
        });
        let secured = UncopiedState {
            broker_configs: Some(configs.into()),
            ..plain()
        };
        let expected = [
            "keys, passwords and JAAS settings of the brokers: ssl.keystore.password",
            "the broker setting ssl.principal.mapping.rules",
            "the broker setting super.users",
        ];
        assert_eq!(subjects(&secured), expected);
        assert_eq!(secured.allows_tokens(), Some(false));
    }
}
