//! Decides how a batch becomes durable.
//!
//! One write of the journal serves all logs, but the disk gets its bytes a second time for the segments. A write to the segment costs an
//! operation for each log, so it must cover enough bytes. The batches that wait show which of the two the disk lacks.

use super::config::Durability;
use super::disk_speed::DiskKind;
use super::handle::Log;
use super::segment_syncs::Waiting;
use super::state::State;
use crate::journal::{Journal, JournalConfig};

/// With at most this many active logs, a sync of each costs less than writing their small batches twice. Measured with four; the number
/// is a guess.
const FEW_LOGS_MAX: usize = 16;
/// Four logs with 76 KiB in flight each are as fast without the journal as with it, and the disk gets half of the bytes.
const BACKLOG_PART_BESIDE_OTHERS: u64 = 4;
/// Where both routes share a load, the journal has one in so many of the waiting bytes. AWS's default disk then reaches both its limits.
const JOURNAL_PART: u64 = 5;
/// They share it from this part of a large batch for each active log.
const SHARED_FROM_PART: u64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// Into the journal's next frame. The segment gets the batch later.
    Journal,
    /// Into the tail, until the log's next write. A sync follows that write, or a receipt in a reused segment.
    Segment,
    /// Into the segment's file at once.
    PageCache,
}

/// The part of a log's state that only the choice of routes needs.
#[derive(Debug, Default)]
pub(crate) struct Routing {
    /// See [`Log::set_journal_bypassed`].
    is_journal_bypassed: bool,
    /// The batches that wait for the next write of the segment. They count in the [`Load`].
    waiting: Option<Waiting>,
}

impl Routing {
    pub(super) fn add_waiting(&mut self, journal: &Journal, bytes: u64) {
        journal.segment_syncs().add_waiting(&mut self.waiting, bytes);
    }

    pub(super) fn write_began(&mut self) {
        self.waiting = None;
    }
}

/// The write load of the logs of one journal.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Load {
    /// Logs that were written recently.
    pub(crate) active_logs: usize,
    /// Bytes of batches that wait for the journal, or for a write to their segment.
    pub(crate) waiting_bytes: u64,
    /// The part of them that waits for the journal.
    pub(crate) journal_bytes: u64,
    /// Syncs of several logs keep the disk busy.
    pub(crate) syncs_overlap: bool,
    /// `None` while nothing waits.
    pub(crate) disk: Option<DiskKind>,
}

/// The state of the batch's own log, as far as it affects the route.
#[derive(Clone, Copy, Debug, Default)]
struct Facts {
    is_content_with_page_cache: bool,
    /// A direct write is in flight, or the segment is reused.
    is_file_held: bool,
    /// The batch is part of a backlog, or no frame can describe it.
    must_bypass_journal: bool,
    takes_receipts: bool,
    /// The segment takes nothing until its file is cut, and the next one begun.
    is_ending_reuse: bool,
    /// Every commit waits for the segment anyway.
    has_gap: bool,
    /// A sync would have to wait for the checkpoint.
    is_in_checkpoint: bool,
    was_written_directly: bool,
    /// Bytes that its producers had in flight at its last direct write.
    in_flight_bytes: u64,
}

impl Load {
    pub(crate) fn has_few_logs(&self) -> bool {
        self.active_logs <= FEW_LOGS_MAX
    }

    /// Whether the disk limits the producers.
    pub(crate) fn is_behind(&self, config: &JournalConfig) -> bool {
        self.waiting_bytes >= config.backlog_bytes
    }

    /// Whether a log whose producers have this many bytes in flight should sync all its batches itself. Fewer suffice beside a few other
    /// busy logs, because the disk then has work while this one waits for its producers.
    pub(crate) fn favours_own_syncs(&self, in_flight_bytes: u64, config: &JournalConfig) -> bool {
        let alone = config.direct_backlog_bytes;
        let is_beside_others = self.has_few_logs() && self.syncs_overlap;
        in_flight_bytes >= alone || is_beside_others && in_flight_bytes >= alone / BACKLOG_PART_BESIDE_OTHERS
    }
}

