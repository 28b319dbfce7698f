//! The entries that `ringlog acl add` and `remove` mean.

use clap::Args;
use metadata::acl::AclBinding;
use types::{AclOperation, CLUSTER_NAME, PatternType, PermissionType, ResourceType};

use super::resources::{Pattern, Resources};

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

/// Accepts READ, Read, DescribeConfigs, describe_configs and describe-configs.
pub fn parse_operation(text: &str) -> Result<AclOperation, String> {
    let plain = |name: &str| name.replace(['_', '-'], "").to_ascii_uppercase();
    let operations = AclOperation::VALUES.iter().copied();
    let mut found = operations.filter(|operation| plain(operation.name()) == plain(text));
    found.next().ok_or_else(|| {
        let names: Vec<String> = AclOperation::VALUES
            .iter()
            .map(|operation| operation.name().to_ascii_lowercase().replace('_', "-"))
            .collect();
        format!("expected one of {}", names.join(", "))
    })
}

impl Rights {
    /// The entries, or why the flags mean none.
    pub fn entries(&self) -> Result<Vec<AclBinding>, String> {
        let operations = self.operations();
        if operations.is_empty() {
            return Err("name a resource: --topic, --group, --cluster or --transactional-id".to_owned());
        }
        if self.allow_principal.is_empty() && self.deny_principal.is_empty() {
            return Err("name somebody: --allow-principal or --deny-principal".to_owned());
        }
        let mut entries = Vec::new();
        for (permission, principals, hosts) in [
            (PermissionType::Allow, &self.allow_principal, &self.allow_host),
            (PermissionType::Deny, &self.deny_principal, &self.deny_host),
        ] {
            let any = ["*".to_owned()];
            let hosts = if hosts.is_empty() { &any[..] } else { hosts };
            for principal in principals {
                for host in hosts {
                    let entry = |(of, name, operation): &(ResourceType, String, AclOperation)| AclBinding {
                        resource_type: of.code(),
                        resource_name: name.clone(),
                        pattern_type: self.pattern(*of).code(),
                        principal: principal.clone(),
                        host: host.clone(),
                        operation: operation.code(),
                        permission_type: permission.code(),
                    };
                    entries.extend(operations.iter().map(entry));
                }
            }
        }
        entries.iter().try_for_each(AclBinding::check)?;
        Ok(entries)
    }

    /// There is only one cluster.
    fn pattern(&self, of: ResourceType) -> PatternType {
        match of {
            ResourceType::Cluster => PatternType::Literal,
            _ => self.resource_pattern_type.into(),
        }
    }

    fn operations(&self) -> Vec<(ResourceType, String, AclOperation)> {
        use AclOperation::{All, Create, Describe, IdempotentWrite, Read, Write};
        let mut operations = Vec::new();
        let mut add = |(of, name): (ResourceType, String), wanted: &[AclOperation]| {
            for operation in wanted {
                let operation = (of, name.clone(), *operation);
                if !operations.contains(&operation) {
                    operations.push(operation);
                }
            }
        };
        for resource in self.resources.all() {
            let of = resource.0;
            if self.producer && of == ResourceType::Topic {
                add(resource.clone(), &[Write, Describe, Create]);
            }
            if self.producer && of == ResourceType::TransactionalId {
                add(resource.clone(), &[Write, Describe]);
            }
            if self.consumer && of == ResourceType::Topic {
                add(resource.clone(), &[Read, Describe]);
            }
            if self.consumer && of == ResourceType::Group {
                add(resource.clone(), &[Read]);
            }
            if !self.producer && !self.consumer {
                let all = [All];
                let wanted = if self.operation.is_empty() {
                    &all[..]
                } else {
                    &self.operation
                };
                add(resource, wanted);
            }
        }
        if self.idempotent {
            add(
                (ResourceType::Cluster, CLUSTER_NAME.to_owned()),
                &[IdempotentWrite],
            );
        }
        operations
    }
}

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
        let entries = line.rights.entries()?;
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
}
