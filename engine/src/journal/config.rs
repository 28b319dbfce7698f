//! Configuration of a journal.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use crate::segment::ReuseSpace;

const MIB: u64 = 1 << 20;
/// The journal takes at most the size of its disk divided by this number.
const DISK_PART: u64 = 8;

/// Sizes of a log directory's journal, and the limits that start a checkpoint. The records of decisions 4, 7 and 9 in `docs/internals/adr`
/// have the measurements behind the defaults.
#[derive(Clone, Debug)]
pub struct JournalConfig {
    /// The shards that will use the journal. With more than one, it has a thread of its own.
    pub shard_count: usize,
    /// A directory on another disk, in which the journal keeps its files. `None`: they are in the log directory.
    pub external_dir: Option<PathBuf>,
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
    pub segment_min_batch_bytes: usize,
    /// Bytes that are worth a write to the segment while the disk is busy: as one batch, or as what a log gathers for its next write.
    pub large_batch_bytes: usize,
    /// The disk is behind if batches of this size wait for it.
    pub behind_min_waiting_bytes: u64,
    /// Size at which a sync of one log writes its batches directly to the segment file. A smaller rest goes through the
    /// page cache. Larger: more copies into the page cache. Smaller: readers that fall behind find less there.
    /// Above `large_batch_bytes`, a write of one batch would send the next ones of its log through the journal.
    pub direct_write_min_bytes: u64,
    /// Batches of at least this size bypass the journal in a reused segment, and while consumers wait for the disk. A direct write repeats
    /// and pads a block, so smaller ones would save the disk few bytes, for a request each.
    pub own_write_min_batch_bytes: usize,
    /// The space that may wait for reuse.
    pub reuse: ReuseSpace,
    /// Bytes written to the journal before a checkpoint syncs the segments. Smaller: less to replay, more syncs.
    pub checkpoint_bytes: u64,
    /// Time after which a checkpoint syncs the segments even if little was written. The frames of deleted records are erased
    /// after twice this time, unless the ring has overwritten them by then.
    pub checkpoint_every: Duration,
    /// Maximum bytes that the tail caches of all logs of one shard hold and the segment files lack.
    pub unwritten_bytes_max: u64,
    /// Maximum bytes that the tail caches of all logs of one shard keep for readers although the segment files have
    /// them.
    pub kept_bytes_max: u64,
    /// Grows when recovery points have moved: with each checkpoint, and with each `checkpoint_bytes` that bypass the
    /// journal. Journals can share the counter. When it grows, the broker writes the recovery points to their
    /// checkpoint file again. The older this file is, the more a start after a crash has to check.
    pub checkpoints_done: Arc<AtomicU64>,
}

impl JournalConfig {
    /// Lets the ring grow to `files_max` files for each shard, but to at most an eighth of its disk. The smallest ring has 2 MiB.
    pub(crate) fn fit_to_disk(&mut self, disk_bytes: u64) {
        let (ring_bytes, files_max) = (disk_bytes / DISK_PART, self.files_max.max(2) as u64);
        let wanted_count = files_max * self.shard_count as u64;
        if self.file_bytes * files_max <= ring_bytes {
            self.files_max = wanted_count.min(ring_bytes / self.file_bytes) as usize;
            return;
        }
        // Whole MiB, because the size of a ZFS dataset varies, and a start replaces the files of another size.
        self.file_bytes = self.file_bytes.min((ring_bytes / files_max / MIB).max(1) * MIB);
        let file_count = (ring_bytes / self.file_bytes).clamp(2, files_max);
        self.files_max = file_count as usize;
        // Producers would wait for every checkpoint that begins only when the ring is full.
        self.checkpoint_bytes = self.checkpoint_bytes.min(self.file_bytes * file_count / 4);
    }

    /// Bytes that start a checkpoint even if the last one has just begun: `checkpoint_bytes` for each shard, as far as the ring has room.
    pub(super) fn checkpoint_bytes_max(&self) -> u64 {
        let of_all_shards = self.checkpoint_bytes.saturating_mul(self.shard_count as u64);
        let room = self.file_bytes * self.files_max as u64 / 4;
        of_all_shards.min(room).max(self.checkpoint_bytes)
    }
}

impl Default for JournalConfig {
    fn default() -> Self {
        JournalConfig {
            shard_count: 1,
            external_dir: None,
            file_bytes: 32 << 20,
            files_max: 8,
            reserved_bytes: 0,
            writes_in_flight_max: 4,
            write_interval_us: Arc::default(),
            group_bytes_max: 1 << 20,
            segment_min_batch_bytes: 512 << 10,
            large_batch_bytes: 32 << 10,
            behind_min_waiting_bytes: 512 << 10,
            direct_write_min_bytes: 32 << 10,
            own_write_min_batch_bytes: 12 << 10,
            reuse: ReuseSpace::default(),
            checkpoint_bytes: 64 << 20,
            checkpoint_every: Duration::from_secs(5),
            unwritten_bytes_max: 64 << 20,
            kept_bytes_max: 64 << 20,
            checkpoints_done: Arc::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the journal of a host with many cores fills a container's small volume, or limits a fast disk.
    #[test]
    fn the_ring_follows_the_shards_and_shrinks_on_a_small_disk() {
        let fitted = |disk_mib: u64, shard_count: usize| {
            let mut config = JournalConfig {
                shard_count,
                ..JournalConfig::default()
            };
            config.fit_to_disk(disk_mib * MIB);
            let checkpoint_mib = (config.checkpoint_bytes / MIB, config.checkpoint_bytes_max() / MIB);
            (config.file_bytes / MIB, config.files_max, checkpoint_mib)
        };
        assert_eq!(fitted(65_536, 1), (32, 8, (64, 64)));
        assert_eq!(fitted(65_536, 32), (32, 256, (64, 2048)));
        assert_eq!(fitted(4096, 32), (32, 16, (64, 128)));
        assert_eq!(fitted(1000, 2), (15, 8, (30, 30)));
        assert_eq!(fitted(1, 32), (1, 2, (0, 0)));
    }
}
