//! Kafka's vocabulary without I/O: a type for each kind of id, epoch, offset and partition, and the error codes.
//!
//! The broker decides which error gets which code.

mod access;
mod backoff;
pub mod base64;
mod cluster;
mod error_code;
mod lean;
mod log;
mod number;
mod partition;
mod planted;
mod principal;
pub mod printable;
mod refusal;
mod request_of;
mod sasl;
mod stop_check;
mod store_status;
pub mod utc;
pub mod utf_16;
mod uuid_text;

pub use access::{AclOperation, CLUSTER_NAME, PatternType, PermissionType, ResourceType};
pub use backoff::Backoff;
pub use cluster::{BrokerEpoch, BrokerId, ControllerEpoch, DirectoryId};
pub use error_code::ErrorCode;
pub use lean::{LeanCollect, LeanSort};
pub use log::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};
pub use partition::{PartitionEpoch, PartitionId, TopicIdPartition, TopicPartition};
pub use principal::{NoPrincipal, Principal};
pub use refusal::Refusal;
pub use request_of::RequestOf;
pub use sasl::{SaslCredentials, SaslMechanism, ScramHash};
pub use stop_check::{StopCheck, StopCost, StopQuestion};
pub use store_status::{BrokerStore, StoreAction, StoreStatus};
pub use uuid_text::UuidText;
