//! Why a cluster did not do what it was asked, in one line for a person.

use std::io;

use kafka_protocol::protocol::StrBytes;
use net::client::ClientError;
use net::frame_receiver::LostConnection;
use net::sasl::AuthenticationError;
use net::tls::HandshakeError;
use types::ErrorCode;

use super::{Mismatch, NoRegistry};

#[derive(Debug, thiserror::Error)]
pub enum AskError {
    #[error("cannot resolve {address}: {source}")]
    Resolve { address: String, source: io::Error },
    #[error("{address} is no HOST:PORT")]
    Address { address: String },
    #[error("no broker of {bootstrap} can be reached: {source}")]
    Bootstrap {
        bootstrap: String,
        source: Box<AskError>,
    },
    #[error(transparent)]
    Connection(#[from] ClientError),
    #[error("{address}: {cause}")]
    Handshake { address: String, cause: HandshakeError },
    #[error("{address}: {mismatch}")]
    Mismatch { address: String, mismatch: Mismatch },
    #[error("{address} belongs to the cluster {found}, not to {expected}")]
    OtherCluster {
        address: String,
        expected: String,
        found: String,
    },
    #[error("{what}: {}", explained(*.code, .message.as_deref()))]
    Refused {
        what: String,
        code: ErrorCode,
        message: Option<String>,
    },
    /// The cluster's metadata lacks the topic. This is final, unless the topic has just been created.
    #[error("topic {topic}: {}", explained(ErrorCode::UnknownTopicOrPartition, None))]
    NoTopic { topic: String },
    #[error("broker {broker} is not among the cluster's brokers")]
    UnknownBroker { broker: i32 },
    #[error("partition {topic}-{partition} does not exist")]
    UnknownPartition { topic: String, partition: i32 },
    #[error("{topic}-{partition} has no leader now")]
    NoLeader { topic: String, partition: i32 },
    #[error("the answer to {what} lacks {lacks}")]
    Incomplete { what: &'static str, lacks: String },
    #[error("{what}: {source}")]
    Records {
        what: String,
        source: engine::batch::BatchError,
    },
    #[error("cannot build a batch: {0}")]
    Build(#[from] engine::batch::BuildError),
    #[error("a replication factor of {0}: expected 1 or more, or -1 for the broker's default")]
    ReplicationFactor(i16),
    #[error("the broker cannot show {0}: it is not ringlog, or an earlier version")]
    NotShown(&'static str),
    #[error(
        "this cluster has no mirrors: it is not ringlog, or an earlier version; -b names the ringlog cluster that gets the copy"
    )]
    NoMirrors,
    #[error(
        "this cluster has no balancer: it is not ringlog, or an earlier version; `ringlog reassign` balances it, and `ringlog reassign --drain BROKER` empties a broker"
    )]
    NoBalancer,
    #[error(transparent)]
    NoRegistry(NoRegistry),
    #[error("{0}; an earlier try may have succeeded all the same")]
    OutcomeUnknown(Box<AskError>),
}

impl AskError {
    /// Whether the same request may well succeed a moment later: by Kafka's table, and because a cluster may still be starting.
    pub fn is_retriable(&self) -> bool {
        match self {
            // the brokers that are missing may be on their way
            AskError::Refused { code, .. } => {
                code.is_retriable() || *code == ErrorCode::InvalidReplicationFactor
            }
            AskError::NoLeader { .. } | AskError::UnknownBroker { .. } => true,
            // a broker's name is known once its machine or pod is
            AskError::Resolve { .. } => true,
            AskError::Connection(error) => is_lost(error),
            AskError::Bootstrap { source, .. } => source.is_retriable(),
            _ => false,
        }
    }

    /// Whether what was asked for may have been done all the same.
    pub fn leaves_outcome_open(&self) -> bool {
        match self {
            // a controller that stops answers as one that is none, whatever it has written
            AskError::Refused { code, .. } => matches!(
                code,
                ErrorCode::RequestTimedOut | ErrorCode::NetworkException | ErrorCode::NotController
            ),
            AskError::Connection(error) => {
                matches!(
                    error,
                    ClientError::Lost(LostConnection::Io(_)) | ClientError::Timeout(_)
                )
            }
            _ => false,
        }
    }

