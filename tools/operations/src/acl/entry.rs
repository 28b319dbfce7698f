//! Access control entries with the names of their codes, and their table.

use metadata::acl::AclBinding;
use serde_json::Value;
use types::{AclOperation, LeanSort, PatternType, PermissionType, ResourceType};

use crate::{Answer, Table};

/// A code that only newer brokers know has the name `UNKNOWN`.
pub struct Entry {
    pub resource_type: &'static str,
    pub name: String,
    pub pattern: &'static str,
    pub principal: String,
    pub host: String,
    pub operation: &'static str,
    pub permission: &'static str,
}

impl Entry {
    pub fn is_prefixed(&self) -> bool {
        self.pattern == PatternType::Prefixed.name()
    }

    /// One for each of [`COLUMNS`].
    pub(super) fn cells(&self) -> [Value; 7] {
        let cells: [&str; 7] = [
            self.resource_type,
            &self.name,
            self.pattern,
            &self.principal,
            &self.host,
            self.operation,
            self.permission,
        ];
        cells.map(Value::from)
    }
}

/// `DESCRIBE_CONFIGS` as `describe-configs`.
pub fn flag_value(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

pub(super) const COLUMNS: [&str; 7] = [
    "RESOURCE TYPE",
    "NAME",
    "PATTERN",
    "PRINCIPAL",
    "HOST",
    "OPERATION",
    "PERMISSION",
];

pub fn table(entries: &[Entry]) -> Table {
    let mut table = Table::new(COLUMNS);
    for entry in entries {
        table.row(entry.cells());
    }
    table
}

pub(super) fn answer(entries: Vec<AclBinding>) -> Answer<Vec<Entry>> {
    let entries = sorted(entries);
    Answer::new(table(&entries).to_json(), entries)
}

/// The entries in an order that does not change.
pub(super) fn sorted(mut entries: Vec<AclBinding>) -> Vec<Entry> {
    const UNKNOWN: &str = "UNKNOWN";
    entries.lean_sort_by(|a, b| key(a).cmp(&key(b)));
    let named = entries.into_iter().map(|entry| Entry {
        resource_type: ResourceType::from_code(entry.resource_type).map_or(UNKNOWN, ResourceType::name),
        name: entry.resource_name,
        pattern: PatternType::from_code(entry.pattern_type).map_or(UNKNOWN, PatternType::name),
        principal: entry.principal,
        host: entry.host,
        operation: AclOperation::from_code(entry.operation).map_or(UNKNOWN, AclOperation::name),
        permission: PermissionType::from_code(entry.permission_type).map_or(UNKNOWN, PermissionType::name),
    });
    named.collect()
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
