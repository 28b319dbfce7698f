//! Fetch without copying records: v4 to v18.

mod consumer_response;
mod replica_request;
mod replica_response;
mod request;
mod response;

pub use consumer_response::{ConsumerFetchResponse, ConsumerFetchedPartition};
pub use replica_request::{REPLICA_FETCH_VERSION, ReplicaFetch, ReplicaFetchPartition};
pub use replica_response::{ReplicaFetchResponse, ReplicaFetchedPartition};
pub use request::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic};
pub use response::{
    AbortedTransaction, EpochEndOffset, FetchPartitionResponse, FetchResponse, FetchTopicResponse, StreamPart,
};
pub use wire::messages::{LeaderIdAndEpoch, NodeEndpoint};

/// The first flexible version.
const FLEXIBLE_SINCE: i16 = 12;
/// The tag of [`FetchRequest::stream_limit`], and of [`StreamPart`] in a response.
const STREAM_TAG: u32 = 10_204;
/// The first version that names topics by id.
pub const TOPIC_ID_SINCE: i16 = 13;

/// Converts a size or a wait for a field of a request. Too large an amount becomes the field's maximum.
pub fn to_i32(amount: impl TryInto<i32>) -> i32 {
    amount.try_into().unwrap_or(i32::MAX)
}
