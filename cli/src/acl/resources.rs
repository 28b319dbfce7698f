//! The resources of access control entries on the command line, and the table of entries.

use clap::{Args, ValueEnum};
use metadata::acl::AclBinding;
use serde_json::{Value, json};
use types::{AclOperation, CLUSTER_NAME, PatternType, PermissionType, ResourceType};

use crate::output::Table;

/// Flags with the names of `kafka-acls`.
#[derive(Debug, Clone, Args)]
pub struct Resources {
    /// A topic, or "*" for all. This and the other resources can be repeated.
    #[arg(long, value_name = "TOPIC")]
    pub topic: Vec<String>,
    /// A consumer group, or "*" for all.
    #[arg(long, value_name = "GROUP")]
    pub group: Vec<String>,
    /// The cluster itself.
    #[arg(long)]
    pub cluster: bool,
    /// A transactional id, or "*" for all.
    #[arg(long, value_name = "ID")]
    pub transactional_id: Vec<String>,
    /// The id of a delegation token, or "*" for all.
    #[arg(long, value_name = "TOKEN")]
    pub delegation_token: Vec<String>,
    /// A user whose delegation tokens others may create and describe.
    #[arg(long, value_name = "PRINCIPAL")]
    pub user_principal: Vec<String>,
}

/// How the names of resources are meant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Pattern {
    /// The resource with this name.
    Literal,
    /// All resources whose names start like this.
    Prefixed,
}

impl From<Pattern> for PatternType {
    fn from(pattern: Pattern) -> PatternType {
        match pattern {
            Pattern::Literal => PatternType::Literal,
            Pattern::Prefixed => PatternType::Prefixed,
        }
    }
}

impl Resources {
    pub fn all(&self) -> Vec<(ResourceType, String)> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
            (ResourceType::DelegationToken, &self.delegation_token),
            (ResourceType::User, &self.user_principal),
        ];
        let named = named.into_iter().flat_map(|(of, names)| {
            let names = names.iter();
            names.map(move |name| (of, name.clone()))
        });
        let cluster = self
            .cluster
            .then(|| (ResourceType::Cluster, CLUSTER_NAME.to_owned()));
        named.chain(cluster).collect()
    }
}

/// One row per entry, in an order that does not change.
pub fn table(mut entries: Vec<AclBinding>) -> Table {
    entries.sort_by(|a, b| key(a).cmp(&key(b)));
    let mut table = Table::new([
        "RESOURCE TYPE",
        "NAME",
        "PATTERN",
        "PRINCIPAL",
        "HOST",
        "OPERATION",
        "PERMISSION",
    ]);
    for entry in entries {
        table.row([
            name(ResourceType::from_code(entry.resource_type).map(ResourceType::name)),
            json!(entry.resource_name),
            name(PatternType::from_code(entry.pattern_type).map(PatternType::name)),
            json!(entry.principal),
            json!(entry.host),
            name(AclOperation::from_code(entry.operation).map(AclOperation::name)),
            name(PermissionType::from_code(entry.permission_type).map(PermissionType::name)),
        ]);
    }
    table
}

fn key(entry: &AclBinding) -> (i8, &str, i8, &str, &str, i8, i8) {
    (
        entry.resource_type,
        &entry.resource_name,
        entry.pattern_type,
        &entry.principal,
        &entry.host,
        entry.permission_type,
        entry.operation,
    )
}

/// Newer brokers may have others.
fn name(known: Option<&str>) -> Value {
    json!(known.unwrap_or("UNKNOWN"))
}
