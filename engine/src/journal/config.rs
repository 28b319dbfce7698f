//! Configuration of a journal.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use crate::log::{RecordCache, ReuseSpace};

const MIB: u64 = 1 << 20;
/// The journals of a directory take one in so many bytes of its disk. With 2 GiB for each shard, they have the default size.
const DISK_PART: u64 = 8;

/// Sizes of a shard's journal, and the limits that start a checkpoint. The records of decisions 4, 7 and 9 in `docs/internals/adr`
/// have the measurements behind the defaults.
#[derive(Clone, Debug)]
pub struct JournalConfig {
    /// Size of a file, a multiple of 4096. A frame must fit into one file. The first file has at most 4 MiB.
    pub file_bytes: u64,
    /// Maximum number of such files in the ring. Files are created when they are needed. More: a checkpoint may take longer
    /// before producers wait for it, and a start after a crash reads more.
    pub files_max: usize,
    /// Free space that a new file must leave on the disk.
    pub reserved_bytes: u64,
    /// Concurrent writes to the disk. More: shorter waits under load, smaller groups.
    pub writes_in_flight_max: usize,
    /// Shortest time between the starts of two small writes, in microseconds, while several appends come at once. The
    /// broker raises it when processor time is short. 0: a write starts as soon as the disk is free.
    pub write_interval_us: Arc<AtomicU64>,
    /// Size at which a group is closed. Larger: fewer, longer writes.
    pub group_bytes_max: usize,
    /// Batches of at least this size bypass the journal: they are written to their segment, which is synced at once.
    pub direct_bytes: usize,
    /// Bytes that are worth a write to the segment while the disk is busy: as one batch, or as what a log gathers for its next write.
    pub direct_behind_bytes: usize,
    /// The disk is behind if batches of this size wait for it.
    pub backlog_bytes: u64,
    /// If the producers of one log have this many bytes in flight, batches of any size bypass the journal. Smaller: more
    /// syncs of segments. Larger: the disk gets more bytes twice.
    pub direct_backlog_bytes: u64,
    /// Size at which a sync of one log writes its batches directly to the segment file. A smaller rest goes through the
    /// page cache. Larger: more copies into the page cache. Smaller: readers that fall behind find less there.
    /// Above `direct_behind_bytes`, a write of one batch would send the next ones of its log through the journal.
    pub direct_write_bytes: u64,
    /// In a reused segment, batches of at least this size bypass the journal. A direct write repeats and pads a block, so
    /// smaller ones would save the disk few bytes, for a request each.
    pub receipt_bytes: usize,
    /// The space that may wait for reuse. Shared by the journals of a directory.
    pub reuse: ReuseSpace,
    /// Bytes written to the journal before a checkpoint syncs the segments. Smaller: less to replay, more syncs.
    pub checkpoint_bytes: u64,
    /// Time after which a checkpoint syncs the segments even if little was written. The frames of deleted records are erased
    /// after twice this time, unless the ring has overwritten them by then.
    pub checkpoint_every: Duration,
    /// Maximum bytes that the tail caches of all logs of the shard hold and the segment files lack.
    pub unwritten_bytes_max: u64,
    /// Maximum bytes that the tail caches of all logs of the shard keep for readers although the segment files have
    /// them.
    pub kept_bytes_max: u64,
    /// Keeps what direct writes bring to the segments. Shared by the journals of a shard.
    pub cache: RecordCache,
    /// Grows when recovery points have moved: with each checkpoint, and with each `checkpoint_bytes` that bypass the
    /// journal. Journals can share the counter. When it grows, the broker writes the recovery points to their
    /// checkpoint file again. The older this file is, the more a start after a crash has to check.
    pub checkpoints_done: Arc<AtomicU64>,
}

impl JournalConfig {
    /// Shrinks the ring if the journals of all shards would take more than an eighth of their disk. The smallest ring has 2 MiB.
    pub fn fit_to_disk(&mut self, disk_bytes: u64, shard_count: usize) {
        let ring_bytes = disk_bytes / DISK_PART / shard_count.max(1) as u64;
        let files_max = self.files_max.max(2) as u64;
        if self.file_bytes * files_max <= ring_bytes {
            return;
        }
        // Whole MiB, because the size of a ZFS dataset varies, and a start replaces the files of another size.
        self.file_bytes = self.file_bytes.min((ring_bytes / files_max / MIB).max(1) * MIB);
        let file_count = (ring_bytes / self.file_bytes).clamp(2, files_max);
        self.files_max = file_count as usize;
        // Producers would wait for every checkpoint that begins only when the ring is full.
        self.checkpoint_bytes = self.checkpoint_bytes.min(self.file_bytes * file_count / 4);
    }
}

impl Default for JournalConfig {
    fn default() -> Self {
        JournalConfig {
            file_bytes: 32 << 20,
            files_max: 8,
            reserved_bytes: 0,
            writes_in_flight_max: 4,
            write_interval_us: Arc::default(),
            group_bytes_max: 1 << 20,
            direct_bytes: 512 << 10,
            direct_behind_bytes: 32 << 10,
            backlog_bytes: 512 << 10,
            direct_backlog_bytes: 256 << 10,
            direct_write_bytes: 32 << 10,
            receipt_bytes: 12 << 10,
            reuse: ReuseSpace::default(),
            checkpoint_bytes: 64 << 20,
            checkpoint_every: Duration::from_secs(5),
            unwritten_bytes_max: 64 << 20,
            kept_bytes_max: 64 << 20,
            cache: RecordCache::default(),
            checkpoints_done: Arc::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the journals of a host with many cores fill a container's small volume.
    #[test]
    fn the_ring_shrinks_only_on_a_small_disk() {
        let fitted = |disk_mib: u64, shard_count: usize| {
            let mut config = JournalConfig::default();
            config.fit_to_disk(disk_mib * MIB, shard_count);
            (config.file_bytes, config.files_max, config.checkpoint_bytes)
        };
        assert_eq!(fitted(65_536, 32), (32 * MIB, 8, 64 * MIB));
        assert_eq!(fitted(1000, 2), (7 * MIB, 8, 14 * MIB));
        assert_eq!(fitted(1024, 32), (MIB, 4, MIB));
        assert_eq!(fitted(1, 32), (MIB, 2, MIB / 2));
    }
}
