//! Keeps committed records that a follower must discard, if the leader cannot read them.
//!
//! Timeline of the loss that this prevents: a bit flips in the log of the only in-sync replica, and nobody reads that batch. A follower
//! discards its log, for a repair or after a purge. Its new copy then stops at that batch, of which it had the last intact copy.
//!
//! So the follower waits while the leader takes the batch from it (`super::salvage`). If the leader cannot, the follower saves a file.

use std::io;
use std::time::Duration;

use engine::batch::Batches;
use engine::format::BadRange;
use engine::planted::{self, Bug};
use types::Offset;

use super::refetch::{Answer, Refetch, RefetchError};
use super::{room, saved_records};

/// Pause before the next fetch, after the leader has sent nothing although it has records. It may be throttled.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The follower waits this long for the leader's repair of one range. A guess: the leader may read a whole segment twice.
const REPAIR_MAX: Duration = Duration::from_secs(60);
const CHECK_REPAIR_EVERY: Duration = Duration::from_secs(1);

impl Refetch<'_> {
    /// Call it before the records from `from` on are discarded. Unless two other replicas are in sync, it reads them from the leader, and
    /// saves them from the first offset on at which that fails.
    #[reactor::boxed(?Send)]
    pub(super) async fn keep_last_copy(&mut self, from: Offset) -> Result<(), RefetchError> {
        let (shard, partition) = (self.shard, self.partition);
        let in_sync_count = (shard.image())
            .partition(partition.id.topic_id, partition.id.partition)
            .map_or(0, |state| {
                state.isr.iter().filter(|id| **id != shard.node.id).count()
            });
        if in_sync_count > 1 || planted::is(Bug::LastCopyDiscarded) {
            return Ok(());
        }
        let Some(damaged) = self.first_unreadable(from).await? else {
            return Ok(());
        };
        let admit = |records: &[u8]| match room::claim(shard, partition, records) {
            true => Ok(()),
            false => Err(io::Error::from(io::ErrorKind::StorageFull)),
        };
        let saved = saved_records::save(&partition.log, damaged, admit).await;
        if let Some(path) = saved.map_err(RefetchError::Save)? {
            tracing::error!(topic = %partition.topic, partition = partition.id.partition.0, offset = %damaged, path = %path.display(),
                "the leader cannot read records that this replica must discard: saved them in a file");
        }
        Ok(())
    }

    /// The first offset from `from` on that this log has on its disk, and at which the leader's log stays damaged.
    async fn first_unreadable(&mut self, from: Offset) -> Result<Option<Offset>, RefetchError> {
        let (partition, log) = (self.partition, &self.partition.log);
        let tiered_end = log.remote_part().map_or(from, |part| part.end);
        let mut next = from.max(tiered_end).max(log.local_start_offset());
        let mut damaged_since = None;
        while next < log.end_offset() {
            let is_own_damage = |range: &BadRange| (range.first_offset..range.next_offset).contains(&next);
            if let Some(range) = log.bad_ranges().into_iter().find(is_own_damage) {
                next = range.next_offset;
                continue;
            }
            if partition.leader_epoch() != self.epoch.0 || log.fault().is_some() {
                return Err(RefetchError::Superseded);
            }
            partition.mark_used();
            match self.fetch(next).await {
                Ok(Answer::Records(records)) => {
                    damaged_since = None;
                    let last = Batches::new(&records).map_while(Result::ok).last();
                    next = last.map_or(next, |batch| batch.next_offset()).max(next.next());
                }
                Ok(Answer::Nothing) => match self.leader_log_start {
                    Some(start) if start > next => next = start,
                    _ => break,
                },
                Err(RefetchError::NoRecords) if next >= self.leader_high_watermark => break,
                Err(RefetchError::NoRecords) => reactor::sleep(RETRY_AFTER).await,
                Err(RefetchError::LeaderDamaged) => {
                    let now = reactor::now();
                    if now.saturating_since(*damaged_since.get_or_insert(now)) >= REPAIR_MAX {
                        return Ok(Some(next));
                    }
                    reactor::sleep(CHECK_REPAIR_EVERY).await;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}
