//! Requests to the controller. Fields mean the same as in Kafka's requests. The controller, not the caller,
//! rejects invalid numbers.

use std::fmt;

use serde::{Deserialize, Serialize};
use types::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, PartitionEpoch, PartitionId};
use uuid::Uuid;

use super::balance::BalanceCommand;
use super::mirrors::MirrorCommand;
use super::mutation_quota::Payer;
use super::number;
use crate::acl::{AclBinding, AclFilter};
use crate::delegation_token::TokenDigest;
use crate::image::LeaderRecovery;
use crate::record::{BrokerEndpoint, FeatureRange};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Request {
    CreateTopics(CreateTopics),
    AutoCreateTopics(AutoCreateTopics),
    DeleteTopics(DeleteTopics),
    PurgeTopic(super::PurgeTopic),
    CreatePartitions(CreatePartitions),
    AlterConfigs(AlterConfigs),
    IncrementalAlterConfigs(IncrementalAlterConfigs),
    AllocateProducerIds(AllocateProducerIds),
    RegisterBroker(RegisterBroker),
    UnfenceBroker(UnfenceBroker),
    AssignDirectories(AssignDirectories),
    BrokerHeartbeat(BrokerHeartbeat),
    AlterPartition(AlterPartition),
    ElectLeaders(ElectLeaders),
    AlterPartitionReassignments(AlterPartitionReassignments),
    UnregisterBroker(UnregisterBroker),
    UpdateFeatures(UpdateFeatures),
    AlterClientQuotas(AlterClientQuotas),
    /// A request of a client with a quota for changes to topics.
    Charged(Payer, Box<Request>),
    CreateAcls(CreateAcls),
    DeleteAcls(DeleteAcls),
    AlterUserScramCredentials(AlterUserScramCredentials),
    CreateDelegationToken(CreateDelegationToken),
    RenewDelegationToken(RenewDelegationToken),
    ExpireDelegationToken(ExpireDelegationToken),
    ReportDamage(ReportDamage),
    ReportLogs(ReportLogs),
    Mirror(MirrorCommand),
    Balance(BalanceCommand),
    Store(super::StoreCommand),
    /// The service answers it, after a [`Request::NoOp`].
    CheckStop(types::StopQuestion),
    /// Writes a record that changes nothing. Kafka and all releases read it.
    NoOp,
}