fn choose(batch_bytes: usize, log: &Facts, load: &Load, config: &JournalConfig) -> Route {
    if log.is_content_with_page_cache {
        return if log.is_file_held {
            Route::Segment
        } else {
            Route::PageCache
        };
    }
    let is_own_write_due = log.must_bypass_journal
        || batch_bytes >= config.direct_bytes
        || load.favours_own_syncs(log.in_flight_bytes, config);
    let is_large = batch_bytes >= config.direct_behind_bytes;
    let is_worth_a_write = batch_bytes >= config.receipt_bytes;
    let is_disk_behind = load.is_behind(config);
    let large_for_each_log = load.active_logs as u64 * config.direct_behind_bytes as u64;
    // Segments alone would use up the disk's operations, and the journal alone its bytes.
    let is_shared = is_disk_behind
        && load.disk == Some(DiskKind::Network)
        && is_worth_a_write
        && !(is_large || load.has_few_logs() || log.is_in_checkpoint)
        && (large_for_each_log / SHARED_FROM_PART..large_for_each_log).contains(&load.waiting_bytes);
    let is_written_anyway = log.was_written_directly || !load.has_few_logs();
    match () {
        () if is_own_write_due => Route::Segment,
        () if log.is_ending_reuse => Route::Journal,
        () if load.disk == Some(DiskKind::Slow) && !is_large => Route::Journal,
        () if is_shared && (log.has_gap || JOURNAL_PART * load.journal_bytes > load.waiting_bytes) => {
            Route::Segment
        }
        () if is_shared => Route::Journal,
        () if log.takes_receipts && is_worth_a_write => Route::Segment,
        // Small batches still go through the journal, so that the next sync closes the gap.
        () if log.has_gap && is_large => Route::Segment,
        () if log.is_in_checkpoint => Route::Journal,
        () if is_large && (is_written_anyway || is_disk_behind) => Route::Segment,
        // On a local disk, small syncs would only wait behind the large writes of the other logs.
        () if load.disk == Some(DiskKind::Local) && !load.has_few_logs() => Route::Journal,
        // A log's write takes about twice what waits for it on average.
        () if is_disk_behind && 2 * load.waiting_bytes >= large_for_each_log => Route::Segment,
        () => Route::Journal,
    }
}

impl Log {
    /// Makes batches of any size go only to their segment, as large ones do. For a replica that copies a backlog: the producers of
    /// all other logs would wait for its bytes in the journal.
    pub fn set_journal_bypassed(&self, is_bypassed: bool) {
        self.inner.state.borrow_mut().routing.is_journal_bypassed = is_bypassed;
    }
}

impl State {
    /// The route of the next batch. `gap`: the offsets between the log's end and the batch.
    pub(super) fn route(&self, batch_bytes: usize, gap: i64) -> Route {
        let Some(journal) = self.journal.as_ref().map(|port| &port.journal) else {
            return Route::PageCache; // its commit syncs the segment
        };
        let tail = &self.active.tail;
        let facts = Facts {
            is_content_with_page_cache: self.config.durability == Durability::PageCache,
            is_file_held: tail.is_being_written() || self.active.reused.is_some(),
            must_bypass_journal: self.routing.is_journal_bypassed
                || u32::try_from(gap).is_err()
                || !journal.has_frame_for(batch_bytes),
            takes_receipts: self.can_write_with_receipt(),
            is_ending_reuse: self.must_end_reuse(),
            has_gap: self.flush.has_gap(),
            is_in_checkpoint: self.flush.is_in_checkpoint(),
            was_written_directly: tail.is_past_page_cache(),
            in_flight_bytes: tail.backlog_bytes(),
        };
        choose(batch_bytes, &facts, &journal.load(), journal.config())
    }
}

#[cfg(test)]
mod tests {
    use super::Route::{Journal, PageCache, Segment};
    use super::*;

    const KIB: u64 = 1 << 10;

    fn log(change: fn(&mut Facts)) -> Facts {
        let mut facts = Facts::default();
        change(&mut facts);
        facts
    }

