//! Why the registry cannot answer, and the error that its client gets.

use node::RegistryUnavailable;
use registry::Code;
use types::{BrokerId, ErrorCode};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RegistryError {
    #[error("The topic _schemas has no leader")]
    NoLeader,
    #[error("The new leader of _schemas waits for its in-sync replicas")]
    Unsettled,
    #[error("No controller answers whether the topic _schemas exists")]
    NoController,
    #[error("Broker {}, the leader of _schemas, cannot be reached: {}", .0.0, .1)]
    Unreachable(BrokerId, String),
    #[error("This broker is still reading the topic _schemas")]
    Behind,
    #[error(
        "The topic _schemas has records that are not committed: a replica is slow, or a producer has an open transaction"
    )]
    LogMoved,
    #[error("The topic _schemas has {0} in-sync replicas, and its min.insync.replicas is {1}")]
    TooFewInSync(usize, usize),
    #[error("The topic _schemas cannot be created: {0}")]
    NotCreated(String),
    #[error("Broker {}, the leader of _schemas, cannot use its log: {}", .0.0, .1)]
    Log(BrokerId, ErrorCode),
    #[error("The leader of _schemas or its replicas did not answer in time")]
    TimedOut,

    #[error("The schema registry has too many requests: try again")]
    Busy,
    #[error(
        "The topic _schemas has {0} partitions, and the schema registry needs exactly one: save its records, delete it, and produce them \
         in their order to a compacted topic of that name with one partition"
    )]
    Partitions(usize),
    #[error("Retention would delete schemas from the topic _schemas: set its cleanup.policy to compact")]
    Retention,
    #[error(
        "Broker {} leads _schemas, and its schema registry is off: set ringlog.schema.registry=true on all brokers", .0.0
    )]
    Off(BrokerId),
    #[error("Broker {} leads _schemas, and its release of ringlog has no schema registry: upgrade it", .0.0)]
    EarlierRelease(BrokerId),
    #[error(
        "Broker {} leads _schemas, and does not recognise this broker: set the same ringlog.cluster.secret on all brokers", .0.0
    )]
    NotRecognised(BrokerId),
    #[error("A batch of _schemas is damaged on its leader's disk: let another replica lead the topic")]
    Damaged,
    #[error("The disk of broker {}, the leader of _schemas, is full: try again when it has free space", .0.0)]
    DiskFull(BrokerId),
    #[error("The change is too large for the topic _schemas: {0}")]
    TooLarge(String),
    #[error("The topic _schemas does not take the change: {0}")]
    NotAppended(String),
    #[error(
        "The schema registry is read-only, because _schemas is a mirror of link {0}: make the change in the source's registry, or run \
         `ringlog mirror promote {0}`"
    )]
    Mirror(String),
    #[error("The schema registry is read-only until link {0} has promoted the topic _schemas: try again")]
    Promoting(String),
    #[error(
        "The topic _schemas was deleted, and link {0} copies it anew: try again, or exclude it with `ringlog mirror alter {0}`"
    )]
    MirrorAwaited(String),
    #[error("{0}. The change may have been made")]
    Uncertain(Box<RegistryError>),
}

impl RegistryError {
    /// For an error of the leader's shard.
    pub fn of_log(leader: BrokerId, code: ErrorCode) -> RegistryError {
        match code {
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::UnknownTopicId
            | ErrorCode::UnknownTopicOrPartition => RegistryError::NoLeader,
            ErrorCode::ClusterAuthorizationFailed => RegistryError::NotRecognised(leader),
            ErrorCode::CorruptMessage => RegistryError::Damaged,
            _ => RegistryError::Log(leader, code),
        }
    }

    pub fn malformed(leader: BrokerId) -> RegistryError {
        RegistryError::Unreachable(leader, "its answer is malformed".to_owned())
    }

    /// Whether an election or a start ends it, so that the request should wait.
    pub fn may_pass(&self) -> bool {
        matches!(
            self,
            RegistryError::NoLeader
                | RegistryError::Unsettled
                | RegistryError::NoController
                | RegistryError::Unreachable(..)
                | RegistryError::Behind
                | RegistryError::LogMoved
                | RegistryError::TooFewInSync(..)
                | RegistryError::NotCreated(_)
                | RegistryError::Log(..)
                | RegistryError::TimedOut
        )
    }

    fn code(&self) -> Code {
        match self {
            RegistryError::NoLeader | RegistryError::Unsettled | RegistryError::NoController => {
                Code::NoLeader
            }
            RegistryError::Unreachable(..)
            | RegistryError::Off(_)
            | RegistryError::EarlierRelease(_)
            | RegistryError::NotRecognised(_) => Code::Forwarding,
            RegistryError::Behind
            | RegistryError::LogMoved
            | RegistryError::TimedOut
            | RegistryError::Uncertain(_) => Code::Timeout,
            RegistryError::TooFewInSync(..)
            | RegistryError::NotCreated(_)
            | RegistryError::Log(..)
            | RegistryError::Partitions(_)
            | RegistryError::Retention
            | RegistryError::Damaged
            | RegistryError::DiskFull(_)
            | RegistryError::NotAppended(_) => Code::Store,
            RegistryError::TooLarge(_) => Code::TooLarge,
            RegistryError::Mirror(_) => Code::OperationNotPermitted,
            // These do not wait in the broker: a forwarded write would delay the registrations of known schemas behind it.
            RegistryError::Busy | RegistryError::Promoting(_) | RegistryError::MirrorAwaited(_) => {
                Code::Unavailable
            }
        }
    }
}

impl From<RegistryError> for RegistryUnavailable {
    fn from(error: RegistryError) -> RegistryUnavailable {
        RegistryUnavailable::new(error.code(), error.to_string())
    }
}
