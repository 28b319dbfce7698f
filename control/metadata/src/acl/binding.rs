//! The content of an access control entry.

use std::fmt;

use serde::{Deserialize, Serialize};
use types::{AclOperation, CLUSTER_NAME, PatternType, PermissionType, Principal, ResourceType};
use uuid::Uuid;

use crate::record::AccessControlEntryRecord;

/// Longest text that fits into a string of Kafka's protocol.
const TEXT_BYTES_MAX: usize = i16::MAX as usize;

/// An ACL entry, in the numbers and texts of Kafka's requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclBinding {
    pub resource_type: i8,
    pub resource_name: String,
    pub pattern_type: i8,
    pub principal: String,
    pub host: String,
    pub operation: i8,
    pub permission_type: i8,
}

impl AclBinding {
    /// Checks a new entry.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn check(&self) -> Result<(), String> {
        let Some(resource_type) = ResourceType::from_code(self.resource_type) else {
            return Err(format!("Invalid resourceType {}", self.resource_type));
        };
        if PatternType::from_code(self.pattern_type).is_none() {
            return Err(format!("Invalid patternType {}", self.pattern_type));
        }
        if AclOperation::from_code(self.operation).is_none() {
            return Err(format!("Invalid operation {}", self.operation));
        }
        if PermissionType::from_code(self.permission_type).is_none() {
            return Err(format!("Invalid permissionType {}", self.permission_type));
        }
        if self.resource_name.is_empty() {
            return Err("Resource name should not be empty".to_owned());
        }
        if resource_type == ResourceType::Cluster && self.resource_name != CLUSTER_NAME {
            return Err(format!(
                "The only valid name for the CLUSTER resource is {CLUSTER_NAME}"
            ));
        }
        let texts = [&self.resource_name, &self.principal, &self.host];
        if texts.iter().any(|text| text.len() > TEXT_BYTES_MAX) {
            return Err(format!(
                "Names, principals and hosts have at most {TEXT_BYTES_MAX} bytes"
            ));
        }
        if Principal::parse(&self.principal).is_err() {
            return Err(format!(
                "Could not parse principal from `{}` (a type, a colon and a name are needed)",
                self.principal
            ));
        }
        Ok(())
    }

    pub(crate) fn into_record(self, id: Uuid) -> AccessControlEntryRecord {
        AccessControlEntryRecord {
            id,
            resource_type: self.resource_type,
            resource_name: self.resource_name,
            pattern_type: self.pattern_type,
            principal: self.principal,
            host: self.host,
            operation: self.operation,
            permission_type: self.permission_type,
            ..AccessControlEntryRecord::default()
        }
    }
}

/// For operators: `ALLOW READ on TOPIC LITERAL orders for User:alice from *`.
impl fmt::Display for AclBinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |known: Option<&'static str>| known.unwrap_or("UNKNOWN");
        write!(
            f,
            "{} {} on {} {} {} for {} from {}",
            name(PermissionType::from_code(self.permission_type).map(PermissionType::name)),
            name(AclOperation::from_code(self.operation).map(AclOperation::name)),
            name(ResourceType::from_code(self.resource_type).map(ResourceType::name)),
            name(PatternType::from_code(self.pattern_type).map(PatternType::name)),
            self.resource_name,
            self.principal,
            self.host
        )
    }
}

impl From<&AccessControlEntryRecord> for AclBinding {
    fn from(entry: &AccessControlEntryRecord) -> AclBinding {
        AclBinding {
            resource_type: entry.resource_type,
            resource_name: entry.resource_name.clone(),
            pattern_type: entry.pattern_type,
            principal: entry.principal.clone(),
            host: entry.host.clone(),
            operation: entry.operation,
            permission_type: entry.permission_type,
        }
    }
}