impl Request {
    pub(crate) fn deletes_topics(&self) -> bool {
        match self {
            Request::Charged(_, request) => request.deletes_topics(),
            request => matches!(request, Request::DeleteTopics(_)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct CreateTopics {
    pub topics: Vec<NewTopic>,
    pub validate_only: bool,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct NewTopic {
    pub name: String,
    /// -1: `num.partitions`.
    pub partition_count: i32,
    /// -1: `default.replication.factor`, or else three as far as the cluster has brokers.
    pub replication_factor: i16,
    /// Replicas by partition; empty: the controller places them.
    pub assignments: Vec<(PartitionId, Vec<BrokerId>)>,
    pub configs: Vec<(String, Option<String>)>,
}

/// Topics that a client's metadata request, or a coordinator, needs. Existing topics are answered as if
/// created.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct AutoCreateTopics {
    pub names: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct DeleteTopics {
    pub topics: Vec<TopicSelector>,
}

/// A topic by name or by id. Clients may wrongly send both or neither.
#[derive(Clone, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TopicSelector {
    pub name: Option<String>,
    /// The nil id means none.
    pub id: Uuid,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct CreatePartitions {
    pub topics: Vec<NewPartitions>,
    pub validate_only: bool,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct NewPartitions {
    pub name: String,
    /// All partitions of the topic, the existing ones included.
    pub count: i32,
    /// Replicas of each additional partition; `None`: the controller places them.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// The older form: every config that is not named returns to its default.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct AlterConfigs {
    pub resources: Vec<AlterConfigsResource>,
    pub validate_only: bool,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct AlterConfigsResource {
    /// The wire value; see [`crate::image::ResourceKind`].
    pub resource_type: i8,
    pub name: String,
    pub configs: Vec<(String, Option<String>)>,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct IncrementalAlterConfigs {
    pub resources: Vec<IncrementalAlterConfigsResource>,
    pub validate_only: bool,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct IncrementalAlterConfigsResource {
    pub resource_type: i8,
    pub name: String,
    pub operations: Vec<IncrementalOperation>,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct IncrementalOperation {
    pub name: String,
    /// The wire value: 0 set, 1 delete, 2 append, 3 subtract.
    pub operation: i8,
    pub value: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AllocateProducerIds {
    pub broker_id: BrokerId,
    pub broker_epoch: BrokerEpoch,
}

/// How the broker's last process ended, and so whether its logs are complete.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PreviousShutdown {
    Clean,
    /// The shutdown was unclean, or is unknown. Records after the last sync may be lost, so the broker's
    /// partitions get a new leader epoch, by which consumers notice.
    Unclean,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegisterBroker {
    pub broker_id: BrokerId,
    pub cluster_id: String,
    pub incarnation_id: Uuid,
    pub endpoints: Vec<BrokerEndpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    pub log_dirs: Vec<DirectoryId>,
    /// The log directories that `cordoned.log.dirs` names. Earlier releases neither send nor read this field.
    #[serde(default)]
    pub cordoned_log_dirs: Vec<DirectoryId>,
    /// The log directories that are copies from before the process that this one replaces. Earlier releases
    /// neither send nor read this field.
    #[serde(default)]
    pub outdated_log_dirs: Vec<DirectoryId>,
    pub previous_shutdown: PreviousShutdown,
    /// The epoch of the registration that this one replaces; `None`: the process knows of none.
    pub known_epoch: Option<BrokerEpoch>,
}

/// Tells which log directories the broker can use, and which directory holds which partition (KIP-858:
/// heartbeats and AssignReplicasToDirs).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AssignDirectories {
    pub broker_id: BrokerId,
    pub broker_epoch: BrokerEpoch,
    /// All directories that are online. New partitions are placed there. Empty: unchanged.
    pub online: Vec<DirectoryId>,
    /// All directories that `cordoned.log.dirs` names. `None`: unchanged. Earlier releases neither send nor read it.
    #[serde(default)]
    pub cordoned: Option<Vec<DirectoryId>>,
    pub assignments: Vec<(Uuid, PartitionId, DirectoryId)>,
}

/// Unfences a registered broker that has caught up with the metadata log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnfenceBroker {
    pub broker_id: BrokerId,
    pub broker_epoch: BrokerEpoch,
}

/// A broker is alive (KIP-631). Sent every `broker.heartbeat.interval.ms`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BrokerHeartbeat {
    pub broker_id: BrokerId,
    pub broker_epoch: BrokerEpoch,
    /// The last offset of the metadata log that all its shards have applied.
    #[serde(with = "number::offset")]
    pub metadata_offset: Offset,
    /// The last offset of the metadata log that it has received from the store. Earlier releases send none.
    #[serde(default)]
    pub received_offset: Option<i64>,
    /// The broker cannot serve partitions now.
    pub want_fence: bool,
    /// The broker wants to stop: the controller first moves its leaderships.
    pub want_shutdown: bool,
    /// The broker's time of day. Earlier releases send none.
    #[serde(default)]
    pub clock_ms: Option<i64>,
    pub offline_log_dirs: Vec<DirectoryId>,
    /// Earlier releases send none, and neither does a broker with `ringlog.handover.timeout.ms=0`.
    #[serde(default)]
    pub health: Option<HealthReport>,
    /// How long ago a broker last asked this dedicated controller for the metadata log. Releases up to 0.6.0 send none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broker_fetch_age_ms: Option<u64>,
}

/// A broker's measurements of its own disks and links.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HealthReport {
    /// The duration of an fsync in its slowest log directory.
    pub disk_wait_ms: u32,
    pub full_log_dirs: Vec<DirectoryId>,
    /// The brokers from which it tries to fetch in vain.
    pub unreachable: Vec<BrokerId>,
}

/// A leader asks to change the ISR of its partitions: a compare-and-set on the partition epoch (KIP-497).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlterPartition {
    pub broker_id: BrokerId,
    pub broker_epoch: BrokerEpoch,
    pub partitions: Vec<AlterPartitionItem>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlterPartitionItem {
    pub topic_id: Uuid,
    pub partition: PartitionId,
    /// The epochs that the leader knows.
    #[serde(with = "number::leader_epoch")]
    pub leader_epoch: LeaderEpoch,
    pub partition_epoch: PartitionEpoch,
    /// The new ISR, each member with the broker epoch in which it caught up. A rebooted replica then cannot
    /// rejoin on the strength of records that its previous process had (KIP-903). Epoch -1: not checked.
    pub new_isr: Vec<(BrokerId, BrokerEpoch)>,
    pub leader_recovery: LeaderRecovery,
    /// The leader has sent this change before, and got no decision. That copy may still arrive.
    #[serde(default)]
    pub is_repeated: bool,
}

/// Replicas of a broker have lost records that they had fsynced.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReportDamage {
    pub broker_id: BrokerId,
    pub broker_epoch: BrokerEpoch,
    pub replicas: Vec<DamagedReplica>,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedReplica {
    pub topic_id: Uuid,
    pub partition: PartitionId,
    /// The epoch that the broker knows.
    #[serde(with = "number::leader_epoch")]
    pub leader_epoch: LeaderEpoch,
    pub damage: ReplicaDamage,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaDamage {
    /// The log ends too early. As the leader it would make the other replicas truncate theirs.
    LostEnd,
    /// Records inside the log are unreadable. As the leader it would still serve all others.
    BadRange,
}

/// A broker describes its logs of partitions that have no leader.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReportLogs {
    pub broker_id: BrokerId,
    pub broker_epoch: BrokerEpoch,
    pub logs: Vec<ReportedLog>,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedLog {
    pub topic_id: Uuid,
    pub partition: PartitionId,
    /// The epoch in which the partition has no leader. No log changes during it.
    #[serde(with = "number::leader_epoch")]
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the last record.
    #[serde(with = "number::leader_epoch")]
    pub last_epoch: LeaderEpoch,
    #[serde(with = "number::offset")]
    pub end_offset: Offset,
    pub tail: LogTail,
}

/// The state of a replica's last records, as recovery has found it after a crash.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogTail {
    /// Recovery found no sign of a loss.
    Intact,
    /// Recovery removed invalid bytes. They were an unfinished write, or acknowledged records that the disk has damaged.
    Torn,
    /// The topic acknowledges records before their fsync, so they can vanish without a sign.
    Unsynced,
    /// The log has lost records, and is not repaired yet.
    Damaged,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ElectionType {
    /// Elects the first replica, or the first in the best of `ringlog.leader.racks`, if it is in sync.
    Preferred,
    /// Elects any live replica if no in-sync replica is left. Records may be lost.
    Unclean,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ElectLeaders {
    pub election_type: ElectionType,
    /// `None`: all partitions.
    pub partitions: Option<Vec<(String, Vec<PartitionId>)>>,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct AlterPartitionReassignments {
    pub topics: Vec<TopicReassignments>,
    pub allow_replication_factor_change: bool,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct TopicReassignments {
    pub name: String,
    /// The new replicas; `None` cancels a reassignment in progress.
    pub partitions: Vec<(PartitionId, Option<Vec<BrokerId>>)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UnregisterBroker {
    pub broker_id: BrokerId,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct UpdateFeatures {
    pub updates: Vec<FeatureUpdate>,
    pub validate_only: bool,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct FeatureUpdate {
    pub name: String,
    /// 0 removes the feature.
    pub level: i16,
    /// The wire value: 1 upgrade, 2 safe downgrade, 3 unsafe downgrade.
    pub upgrade_type: i8,
}

#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct AlterClientQuotas {
    pub entries: Vec<QuotaAlteration>,
    pub validate_only: bool,
}

/// Changes the quotas of one entity.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct QuotaAlteration {
    /// Entity types with names. No name: the default entity of the type.
    pub entity: Vec<(String, Option<String>)>,
    /// The new values by key; `None` removes the value.
    pub changes: Vec<(String, Option<f64>)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateAcls {
    pub bindings: Vec<AclBinding>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeleteAcls {
    pub filters: Vec<AclFilter>,
}

/// Principals are texts such as `User:alice`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreateDelegationToken {
    pub owner: String,
    pub requester: String,
    pub renewers: Vec<String>,
    /// 0 or less: the longest that the cluster allows.
    pub lifetime_max_ms: i64,
    /// The requester has authenticated with a password of SCRAM, so the token needs that user to exist.
    #[serde(default)]
    pub is_from_scram_user: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RenewDelegationToken {
    pub requester: String,
    pub token: TokenDigest,
    /// 0 or less: `delegation.token.expiry.time.ms`.
    pub period_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExpireDelegationToken {
    pub requester: String,
    pub token: TokenDigest,
    /// The time that the token has left. Below 0: it is removed.
    pub period_ms: i64,
}

/// Changes of users, by name (KIP-554).
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub struct AlterUserScramCredentials {
    pub changes: Vec<(String, ScramCredentialChange)>,
}

/// A change for one mechanism of a user. The mechanism has its wire value: 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum ScramCredentialChange {
    Delete {
        mechanism: i8,
    },
    Set {
        mechanism: i8,
        iterations: i32,
        salt: Vec<u8>,
        stored_key: Vec<u8>,
        server_key: Vec<u8>,
    },
    /// Like `Set`, but it fails if the user has another credential for this mechanism.
    Add {
        mechanism: i8,
        iterations: i32,
        salt: Vec<u8>,
        stored_key: Vec<u8>,
        server_key: Vec<u8>,
    },
}

impl ScramCredentialChange {
    pub fn mechanism(&self) -> i8 {
        match self {
            ScramCredentialChange::Delete { mechanism }
            | ScramCredentialChange::Set { mechanism, .. }
            | ScramCredentialChange::Add { mechanism, .. } => *mechanism,
        }
    }
}

/// Omits the keys.
impl fmt::Debug for ScramCredentialChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let change = match self {
            ScramCredentialChange::Delete { .. } => "delete",
            ScramCredentialChange::Set { .. } => "set",
            ScramCredentialChange::Add { .. } => "add",
        };
        write!(f, "{change} mechanism {}", self.mechanism())
    }
}
