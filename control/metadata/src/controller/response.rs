//! Responses of the controller: one result per item, in the order of the request.

use serde::{Deserialize, Serialize};
use types::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, PartitionEpoch, PartitionId, ProducerId};
use uuid::Uuid;

use super::error::ApiError;
use super::number;
use crate::acl::AclBinding;
use crate::image::{ConfigMap, LeaderRecovery};

/// Each variant answers the request of the same name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Response {
    CreateTopics(Vec<NamedResult<CreatedTopic>>),
    AutoCreateTopics(Vec<NamedResult<CreatedTopic>>),
    DeleteTopics(Vec<DeletedTopic>),
    PurgeTopic,
    CreatePartitions(Vec<NamedResult<()>>),
    AlterConfigs(Vec<AlteredResource>),
    IncrementalAlterConfigs(Vec<AlteredResource>),
    AllocateProducerIds(ProducerIdBlock),
    RegisterBroker(RegisteredBroker),
    UnfenceBroker,
    AssignDirectories,
    BrokerHeartbeat(BrokerStatus),
    AlterPartition(Vec<AlteredPartition>),
    ElectLeaders(Vec<ElectedPartition>),
    AlterPartitionReassignments(Vec<ReassignedPartition>),
    UnregisterBroker,
    UpdateFeatures(Vec<NamedResult<()>>),
    AlterClientQuotas(Vec<Result<(), ApiError>>),
    Charged {
        /// How long the client must wait because of its quota.
        throttle_ms: u64,
        response: Box<Response>,
    },
    CreateAcls(Vec<Result<(), ApiError>>),
    /// The deleted entries of each filter.
    DeleteAcls(Vec<Result<Vec<AclBinding>, ApiError>>),
    /// By user.
    AlterUserScramCredentials(Vec<NamedResult<()>>),
    CreateDelegationToken(DelegationTokenState),
    RenewDelegationToken(DelegationTokenState),
    ExpireDelegationToken(DelegationTokenState),
    /// Whether each replica is now neither leader, nor in sync, nor eligible.
    ReportDamage(Vec<bool>),
    ReportLogs,
    /// By topic.
    Mirror(Vec<NamedResult<()>>),
    /// By step or move; empty for the other commands.
    Balance(Vec<Result<(), ApiError>>),
    /// The result of a survey; `None` for the end of the log.
    Store(Option<types::StoreStatus>),
    /// By stop.
    CheckStop(Vec<types::StopCheck>),
    NoOp,
}

impl Response {
    /// Whether all topics that were asked for exist now. Another request may have created some of them at the same time.
    ///
    /// # Errors
    /// The first topic that could not be created.
    pub fn all_created(self) -> Result<(), (String, ApiError)> {
        let (Response::CreateTopics(results) | Response::AutoCreateTopics(results)) = self else {
            let error = ApiError::new(
                ErrorCode::UnknownServerError,
                "unexpected answer of the controller",
            );
            return Err((String::new(), error));
        };
        let errors = results
            .into_iter()
            .filter_map(|result| Some((result.name, result.result.err()?)));
        let mut errors = errors.filter(|(_, error)| error.code != ErrorCode::TopicAlreadyExists);
        errors.next().map_or(Ok(()), Err)
    }
}

/// A delegation token after a change. Times are in ms since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelegationTokenState {
    pub token_id: String,
    /// The principal that owns the token, such as `User:alice`.
    pub owner: String,
    pub issued_ms: i64,
    pub expires_ms: i64,
    pub max_ms: i64,
}

/// The result for the item with this name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NamedResult<T> {
    pub name: String,
    pub result: Result<T, ApiError>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CreatedTopic {
    pub id: Uuid,
    pub partition_count: usize,
    pub replication_factor: usize,
    /// Configs that the topic was created with; all others have their defaults.
    pub configs: ConfigMap,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeletedTopic {
    /// `None` for an unknown id.
    pub name: Option<String>,
    /// Nil for an unknown name.
    pub id: Uuid,
    pub result: Result<(), ApiError>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlteredResource {
    pub resource_type: i8,
    pub name: String,
    pub result: Result<(), ApiError>,
}

/// Producer ids `first..first + count`, for one broker to assign.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerIdBlock {
    #[serde(with = "number::producer_id")]
    pub first: ProducerId,
    pub count: i32,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredBroker {
    pub broker_epoch: BrokerEpoch,
}

/// The controller's view of a broker that sent a heartbeat.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerStatus {
    /// The broker follows the metadata log closely enough to be unfenced.
    pub is_caught_up: bool,
    pub is_fenced: bool,
    /// The broker leads no partition any more, and may stop.
    pub should_shut_down: bool,
    /// How long ago a majority last heard the controller, or the age of a deposal that the broker has not read, if that is more.
    /// The broker's session starts that much earlier than its heartbeat.
    #[serde(default)]
    pub majority_silence_ms: u64,
    /// False for a controller of an earlier release.
    #[serde(default)]
    pub compares_clocks: bool,
    /// The time of day that most brokers have reached. `None` if the controller has heard too few.
    #[serde(default)]
    pub majority_clock_ms: Option<i64>,
    /// The code of its [`Impairment`](crate::image::Impairment), or 0. An impaired broker may be unable to read it in the metadata.
    #[serde(default)]
    pub impairment: i8,
}

/// The state of a partition after AlterPartition, or why it was not changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlteredPartition {
    pub topic_id: Uuid,
    pub partition: PartitionId,
    pub result: Result<PartitionState, ApiError>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PartitionState {
    pub leader: Option<BrokerId>,
    #[serde(with = "number::leader_epoch")]
    pub leader_epoch: LeaderEpoch,
    pub isr: Vec<BrokerId>,
    pub leader_recovery: LeaderRecovery,
    pub partition_epoch: PartitionEpoch,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ElectedPartition {
    pub topic: String,
    pub partition: PartitionId,
    pub result: Result<(), ApiError>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReassignedPartition {
    pub topic: String,
    pub partition: PartitionId,
    pub result: Result<(), ApiError>,
}
