//! Produce without copying records: v3 to v13.

mod refusals;
mod request;
mod response;
mod single;

pub use refusals::Refusals;
pub use request::{ProducePartition, ProduceRequest, ProduceTopic};
pub use response::{BatchIndexError, ProducePartitionResponse, ProduceResponse, ProduceTopicResponse};
pub use single::{SingleProduce, SingleResponse};
pub use wire::messages::LeaderIdAndEpoch;

/// The first flexible version.
pub(crate) const FLEXIBLE_SINCE: i16 = 9;
/// The first version that names topics by id.
const TOPIC_ID_SINCE: i16 = 13;
