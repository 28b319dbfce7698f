//! The entries that `ringlog acl add` and `remove` mean.

use clap::Args;
use operations::acl::parse_operation;
use types::{AclOperation, PatternType};

use super::resources::{Pattern, Resources};
use crate::request::request;

/// Flags with the names of `kafka-acls`.
#[derive(Debug, Clone, Args)]
pub struct Rights {
    #[command(flatten)]
    pub resources: Resources,
    /// How the names of resources are meant.
    #[arg(long, value_enum, default_value_t = Pattern::Literal)]
    pub resource_pattern_type: Pattern,
    /// A principal to allow, such as User:alice; "User:*" for everybody. Can be repeated.
    #[arg(long, value_name = "PRINCIPAL")]
    pub allow_principal: Vec<String>,
    /// A principal to deny, whatever other entries allow.
    #[arg(long, value_name = "PRINCIPAL", conflicts_with_all = ["producer", "consumer"])]
    pub deny_principal: Vec<String>,
    /// The address or network, such as 10.0.0.0/8, from which clients are allowed (default: all).
    #[arg(long, value_name = "ADDRESS", requires = "allow_principal")]
    pub allow_host: Vec<String>,
    /// The address or network from which clients are denied (default: all).
    #[arg(long, value_name = "ADDRESS", requires = "deny_principal")]
    pub deny_host: Vec<String>,
    /// An operation, such as read or describe-configs (default: all). Can be repeated.
    #[arg(long, value_parser = parse_operation, conflicts_with_all = ["producer", "consumer"])]
    pub operation: Vec<AclOperation>,
    /// The ACLs of a producer: WRITE, DESCRIBE and CREATE on topics, WRITE and DESCRIBE on transactional ids.
    #[arg(long, requires = "topic")]
    pub producer: bool,
    /// With --producer: also allow idempotence on all topics.
    #[arg(long, requires = "producer")]
    pub idempotent: bool,
    /// The ACLs of a consumer: READ and DESCRIBE on topics, READ on groups.
    #[arg(long, requires_all = ["topic", "group"])]
    pub consumer: bool,
}

request!(Rights as flags => acl::Rights {
    allow_principal, allow_host, deny_principal, deny_host, operation, producer, idempotent, consumer,
    resources: flags.resources.all(),
    pattern: (flags.resource_pattern_type == Pattern::Prefixed).then_some(PatternType::Prefixed),
});

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        rights: Rights,
    }

    fn entries(line: &str) -> Result<Vec<String>, String> {
        let line = Line::try_parse_from(std::iter::once("add").chain(line.split(' ')));
        let line = line.map_err(|error| error.to_string())?;
        let entries = line
            .rights
            .request()
            .entries()
            .map_err(|error| error.to_string())?;
        Ok(entries.iter().map(ToString::to_string).collect())
    }

    /// Breaks in production: an application cannot start, although its operator has used the shortcut for it.
    #[test]
    fn shortcuts_mean_what_kafka_means() {
        let producer =
            entries("--allow-principal User:a --producer --idempotent --topic t --transactional-id x");
        assert_eq!(
            producer.expect("entries"),
            [
                "ALLOW WRITE on TOPIC LITERAL t for User:a from *",
                "ALLOW DESCRIBE on TOPIC LITERAL t for User:a from *",
                "ALLOW CREATE on TOPIC LITERAL t for User:a from *",
                "ALLOW WRITE on TRANSACTIONAL_ID LITERAL x for User:a from *",
                "ALLOW DESCRIBE on TRANSACTIONAL_ID LITERAL x for User:a from *",
                "ALLOW IDEMPOTENT_WRITE on CLUSTER LITERAL kafka-cluster for User:a from *",
            ]
        );
        let consumer = entries(
            "--allow-principal User:a --consumer --topic t --group g --resource-pattern-type prefixed",
        );
        assert_eq!(
            consumer.expect("entries"),
            [
                "ALLOW READ on TOPIC PREFIXED t for User:a from *",
                "ALLOW DESCRIBE on TOPIC PREFIXED t for User:a from *",
                "ALLOW READ on GROUP PREFIXED g for User:a from *",
            ]
        );
        let any_group = entries(
            "--allow-principal User:a --consumer --topic t --group * --resource-pattern-type prefixed",
        );
        assert_eq!(
            any_group.expect("entries")[1..],
            [
                "ALLOW DESCRIBE on TOPIC PREFIXED t for User:a from *",
                "ALLOW READ on GROUP LITERAL * for User:a from *",
            ]
        );
    }

    #[test]
    fn operations_and_hosts_are_combined() {
        let denied =
            entries("--deny-principal User:a --deny-host 10.0.0.1 --operation describe-configs --cluster");
        assert_eq!(
            denied.expect("entries"),
            ["DENY DESCRIBE_CONFIGS on CLUSTER LITERAL kafka-cluster for User:a from 10.0.0.1"]
        );
        let all = entries("--allow-principal User:* --topic *").expect("entries");
        assert_eq!(all, ["ALLOW ALL on TOPIC LITERAL * for User:* from *"]);
        for wrong in [
            "--topic t",
            "--allow-principal User:a",
            "--allow-principal alice --topic t",
            "--allow-principal User:a --topic t --operation fly",
            "--allow-principal User:a --topic t --consumer",
            "--deny-principal User:a --topic t --producer",
        ] {
            assert!(entries(wrong).is_err(), "{wrong}");
        }
    }

    /// `flags` are separated by semicolons.
    fn warnings(flags: &str) -> Vec<String> {
        let line = Line::try_parse_from(format!("add;{flags}").split(';')).unwrap();
        operations::acl::doubts(&line.rights.request().entries().unwrap())
            .into_iter()
            .collect()
    }

    /// Breaks in production: the command prints DENY, and the user writes all the same.
    #[test]
    fn entries_that_match_nothing_get_a_warning() {
        for (flags, words) in [
            (
                "User:u;--topic;t;--topic;u;--deny-host;localhost",
                "\"localhost\" matches no client",
            ),
            ("user:u;--topic;t", "the type \"User\""),
            ("User: u;--topic;t", "blanks around"),
            ("User:app-*;--topic;t", "is no pattern"),
            ("User:CN=a, O=b;--topic;t", "blanks after commas"),
            ("User:u;--group;sta*", "is no pattern"),
            (
                "User:u;--topic;*;--resource-pattern-type;prefixed",
                "is no pattern",
            ),
            ("User:u;--topic;a,b", "matches no topic"),
            (
                "User:u;--group;g;--operation;write",
                "no request needs WRITE on a GROUP",
            ),
        ] {
            let warnings = warnings(&format!("--deny-principal;{flags}"));
            assert!(
                matches!(&warnings[..], [only] if only.contains(words)),
                "{flags}: {warnings:?}"
            );
        }
    }

    #[test]
    fn usual_entries_get_no_warning() {
        for flags in [
            "User:*;--topic;*;--allow-host;10.0.0.0/8;--allow-host;::1",
            "User:CN=a,O=Acme\\, Inc.;--producer;--idempotent;--topic;t;--transactional-id;x",
            "User:u;--consumer;--topic;.;--group;a b;--resource-pattern-type;prefixed",
            "User:u;--cluster;--operation;delete",
            "User:u;--user-principal;User:v;--operation;create-tokens",
        ] {
            assert_eq!(
                warnings(&format!("--allow-principal;{flags}")),
                [""; 0],
                "{flags}"
            );
        }
    }
}