    /// Breaks in production: a disk that limits bytes gets each one twice, or one that limits operations gets a write for each batch.
    #[test]
    fn the_route_follows_the_batch_its_log_and_the_load() {
        let plain = Facts::default();
        let load = |active_logs, waiting_kib| Load {
            active_logs,
            waiting_bytes: waiting_kib * KIB,
            ..Load::default()
        };
        let cloud = |waiting_kib, journal_kib| Load {
            journal_bytes: journal_kib * KIB,
            disk: Some(DiskKind::Network),
            ..load(100, waiting_kib)
        };
        let (idle, overlapping) = (
            load(1, 0),
            Load {
                syncs_overlap: true,
                ..load(4, 0)
            },
        );
        let page_cache = log(|log| log.is_content_with_page_cache = true);
        let held = Facts {
            is_file_held: true,
            ..page_cache
        };
        let (gap, checkpoint) = (
            log(|log| log.has_gap = true),
            log(|log| log.is_in_checkpoint = true),
        );
        let (reused, busy) = (
            log(|log| log.takes_receipts = true),
            log(|log| log.in_flight_bytes = 64 * KIB),
        );
        let cases = [
            ("a light load", 64, plain, idle, Journal),
            ("a huge batch", 512, checkpoint, idle, Segment),
            ("no fsync", 512, page_cache, idle, PageCache),
            ("no fsync, during a direct write", 1, held, idle, Segment),
            (
                "a backlog",
                1,
                log(|log| log.must_bypass_journal = true),
                idle,
                Segment,
            ),
            ("a reused segment", 12, reused, idle, Segment),
            ("a small batch in it", 11, reused, idle, Journal),
            (
                "the end of its reuse",
                64,
                Facts {
                    is_ending_reuse: true,
                    ..reused
                },
                idle,
                Journal,
            ),
            ("after a gap", 32, gap, idle, Segment),
            ("a small batch after a gap", 31, gap, idle, Journal),
            (
                "after a direct write",
                32,
                log(|log| log.was_written_directly = true),
                idle,
                Segment,
            ),
            ("many logs", 32, plain, load(17, 0), Segment),
            ("during a checkpoint", 64, checkpoint, load(100, 4_000), Journal),
            ("one busy log", 15, busy, idle, Journal),
            ("a few busy logs", 15, busy, overlapping, Segment),
            (
                "much in flight",
                1,
                log(|log| log.in_flight_bytes = 256 * KIB),
                idle,
                Segment,
            ),
            (
                "a few logs with little in flight",
                15,
                plain,
                load(6, 150),
                Journal,
            ),
            ("bytes are the limit", 15, plain, load(100, 1_600), Segment),
            (
                "but not on a local disk",
                15,
                plain,
                Load {
                    disk: Some(DiskKind::Local),
                    ..load(100, 1_600)
                },
                Journal,
            ),
            ("also for small batches", 2, plain, load(100, 4_000), Segment),
            (
                "operations would be the limit",
                15,
                plain,
                load(100, 1_500),
                Journal,
            ),
            ("both are the limit", 15, plain, cloud(1_500, 301), Segment),
            (
                "the journal lacks its part",
                15,
                plain,
                cloud(1_500, 300),
                Journal,
            ),
            ("also in a reused segment", 15, reused, cloud(1_500, 300), Journal),
            ("but not after a gap", 15, gap, cloud(1_500, 300), Segment),
            ("enough for each log", 15, plain, cloud(3_200, 0), Segment),
            ("too little for each log", 15, plain, cloud(799, 799), Journal),
            ("too small for a write", 11, plain, cloud(1_500, 1_500), Journal),
            (
                "few operations",
                15,
                reused,
                Load {
                    disk: Some(DiskKind::Slow),
                    ..load(100, 4_000)
                },
                Journal,
            ),
            ("a thousand logs", 2, plain, load(1_000, 4_000), Journal),
        ];
        for (case, batch_kib, log, load, expected) in cases {
            let route = choose(batch_kib * KIB as usize, &log, &load, &JournalConfig::default());
            assert_eq!(route, expected, "{case}");
        }
    }
}
