//! Decides how a batch becomes durable.
//!
//! One write of the journal serves all logs, but the disk gets its bytes a second time for the segments. A write to the segment costs an
//! operation for each log, so it must cover enough bytes. The batches and reads that wait show which of the two the disk lacks.

use crate::journal::config::JournalConfig;

/// With more active logs, large batches bypass even a journal that keeps up: a new topic would write most bytes twice. A guess.
const FEW_LOGS_MAX: usize = 16;
/// A log is light if the average log has this many times its bytes waiting.
const LIGHT_PART: u64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// Into the journal's next frame. The segment gets the batch later.
    Journal,
    /// Into the tail, until the log's next write. A sync follows that write, or a receipt in a reused segment.
    Segment,
    /// Into the segment's file at once.
    PageCache,
}

/// The load on the disk of a log directory, from all shards.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Load {
    /// Logs that were written recently.
    pub(super) active_logs: usize,
    /// Bytes of batches that wait for the journal, or for a write to their segment.
    pub(crate) waiting_bytes: u64,
    /// Consumers wait for the disk.
    pub(crate) reads_wait: bool,
    /// With more active logs, producers would wait too long for a write to each segment.
    pub(super) logs_beside_reads_max: usize,
    /// The journal has its own disk.
    pub(super) is_journal_apart: bool,
    /// A trial has shown that the journal serves smaller batches better, or is about to: see [`super::route_trial`].
    pub(super) journal_below_bytes: u64,
    /// See [`super::overload`].
    pub(crate) was_overloaded: bool,
}

/// The load at which a disk should get each byte once: it is behind, and the logs gather enough for a write each.
#[derive(Clone, Copy, Debug)]
pub(super) struct Overloaded {
    waiting_bytes_min: u64,
    write_bytes_min: u64,
}

impl Overloaded {
    pub(super) fn of(config: &JournalConfig) -> Overloaded {
        Overloaded {
            waiting_bytes_min: config.behind_min_waiting_bytes,
            write_bytes_min: config.large_batch_bytes as u64,
        }
    }

    /// A log's write takes about twice what waits for it on average. Direct writes go on until they have half the size: a mix of both routes
    /// is slower than either.
    pub(super) fn applies(self, load: &Load, writes_directly: bool) -> bool {
        let factor = if writes_directly { 4 } else { 2 };
        load.waiting_bytes >= self.waiting_bytes_min
            && factor * load.waiting_bytes >= load.active_logs as u64 * self.write_bytes_min
    }
}

/// The state of the batch's own log, as far as it affects the route.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogFacts {
    /// The batch is part of a backlog, no frame can describe it, or the journal waits for another shard.
    pub(crate) must_bypass_journal: bool,
    /// A write to the segment would have to wait for the checkpoint.
    pub(crate) is_in_checkpoint: bool,
    pub(crate) takes_receipts: bool,
    pub(crate) was_written_directly: bool,
    /// The log's commits wait for its segment anyway.
    pub(crate) has_gap: bool,
    /// The bytes that the log has gathered for its next write, or had in flight at its last one.
    pub(crate) gathered_bytes: u64,
}

impl Load {
    pub(crate) fn has_few_logs(&self) -> bool {
        self.active_logs <= FEW_LOGS_MAX
    }

    /// Whether the disk limits the producers.
    pub(crate) fn is_behind(&self, config: &JournalConfig) -> bool {
        self.waiting_bytes >= config.behind_min_waiting_bytes
    }
}

/// ADR 18 has the measurement or the reason behind each arm.
pub(crate) fn choose_route(batch_bytes: usize, log: &LogFacts, load: &Load, config: &JournalConfig) -> Route {
    let is_large = batch_bytes >= config.large_batch_bytes;
    let is_worth_a_write = batch_bytes >= config.own_write_min_batch_bytes;
    let is_overloaded = Overloaded::of(config).applies(load, log.was_written_directly && is_worth_a_write)
        || load.was_overloaded && is_worth_a_write;
    let prefers_journal =
        (batch_bytes as u64) < load.journal_below_bytes || load.is_journal_apart && !is_large;
    // In the queue for the segments, a light log would wait for the writes of all others.
    let own_bytes = log.gathered_bytes + batch_bytes as u64;
    let is_light = !log.has_gap && LIGHT_PART * own_bytes * (load.active_logs as u64) < load.waiting_bytes;
    match () {
        () if log.must_bypass_journal || batch_bytes >= config.segment_min_batch_bytes => Route::Segment,
        () if log.is_in_checkpoint || prefers_journal => Route::Journal,
        () if is_large && (log.was_written_directly || !load.has_few_logs()) => Route::Segment,
        () if is_worth_a_write && log.takes_receipts => Route::Segment,
        () if is_worth_a_write && load.reads_wait && load.active_logs <= load.logs_beside_reads_max => {
            Route::Segment
        }
        () if is_overloaded && !is_light => Route::Segment,
        () => Route::Journal,
    }
}