    /// Whether there is no connection to the broker that was asked, or one that is of no more use.
    pub fn is_lost_connection(&self) -> bool {
        match self {
            AskError::Connection(error) => is_lost(error),
            AskError::Resolve { .. } => true,
            _ => false,
        }
    }

    /// Whether a server took the connection, and then closed it or spoke another protocol.
    pub(super) fn is_cut_off(&self) -> bool {
        use io::ErrorKind::{
            BrokenPipe, ConnectionAborted, ConnectionReset, PermissionDenied, UnexpectedEof,
        };
        match self {
            AskError::Bootstrap { source, .. } => source.is_cut_off(),
            AskError::Connection(ClientError::Lost(_)) => true,
            AskError::Connection(ClientError::Connect { kind, .. }) => matches!(
                kind,
                BrokenPipe | ConnectionAborted | ConnectionReset | PermissionDenied | UnexpectedEof
            ),
            AskError::Connection(ClientError::Authentication { reason, .. }) => {
                matches!(reason, AuthenticationError::Lost(_))
            }
            _ => false,
        }
    }

    /// Whether a server took the connection, and the client has got no token to authenticate with.
    pub(super) fn lacks_token(&self) -> bool {
        matches!(self, AskError::Connection(error) if lacks_token(error))
    }

    /// Whether the client may not describe the cluster or a topic.
    pub(crate) fn is_forbidden(&self) -> bool {
        matches!(
            self.code(),
            Some(ErrorCode::ClusterAuthorizationFailed | ErrorCode::TopicAuthorizationFailed)
        )
    }

    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            AskError::Refused { code, .. } => Some(*code),
            AskError::NoTopic { .. } => Some(ErrorCode::UnknownTopicOrPartition),
            _ => None,
        }
    }
}

fn is_lost(error: &ClientError) -> bool {
    matches!(
        error,
        ClientError::Connect { .. } | ClientError::Lost(LostConnection::Io(_)) | ClientError::Timeout(_)
    ) || lacks_token(error)
}

fn lacks_token(error: &ClientError) -> bool {
    matches!(
        error,
        ClientError::Authentication {
            reason: AuthenticationError::NoToken(_),
            ..
        }
    )
}

/// `Ok` for code 0, otherwise the refusal of `what`.
pub fn refused(what: impl Into<String>, code: i16, message: Option<&StrBytes>) -> Result<(), AskError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(AskError::Refused {
            what: what.into(),
            code,
            message: message
                .map(|message| message.to_string())
                .filter(|message| !message.is_empty()),
        }),
    }
}

/// A string of ours as the protocol's messages take it.
pub fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn explained(code: ErrorCode, message: Option<&str>) -> String {
    let message = message
        .or_else(|| meaning(code))
        .map(|message| message.trim_end_matches('.'));
    match message {
        Some(message) => format!("{}: {message}", code.name()),
        None => code.to_string(),
    }
}

