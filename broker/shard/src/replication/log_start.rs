//! Syncs a follower's new log start, and then reports it to the leader.
//!
//! Timeline of the loss if the follower reported it earlier: the leader answers DeleteRecords, and all brokers lose power. The
//! follower starts with its old log start, becomes the leader, and serves the deleted records.

use std::rc::Rc;

use super::fetchers::Fetcher;
use crate::partition::Partition;
use crate::shard::Shard;

/// Does nothing if the log start is on the disk. Replication continues during the sync. After a failure, the leader's next
/// response for the partition starts another attempt, and each DeleteRecords causes such a response.
pub(super) fn sync_and_report(shard: &Rc<Shard>, fetcher: &Rc<Fetcher>, partition: &Rc<Partition>) {
    if partition.log.durable_start_offset() >= partition.log.start_offset() {
        return;
    }
    let (shard, fetcher, partition) = (shard.clone(), fetcher.clone(), partition.clone());
    fetcher.work_begins();
    reactor::spawn(async move {
        match partition.log.sync_start().await {
            Ok(()) => fetcher.with(&partition.id, |follower| follower.handle_durable_start(&partition.log)),
            Err(fault) => {
                tracing::debug!(topic = %partition.topic, partition = partition.id.partition.0, %fault, "cannot sync the log start offset");
                shard.disk_failed(&partition);
            }
        }
        fetcher.work_ends();
    })
    .detach();
}