#[cfg(test)]
mod tests {
    use super::Route::{Journal, Segment};
    use super::*;

    fn log(change: fn(&mut LogFacts)) -> LogFacts {
        let mut facts = LogFacts::default();
        change(&mut facts);
        facts
    }

    fn load(active_logs: usize, waiting_kib: u64, change: fn(&mut Load)) -> Load {
        let mut load = Load {
            active_logs,
            waiting_bytes: waiting_kib << 10,
            logs_beside_reads_max: 128,
            ..Load::default()
        };
        change(&mut load);
        load
    }

    /// Breaks in production: a disk that limits bytes gets each one twice, or one that limits operations gets a write for each batch.
    #[test]
    fn the_route_follows_the_batch_its_log_and_the_load() {
        let (plain, backlog) = (LogFacts::default(), log(|log| log.must_bypass_journal = true));
        let checkpoint = log(|log| log.is_in_checkpoint = true);
        let direct = log(|log| log.was_written_directly = true);
        let reused = log(|log| log.takes_receipts = true);
        let writes = |active_logs, waiting_kib| load(active_logs, waiting_kib, |_| ());
        let idle = writes(1, 0);
        let slow = load(100, 4_000, |load| load.journal_below_bytes = 64 << 10);
        let apart = load(100, 4_000, |load| load.is_journal_apart = true);
        let busy = log(|log| log.gathered_bytes = 8 << 10);
        let gap = log(|log| log.has_gap = true);
        let reads = load(16, 0, |load| load.reads_wait = true);
        let crowded = load(129, 0, |load| load.reads_wait = true);
        let cases = [
            ("a light load", 64, plain, idle, Journal),
            ("a huge batch", 512, checkpoint, idle, Segment),
            ("a backlog", 1, backlog, idle, Segment),
            ("during a checkpoint", 64, checkpoint, writes(100, 4_000), Journal),
            ("the journal has won a trial", 63, reused, slow, Journal),
            ("a larger batch than those of the trial", 64, plain, slow, Segment),
            ("a journal on its own disk", 31, reused, apart, Journal),
            ("a large batch beside it", 32, plain, apart, Segment),
            ("after a direct write", 32, direct, idle, Segment),
            ("many logs", 32, plain, writes(17, 0), Segment),
            ("a reused segment", 12, reused, idle, Segment),
            ("a small batch in it", 11, reused, idle, Journal),
            ("beside reads", 12, plain, reads, Segment),
            ("a small batch beside reads", 11, plain, reads, Journal),
            ("too many logs beside reads", 15, plain, crowded, Journal),
            ("little in flight", 15, plain, writes(6, 150), Journal),
            ("bytes are the limit", 15, plain, writes(100, 1_600), Segment),
            ("also for small batches", 2, busy, writes(100, 4_000), Segment),
            (
                "a light log among heavy ones",
                2,
                plain,
                writes(100, 4_000),
                Journal,
            ),
            (
                "unless it waits for its segment",
                2,
                gap,
                writes(100, 4_000),
                Segment,
            ),
            ("operations are the limit", 15, plain, writes(100, 1_500), Journal),
            ("direct writes go on", 15, direct, writes(100, 800), Segment),
            ("until they are small", 15, direct, writes(100, 799), Journal),
            ("a thousand logs", 2, plain, writes(1_000, 4_000), Journal),
        ];
        for (case, batch_kib, log, load, expected) in cases {
            let route = choose_route(batch_kib << 10, &log, &load, &JournalConfig::default());
            assert_eq!(route, expected, "{case}");
        }
    }
}
