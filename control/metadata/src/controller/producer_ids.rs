//! Allocates producer ids in blocks, so that a new producer costs no write.
//!
//! Each cluster has a random range of ids, because its logs may get batches from another cluster. Timeline of the loss
//! otherwise: a restored log has sequence 0 of producer 7. A new producer gets id 7, and its first batch is acknowledged as a
//! duplicate. Two clusters that each issue a billion ids overlap with a chance of one in two million.

use std::ops::Range;

use types::{BrokerEpoch, BrokerId, ErrorCode, ProducerId};

use super::decider::{Controller, Decision};
use super::error::ApiError;
use super::request::AllocateProducerIds;
use super::response::{ProducerIdBlock, Response};
use super::tiering::least_new_producer_id;
use crate::image::{BrokerImage, ClusterImage};
use crate::record::{ProducerIdsRecord, Record};

/// Ids per block, as in Kafka. A restarted broker wastes the rest of its block, which is harmless with 2^63
/// ids.
pub const PRODUCER_ID_BLOCK: i32 = 1000;

/// The first id of a new cluster. Kafka and earlier releases begin at 0, and stay below this range. JSON and JavaScript hold
/// numbers up to 2^53 exactly.
const FIRST_IDS: Range<i64> = 1 << 40..1 << 52;
/// The largest random step beyond the ids of another cluster. Hundreds of restores in a row stay below 2^53.
const SKIP_MAX: i64 = 1 << 44;

/// The record with which a new cluster begins at a random id.
pub fn first_producer_ids(random: u64) -> Record {
    continue_at(FIRST_IDS.start + below(FIRST_IDS.end - FIRST_IDS.start, random))
}

/// The record that moves a cluster which began at 0 into the random range, before it gets the batches of a mirror.
pub(super) fn leave_shared_ids(image: &ClusterImage, random: u64) -> Option<Record> {
    (image.next_producer_id().0 < FIRST_IDS.start).then(|| first_producer_ids(random))
}

/// Producers from before a restore may still write with ids below this one, which Kafka issues, too.
pub(super) fn shared_before_restore(image: &ClusterImage) -> ProducerId {
    ProducerId(least_new_producer_id(image).0.min(FIRST_IDS.start))
}

/// The least id that brokers may issue from their blocks. Once a cluster has left the ids that Kafka issues too, it never uses them again.
pub fn least_unshared_producer_id(image: &ClusterImage) -> ProducerId {
    match image.next_producer_id().0 < FIRST_IDS.start {
        true => ProducerId(0),
        false => ProducerId(FIRST_IDS.start),
    }
}

/// The record after which the cluster issues no id below `least`. The step beyond it is random, since other clusters may skip
/// the same ids and write to the same logs, as after two restores from one backup.
pub(super) fn skip_below(least: ProducerId, image: &ClusterImage, random: u64) -> Record {
    let next = image.next_producer_id().0;
    continue_at(match next < least.0 {
        true => least.0.saturating_add(below(SKIP_MAX, random)),
        // It always advances: by that, brokers notice that they must check the blocks that they already have.
        false => next.saturating_add(1),
    })
}

pub(super) fn below(bound: i64, random: u64) -> i64 {
    random.cast_signed().rem_euclid(bound)
}

pub(super) fn continue_at(next: i64) -> Record {
    Record::from(ProducerIdsRecord {
        broker_id: BrokerId(-1),
        next_producer_id: ProducerId(next),
        ..ProducerIdsRecord::default()
    })
}

impl Controller {
    pub(super) fn allocate_producer_ids(
        &self,
        request: &AllocateProducerIds,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        check_broker_epoch(request.broker_id, request.broker_epoch, image)?;
        let first = image.next_producer_id();
        let next = first.0.checked_add(i64::from(PRODUCER_ID_BLOCK)).ok_or_else(|| {
            ApiError::new(
                ErrorCode::UnknownServerError,
                "Exhausted all producerIds as the next block's end producerId has exceeded the int64 type limit",
            )
        })?;
        let record = ProducerIdsRecord {
            broker_id: request.broker_id,
            broker_epoch: request.broker_epoch,
            next_producer_id: ProducerId(next),
            ..ProducerIdsRecord::default()
        };
        Ok(Decision {
            response: Response::AllocateProducerIds(ProducerIdBlock {
                first,
                count: PRODUCER_ID_BLOCK,
            }),
            records: vec![record.into()],
        })
    }
}

/// The broker that sent the request. Rejects an earlier process of it, and a broker that never registered
/// (KIP-380).
pub(super) fn check_broker_epoch(
    id: BrokerId,
    epoch: BrokerEpoch,
    image: &ClusterImage,
) -> Result<&BrokerImage, ApiError> {
    let message = match image.node(id) {
        Some(broker) if broker.epoch == epoch => return Ok(broker),
        Some(broker) => format!(
            "Expected broker epoch {}, but got broker epoch {epoch}",
            broker.epoch
        ),
        None => format!("No broker registration found for broker id {id}"),
    };
    Err(ApiError::new(ErrorCode::StaleBrokerEpoch, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(image: &ClusterImage, record: Record) -> ClusterImage {
        image.apply(&[record]).expect("fits").0
    }

    /// Breaks in production: a cluster issues the ids of a Kafka cluster, or ids that JavaScript rounds.
    #[test]
    fn a_new_cluster_begins_within_its_range() {
        for random in [0, 1, 1 << 52, 1 << 63, u64::MAX] {
            let image = after(&ClusterImage::empty("c"), first_producer_ids(random));
            assert!(FIRST_IDS.contains(&image.next_producer_id().0), "{random}");
        }
    }

    /// Breaks in production: two restores from one backup issue the same ids, or each restored topic uses up a range.
    #[test]
    fn only_the_first_skip_is_random() {
        let least = ProducerId(5000);
        let skipped = |image: &ClusterImage, random| after(image, skip_below(least, image, random));
        let empty = ClusterImage::empty("c");
        assert_eq!(skipped(&empty, 7).next_producer_id(), ProducerId(5007));
        assert_eq!(skipped(&empty, 900).next_producer_id(), ProducerId(5900));
        assert_eq!(
            skipped(&skipped(&empty, 7), 900).next_producer_id(),
            ProducerId(5008)
        );
    }
}
