//! Records of access control entries, SCRAM credentials, delegation tokens and quotas.

use bytes::Bytes;
use types::Timestamp;
use uuid::Uuid;

use super::record::messages;

messages! {
    pub struct AccessControlEntryRecord {
        id: Uuid,
        resource_type: i8,
        resource_name: String,
        pattern_type: i8,
        principal: String,
        host: String,
        operation: i8,
        permission_type: i8,
    }

    pub struct RemoveAccessControlEntryRecord {
        id: Uuid,
    }

    pub struct UserScramCredentialRecord {
        name: String,
        mechanism: i8,
        salt: Bytes,
        stored_key: Bytes,
        server_key: Bytes,
        iterations: i32,
    }

    pub struct RemoveUserScramCredentialRecord {
        name: String,
        mechanism: i8,
    }

    pub struct DelegationTokenRecord {
        owner: String,
        requester: String,
        renewers: Vec<String>,
        issue_timestamp: Timestamp,
        max_timestamp: Timestamp,
        expiration_timestamp: Timestamp,
        token_id: String,
    }

    pub struct RemoveDelegationTokenRecord {
        token_id: String,
    }

    /// One part of a quota's entity; no name means the default of its type.
    pub struct QuotaEntity {
        entity_type: String,
        entity_name: Option<String>,
    }

    pub struct ClientQuotaRecord {
        entity: Vec<QuotaEntity>,
        key: String,
        value: f64,
        remove: bool,
    }
}
