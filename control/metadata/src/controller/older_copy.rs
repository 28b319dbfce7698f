//! Continues a cluster from an older copy of its metadata, whose later records are lost.
//!
//! The partitions' logs have outlived those records. Timeline of the loss without a gap: the copy has leader epoch 2, and the logs have
//! batches of epoch 6. The leader rejects all writes, and followers take their own batches for damage. Or a new producer gets the id of an
//! earlier one, and its first batch is acknowledged as a duplicate.

use std::ops::Range;

use types::{LeaderEpoch, PartitionEpoch};

use super::producer_ids::{below, continue_at};
use crate::image::{ClusterImage, PartitionImage};
use crate::record::Record;

/// Covers ten elections of a partition per hour, for a year.
const EPOCHS_LEFT_OUT: i32 = 100_000;
/// Covers a million blocks.
const PRODUCER_IDS_LEFT_OUT: i64 = 1 << 30;
/// The ids that a start skips: at least a thousand blocks. Two starts from one copy that each issue 10,000 ids overlap with a chance of
/// one in 13,000. Several skips in a row stay within the 2^30 ids that EndTxn recognises as this cluster's own.
const PRODUCER_IDS_LEFT_OUT_AT_START: Range<i64> = 1 << 20..1 << 28;

/// The record with which a process that has just started takes over a log. That log may come from a backup, and nothing in it shows so.
///
/// The step is random, because the lost records may begin with a start from the same state.
pub(crate) fn skip_producer_ids_at_start(image: &ClusterImage, random: u64) -> Record {
    let Range { start, end } = PRODUCER_IDS_LEFT_OUT_AT_START;
    let step = start + below(end - start, random);
    continue_at(image.next_producer_id().0.saturating_add(step))
}

/// The records that skip the leader epochs and producer ids which the lost records may have issued.
pub(crate) fn skip_lost_numbers(image: &ClusterImage) -> Vec<Record> {
    let mut records = Vec::new();
    for topic in image.topics() {
        for (id, partition) in &topic.partitions {
            let later = PartitionImage {
                leader_epoch: LeaderEpoch(partition.leader_epoch.0.saturating_add(EPOCHS_LEFT_OUT)),
                partition_epoch: PartitionEpoch(partition.partition_epoch.0.saturating_add(EPOCHS_LEFT_OUT)),
                ..PartitionImage::clone(partition)
            };
            records.push(Record::from(later.to_record(topic.id, *id)));
        }
    }
    if !records.is_empty() {
        records.push(continue_at(
            image.next_producer_id().0.saturating_add(PRODUCER_IDS_LEFT_OUT),
        ));
    }
    records
}
