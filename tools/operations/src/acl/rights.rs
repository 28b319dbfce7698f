//! The entries that `ringlog acl add` and `remove` mean.

use metadata::acl::AclBinding;
use types::{AclOperation, CLUSTER_NAME, PatternType, PermissionType, ResourceType};

use super::entry::flag_value;
use crate::{Argument, CommandLine, Error, FLATTEN, request};

pub type Resource = (ResourceType, String);

request! {
    #[derive(Default)]
    pub struct Rights {
        allow_principal: Vec<String> => "allow-principal",
        allow_host: Vec<String> => "allow-host",
        deny_principal: Vec<String> => "deny-principal",
        deny_host: Vec<String> => "deny-host",
        operation: Vec<AclOperation> => "operation",
        producer: bool => "producer",
        idempotent: bool => "idempotent",
        consumer: bool => "consumer",
        resources: Vec<Resource> => FLATTEN,
        /// `None`: literal.
        pattern: Option<PatternType> => "resource-pattern-type",
    }
}

impl Argument for Resource {
    fn add_to(&self, line: CommandLine, _: &'static str) -> CommandLine {
        let flag = match self.0 {
            ResourceType::Cluster => return line.flag("cluster"),
            ResourceType::Topic => "topic",
            ResourceType::Group => "group",
            ResourceType::TransactionalId => "transactional-id",
            ResourceType::DelegationToken => "delegation-token",
            ResourceType::User => "user-principal",
        };
        line.option(flag, &self.1)
    }
}

/// Accepts READ, Read, DescribeConfigs, describe_configs and describe-configs.
pub fn parse_operation(text: &str) -> Result<AclOperation, String> {
    let plain = |name: &str| name.replace(['_', '-'], "").to_ascii_uppercase();
    let operations = AclOperation::VALUES.iter().copied();
    let mut found = operations.filter(|operation| plain(operation.name()) == plain(text));
    found.next().ok_or_else(|| {
        let names: Vec<String> = AclOperation::VALUES
            .iter()
            .map(|operation| flag_value(operation.name()))
            .collect();
        format!("expected one of {}", names.join(", "))
    })
}

impl Rights {
    /// The entries, or why the flags mean none.
    pub fn entries(&self) -> Result<Vec<AclBinding>, Error> {
        let operations = self.operations();
        if operations.is_empty() {
            let missing = "name a resource: --topic, --group, --cluster or --transactional-id";
            return Err(Error::Usage(missing.to_owned()));
        }
        if self.allow_principal.is_empty() && self.deny_principal.is_empty() {
            let missing = "name somebody: --allow-principal or --deny-principal";
            return Err(Error::Usage(missing.to_owned()));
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
                        pattern_type: self.pattern(*of, name).code(),
                        principal: principal.clone(),
                        host: host.clone(),
                        operation: operation.code(),
                        permission_type: permission.code(),
                    };
                    entries.extend(operations.iter().map(entry));
                }
            }
        }
        entries
            .iter()
            .try_for_each(AclBinding::check)
            .map_err(Error::Usage)?;
        Ok(entries)
    }

    /// There is only one cluster. `*` stands for all names only as a literal, so beside other names the pattern is meant for those.
    pub(super) fn pattern(&self, of: ResourceType, name: &str) -> PatternType {
        let is_name = |(of, name): &Resource| *of != ResourceType::Cluster && name != "*";
        match of {
            ResourceType::Cluster => PatternType::Literal,
            _ if name == "*" && self.resources.iter().any(is_name) => PatternType::Literal,
            _ => self.pattern.unwrap_or(PatternType::Literal),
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
        for resource in self.resources.iter().cloned() {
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
