//! Gives the batches that were sent behind a refused one the same error.
//!
//! Timeline of the duplicates otherwise: a partition lacks replicas, and refuses a batch. A follower returns. The next batch of
//! that producer is on its way already, and gets OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then begins a new epoch, and sends all
//! unacknowledged batches again. The other partitions take them for new ones, although they may have stored them.

use std::cell::RefCell;
use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use reactor::Instant;
use types::ErrorCode;

use super::{ProducePartitionResponse, ProduceResponse};

/// Longer than a round trip. After it, the client has sent its batch in knowledge of the refusal, and the gap is real.
const KEEP: Duration = Duration::from_secs(1);
/// Bounds the memory of a connection.
const COUNT_MAX: usize = 1024;

/// The partitions that have just refused a batch of one connection, by a hash of their names.
#[derive(Debug, Default)]
pub struct Refusals(RefCell<HashMap<u64, (Instant, ErrorCode)>>);

impl Refusals {
    /// Notes the refusals in a response, and replaces the errors that follow from earlier ones. `now`: when its request arrived.
    pub fn apply(&self, now: Instant, response: &mut ProduceResponse) {
        let mut refused = self.0.borrow_mut();
        for topic in &mut response.topics {
            for partition in &mut topic.partitions {
                if partition.error.is_ok() && refused.is_empty() {
                    continue;
                }
                let names = (topic.name.as_bytes(), topic.topic_id, partition.index);
                let key = BuildHasherDefault::<DefaultHasher>::default().hash_one(names);
                let is_recent = |at: Instant| now.saturating_since(at) < KEEP;
                match partition.error {
                    code @ (ErrorCode::NotLeaderOrFollower
                    | ErrorCode::NotEnoughReplicas
                    | ErrorCode::KafkaStorageError) => {
                        if refused.len() >= COUNT_MAX {
                            refused.retain(|_, (at, _)| is_recent(*at));
                        }
                        if refused.len() < COUNT_MAX || refused.contains_key(&key) {
                            refused.insert(key, (now, code));
                        }
                    }
                    ErrorCode::OutOfOrderSequenceNumber => {
                        if let Some((_, code)) = refused.get(&key).filter(|(at, _)| is_recent(*at)) {
                            *partition = ProducePartitionResponse::refused(partition.index, *code);
                        }
                    }
                    _ => {}
                }
            }
        }
        if !refused.is_empty() && !refused.values().any(|(at, _)| now.saturating_since(*at) < KEEP) {
            *refused = HashMap::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::ProduceTopicResponse;
    use super::*;

    /// Breaks in production: an idempotent producer of librdkafka stores records twice after a restart of the cluster.
    #[test]
    fn a_gap_behind_a_refusal_gets_its_error() {
        let refusals = Refusals::default();
        let answer = |ms, index, error| {
            let mut response = ProduceResponse::default();
            response.topics.push(ProduceTopicResponse {
                partitions: vec![ProducePartitionResponse::refused(index, error)],
                ..ProduceTopicResponse::default()
            });
            refusals.apply(Instant::default() + Duration::from_millis(ms), &mut response);
            response.topics[0].partitions[0].error
        };
        let (gap, short) = (ErrorCode::OutOfOrderSequenceNumber, ErrorCode::NotEnoughReplicas);
        assert_eq!(answer(0, 0, gap), gap);
        assert_eq!(answer(0, 0, short), short);
        assert_eq!(answer(1, 1, gap), gap, "another partition");
        assert_eq!(answer(999, 0, gap), short);
        assert_eq!(answer(1000, 0, gap), gap, "a gap that lasts is real");
        assert!(refusals.0.borrow().is_empty());
    }
}
