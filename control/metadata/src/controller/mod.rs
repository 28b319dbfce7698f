//! The controller. It checks requests to change the cluster against its image, and decides the records of
//! each change.
//!
//! Pure: it has no clock, disk or random source of its own. [`crate::service`] runs it.

mod acls;
mod alter_partition;
mod balance;
mod brokers;
mod client_quotas;
mod client_requests;
mod config_state;
mod configs;
mod create_partitions;
mod create_topics;
mod damaged_replicas;
mod decider;
mod delegation_tokens;
mod delete_topics;
mod deleted_folders;
mod deposals;
mod directories;
mod elect_leaders;
mod elections;
mod error;
mod features;
mod growth;
mod handover;
mod heartbeats;
mod impairments;
mod internal_topics;
mod isolation;
mod kept_topics;
mod leader_ranking;
mod liveness;
mod log_comparison;
mod mirrors;
mod mutation_quota;
mod number;
mod older_copy;
mod partition_change;
mod placement;
mod producer_ids;
mod protected_topics;
mod quorum_starts;
mod reassignments;
mod request;
mod response;
mod roles;
mod schemas_topic;
mod scram_credentials;
mod settings;
mod stop_check;
mod store_move;
mod tick;
mod tiering;
mod topic_name;

pub use balance::{
    BALANCE_VERSION_FEATURE, BalanceCommand, BalanceStep, decommissions, has_balance_state, has_ended_marks,
    has_noted_throttles, is_cordoned, is_decommissioned, knows_balancer, open_directories, running_mark,
    running_marks,
};
pub use brokers::CONTROL_LISTENER;
pub use decider::{Context, Controller, Decision, METADATA_VERSION};
pub use deleted_folders::DeletedFolder;
pub use deposals::LeadershipChange;
pub use error::ApiError;
pub use features::{
    FEATURE_RANGES, METADATA_VERSION_FEATURE, METADATA_VERSION_MAX, METADATA_VERSION_MIN, RINGLOG_FEATURE,
    SERVED_FEATURES, UnsupportedLevel, all_know_audit, all_report_logs, all_serve_transactions,
    serves_consumer_groups, serves_dead_letters, serves_share_groups, serves_streams_groups,
    transfers_leadership, unsupported_level,
};
pub use growth::{broker_count, short_topics, wanted_replica_count};
pub use internal_topics::InternalTopic;
pub use kept_topics::{KeptTopic, PurgeTopic};
pub use liveness::Liveness;
pub use mirrors::{
    ADOPTS_SETTINGS, Completion, LedPartition, MIRROR_VERSION_FEATURE, MirrorChange, MirrorCommand,
    NOTE_BYTES_MAX, RecordedStop, SYNC_PARTITIONS_MAX, SourceTopic, check_mirror_support, fenced_topics,
    mirror_fence, mirror_link, mirror_links, mirror_mark, mirror_notes, mirror_stop, mirror_topics,
    promotion_ends, serves_mirrors,
};
pub use mutation_quota::{MutationQuota, Payer};
pub(crate) use older_copy::{skip_lost_numbers, skip_producer_ids_at_start};
pub use producer_ids::{PRODUCER_ID_BLOCK, first_producer_ids, least_unshared_producer_id};
pub(crate) use quorum_starts::QuorumStart;
pub use request::{
    AllocateProducerIds, AlterClientQuotas, AlterConfigs, AlterConfigsResource, AlterPartition,
    AlterPartitionItem, AlterPartitionReassignments, AlterUserScramCredentials, AssignDirectories,
    AutoCreateTopics, BrokerHeartbeat, CreateAcls, CreateDelegationToken, CreatePartitions, CreateTopics,
    DamagedReplica, DeleteAcls, DeleteTopics, ElectLeaders, ElectionType, ExpireDelegationToken,
    FeatureUpdate, HealthReport, IncrementalAlterConfigs, IncrementalAlterConfigsResource,
    IncrementalOperation, LogTail, NewPartitions, NewTopic, PreviousShutdown, QuotaAlteration,
    RegisterBroker, RenewDelegationToken, ReplicaDamage, ReportDamage, ReportLogs, ReportedLog, Request,
    ScramCredentialChange, TopicReassignments, TopicSelector, UnfenceBroker, UnregisterBroker,
    UpdateFeatures,
};
pub use response::{
    AlteredPartition, AlteredResource, BrokerStatus, CreatedTopic, DelegationTokenState, DeletedTopic,
    ElectedPartition, NamedResult, PartitionState, ProducerIdBlock, ReassignedPartition, RegisteredBroker,
    Response,
};
pub use roles::unregister_controller;
pub(crate) use roles::{check_roles, stand_in};
pub use stop_check::{Ballot, WriteProof};
pub use store_move::{FirstVoter, StoreCommand, StoreMove, Upload, has_log_ended, last_move};
pub(crate) use store_move::{brokers_without_moves, continuation, ends_log, first_epoch_after};
pub(crate) use tiering::bucket_needed;
pub use tiering::{REMOTE_VERSION_FEATURE, least_new_producer_id, serves_tiering};
pub use topic_name::validate as validate_topic_name;

#[cfg(test)]
mod tests;
