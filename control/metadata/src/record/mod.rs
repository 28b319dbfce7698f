//! Kafka's metadata records (KIP-631, KIP-746, KIP-835, KIP-858, KIP-868, KIP-966). The controller decides
//! them, and every broker replays them.
//!
//! The encoding is Kafka's own, so that Kafka's tools can read our metadata log, and ringlog can adopt a log
//! of Kafka.

mod broker;
mod cluster;
#[allow(clippy::module_inception)] // the file of the noun this folder is named after
mod record;
mod security;
mod text;
mod topic;

pub use broker::{
    BrokerEndpoint, BrokerRegistrationChangeRecord, FeatureRange, FenceBrokerRecord, RegisterBrokerRecord,
    RegisterControllerRecord, UnfenceBrokerRecord, UnregisterBrokerRecord, UnregisterControllerRecord,
};
pub use cluster::{
    AbortTransactionRecord, BeginTransactionRecord, ConfigRecord, EndTransactionRecord, FeatureLevelRecord,
    NoOpRecord, ProducerIdsRecord, ZkMigrationStateRecord,
};
pub use record::{OpaqueRecord, Record};
pub use security::{
    AccessControlEntryRecord, ClientQuotaRecord, DelegationTokenRecord, QuotaEntity,
    RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord, RemoveUserScramCredentialRecord,
    UserScramCredentialRecord,
};
pub use topic::{
    ClearElrRecord, LEADER_UNCHANGED, NO_LEADER, PartitionChangeRecord, PartitionRecord,
    RECOVERY_STATE_UNCHANGED, RemoveTopicRecord, TopicRecord,
};
pub use wire::WireError as DecodeError;
