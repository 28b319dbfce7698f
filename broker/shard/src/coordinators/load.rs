//! Loads a coordinator: replays its partition from the start.

use coordinator::TransactionResult;
use engine::batch::{Batch, BatchError, ControlRecordType, MAX_DECOMPRESSED_BYTES};
use engine::planted::{self, Bug};

use super::host::Host;
use super::hosts::Hosted;
use crate::partition::Partition;
use crate::partition::whole_log::{WholeLogError, each_batch};
use crate::shard::Shard;

/// Replays every record of the log, also those above the high watermark: they may be acknowledged. The coordinator starts when
/// the high watermark has passed them. A record that cannot be decoded is skipped with a warning, as in Kafka: the other groups of
/// the partition must be served. So is a damaged range that no replica can repair.
pub(super) async fn replay<C: Hosted>(
    shard: &Shard,
    host: &Host<C>,
    partition: &Partition,
) -> Result<(), WholeLogError> {
    let is_lost = |offset| {
        !partition.log.is_replicated()
            || shard.replication.damaged.is_given_up(&partition.id, offset)
            || planted::is(Bug::RepairableRangeSkipped)
    };
    each_batch(partition, is_lost, |batch| replay_batch(host, partition, batch)).await
}

fn replay_batch<C: Hosted>(
    host: &Host<C>,
    partition: &Partition,
    batch: &Batch<'_>,
) -> Result<(), BatchError> {
    if host.is_stopped() {
        return Ok(()); // unloaded while the log was read
    }
    let attributes = batch.attributes();
    let records = batch.records(MAX_DECOMPRESSED_BYTES)?;
    let producer = batch.producer().map(|producer| producer.id);
    let transaction = producer.filter(|_| attributes.is_transactional());
    for record in records.iter() {
        let record = record?;
        let key = record.key.unwrap_or_default();
        if attributes.is_control() {
            let result = match ControlRecordType::parse(key)? {
                ControlRecordType::Commit => TransactionResult::Commit,
                ControlRecordType::Abort => TransactionResult::Abort,
                _ => continue,
            };
            if let Some(producer) = producer {
                host.with_coordinator(|coordinator| coordinator.replay_marker(producer, result));
            }
            continue;
        }
        let replayed =
            host.with_coordinator(|coordinator| coordinator.replay(transaction, key, record.value));
        if let Err(error) = replayed {
            tracing::warn!(
                topic = C::TOPIC,
                partition = partition.id.partition.0,
                offset = record.offset.0,
                %error,
                "skipping a record"
            );
        }
    }
    Ok(())
}