/// Explains an error code for which brokers send no message.
fn meaning(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::OffsetOutOfRange => "the log does not reach there",
        ErrorCode::UnknownTopicOrPartition => "there is no such topic or partition",
        ErrorCode::LeaderNotAvailable => "no leader is elected yet",
        ErrorCode::MessageTooLarge => "the batch is larger than the topic's max.message.bytes",
        ErrorCode::CoordinatorNotAvailable => "no coordinator is available yet",
        ErrorCode::NotEnoughReplicas => "fewer replicas in sync than min.insync.replicas",
        ErrorCode::InvalidTopicException => "no valid topic name",
        ErrorCode::TopicAlreadyExists => "a topic of that name exists",
        ErrorCode::InvalidPartitions => "not a valid number of partitions",
        ErrorCode::InvalidReplicationFactor => "not that many brokers are available",
        ErrorCode::UnknownMemberId => "the group knows no such member; is it still active",
        ErrorCode::NonEmptyGroup => "the group still has members",
        ErrorCode::GroupIdNotFound => "there is no such group",
        ErrorCode::TransactionalIdNotFound => "there is no such transactional id",
        ErrorCode::TransactionalIdAuthorizationFailed => "not allowed on the transactional id",
        ErrorCode::DelegationTokenAuthDisabled => "delegation tokens are disabled in this cluster",
        ErrorCode::DelegationTokenNotFound => "there is no such token, or this user may not see it",
        ErrorCode::DelegationTokenOwnerMismatch => {
            "only its owner, its requester and its renewers may change it"
        }
        ErrorCode::DelegationTokenRequestNotAllowed => {
            "tokens require authentication as a user, and this connection is anonymous (as on a PLAINTEXT listener) or uses a token"
        }
        ErrorCode::DelegationTokenAuthorizationFailed => {
            "a token for another user needs CREATE_TOKENS on that user"
        }
        ErrorCode::DelegationTokenExpired => "it has expired; create a new one",
        ErrorCode::GroupSubscribedToTopic => "the group still consumes the topic",
        ErrorCode::UnsupportedVersion => "the broker does not support this version of the request",
        ErrorCode::ClusterAuthorizationFailed => "not allowed on the cluster",
        ErrorCode::TopicAuthorizationFailed => "not allowed on the topic",
        ErrorCode::GroupAuthorizationFailed => "not allowed on the group",
        ErrorCode::RequestTimedOut => "the broker did not finish in time",
        ErrorCode::NotController => "the broker is not the controller",
        ErrorCode::KafkaStorageError => "the broker cannot use its disk",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_name_kafkas_error_and_its_message_once() {
        // People search for these names; a bare number, or a sentence without the name, sends them nowhere.
        let message = text("Topic 'orders' already exists.");
        let error = refused("topic orders", 36, Some(&message)).unwrap_err();
        assert_eq!(
            error.to_string(),
            "topic orders: TOPIC_ALREADY_EXISTS: Topic 'orders' already exists"
        );
        let error = refused("group g", 69, None).unwrap_err();
        assert_eq!(
            error.to_string(),
            "group g: GROUP_ID_NOT_FOUND: there is no such group"
        );
        let error = refused("group g", 22, None).unwrap_err();
        assert_eq!(error.to_string(), "group g: ILLEGAL_GENERATION (22)");
        assert!(refused("anything", 0, None).is_ok());
    }

    #[test]
    fn lost_connections_and_retriable_codes_are_tried_again() {
        assert!(refused("x", 6, None).unwrap_err().is_retriable());
        assert!(!refused("x", 36, None).unwrap_err().is_retriable());
        let lost = AskError::from(ClientError::Lost(io::ErrorKind::UnexpectedEof.into()));
        assert!(lost.is_retriable() && lost.is_lost_connection());
    }

    #[test]
    fn what_a_starting_cluster_refuses_is_tried_again() {
        // Who pastes the commands of the README starts brokers and creates a topic in the same moment.
        let connect = ClientError::Connect {
            address: "127.0.0.1:9092".to_owned(),
            kind: io::ErrorKind::ConnectionRefused,
        };
        let bootstrap = AskError::Bootstrap {
            bootstrap: "127.0.0.1:9092".to_owned(),
            source: Box::new(connect.into()),
        };
        assert!(bootstrap.is_retriable() && !bootstrap.leaves_outcome_open());
        // the name of a pod that is being created
        let unnamed = AskError::Resolve {
            address: "broker-0.brokers:9092".to_owned(),
            source: io::ErrorKind::NotFound.into(),
        };
        assert!(unnamed.is_retriable() && unnamed.is_lost_connection());
        assert!(AskError::UnknownBroker { broker: 3 }.is_retriable());
        let codes = [5, 6, 14, 15, 16, 38, 41];
        assert!(
            codes
                .iter()
                .all(|code| refused("x", *code, None).unwrap_err().is_retriable())
        );
        // a name that was mistyped is told at once
        let no_topic = AskError::NoTopic {
            topic: "t".to_owned(),
        };
        assert!(!no_topic.is_retriable());
        assert_eq!(no_topic.code(), Some(ErrorCode::UnknownTopicOrPartition));
    }
}
