//! The facts that the rules need of a mirror's log. A closed log is opened only if its last state lacks them.

use std::rc::Rc;
use std::time::Duration;

use engine::batch::BatchHeader;
use mirror::Problem;
use mirror::copy::{LogFacts, MirrorLog, problems};
use shard::close_if_unused;
use shard::partition::{Partition, whole_log};
use shard::replication::mirror::log_state;
use types::{Backoff, LeaderEpoch, Offset, Timestamp};

use super::entry::Entry;

/// Pause before the next check of a log that is not ready.
const BACKOFF: Backoff = Backoff::from_millis(5, 2_000);

pub(super) struct OpenLog<'a>(pub &'a Partition);

impl MirrorLog for OpenLog<'_> {
    /// The last epoch outlives its records. An adopted log may have an epoch without any.
    fn has_had_records(&self) -> bool {
        let log = &self.0.log;
        let end = log.end_offset();
        log.start_offset() < end || (end > Offset::ZERO && log.latest_epoch().is_some())
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.0.log.offset_for_leader_epoch(epoch)
    }

    fn tiered_end(&self) -> Option<Offset> {
        let tiered_end = self.0.remote_tier().map(|tier| tier.tiered_end());
        tiered_end.filter(|tiered_end| *tiered_end > self.0.log.start_offset())
    }

    fn delete_retention(&self) -> Option<Duration> {
        let config = self.0.config();
        config
            .cleanup_policy
            .compact
            .then(|| Duration::from_millis(config.delete_retention_ms))
    }
}

pub(super) fn facts(partition: &Partition) -> LogFacts {
    LogFacts {
        start: partition.log.start_offset(),
        end: partition.log.end_offset(),
        last_epoch: partition.last_record_epoch(),
    }
}

/// This does not count as use. Only an append keeps a log open.
pub(super) async fn open(entry: &Entry) -> Result<Rc<Partition>, Problem> {
    let shard = entry.shard();
    shard.visit(&entry.key).await.map_err(|code| {
        match shard.node.log_dirs.iter().any(|(_, dir)| dir.is_full()) {
            true => problems::disk_full(),
            false => problems::local(&format!("cannot open its log ({})", code.name())),
        }
    })
}

/// Tells the rules of a new entry where the log ends. Then the entry looks for its leader on the source.
pub(super) fn load(entry: &Rc<Entry>) {
    if try_load(entry) {
        return;
    }
    let entry = entry.clone();
    reactor::spawn(async move {
        for step in 0.. {
            // The shard may still be applying the image, and have the facts in a moment.
            reactor::sleep(BACKOFF.delay_at(step)).await;
            let _visit = entry.link.worker.visits.reserve(1).await;
            if entry.is_retired() || try_load(&entry) {
                return;
            }
            let is_overdue = BACKOFF.delay_at(step + 1) == BACKOFF.max;
            match open(&entry).await.map(|_held| try_load(&entry)) {
                Ok(true) => return close_if_unused(entry.shard(), &entry.key).await,
                Err(problem) if is_overdue => *entry.blocker.borrow_mut() = Some(problem),
                Ok(false) | Err(_) => {}
            }
        }
    })
    .detach();
}

fn try_load(entry: &Rc<Entry>) -> bool {
    let shard = entry.shard();
    // A follower's log may still change.
    let opened = shard.partitions.opened(&entry.key);
    let has_role = opened.is_none_or(|partition| partition.copies_in(entry.role.epoch));
    let Some(state) = log_state(shard, &entry.key).filter(|_| has_role) else {
        return false;
    };
    let facts = LogFacts {
        start: state.start,
        end: state.end,
        last_epoch: state.last_epoch,
    };
    entry.blocker.take();
    entry.with(|copy| copy.handle_log(facts));
    entry.link.find_leader(entry, reactor::now());
    true
}

/// Does nothing unless the rules need the timestamp of the last batch. A batch that cannot be read has none.
pub(super) async fn read_last_timestamp(entry: &Entry, partition: &Partition) {
    if !entry.with(|copy| copy.needs_last_timestamp()) {
        return;
    }
    let (end, mut timestamp) = (partition.log.end_offset(), Timestamp::NONE);
    if partition.log.local_start_offset() < end
        && let Ok((batch, _)) = whole_log::read_chunk(&partition.log, end.saturating_add(-1), end).await
        && let Some(header) = BatchHeader::peek(&batch)
    {
        timestamp = header.max_timestamp();
    }
    entry.with(|copy| copy.handle_last_timestamp(timestamp));
}
