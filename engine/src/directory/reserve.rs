//! The free space that a log directory keeps.

/// Free space that producers and followers must leave for the metadata log, group offsets, checkpoints and deletions.
/// A log has the same limit, but checks it only after a log has grown by some amount. This one also
/// sees many logs that grow a little.
const RESERVED_BYTES: u64 = 16 << 20;

/// Additional free space per shard, for records that are acknowledged but not in segments yet. A guess:
/// segments are written at the speed of the disk.
const RESERVED_PER_SHARD_BYTES: u64 = 8 << 20;
/// The size of the smallest journal.
const RESERVED_PER_SHARD_BYTES_MIN: u64 = 2 << 20;

/// The free space below which a directory is full. On a small disk, the shards reserve only a quarter. That is enough for all records
/// in the journal, which shrinks to an eighth.
pub fn reserved_bytes(disk_bytes: u64, shard_count: usize) -> u64 {
    let shard_count = shard_count as u64;
    let least = shard_count * RESERVED_PER_SHARD_BYTES_MIN;
    let most = shard_count * RESERVED_PER_SHARD_BYTES;
    RESERVED_BYTES + (disk_bytes / 4).clamp(least, most)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: on a host with 128 cores, an empty volume of 1 GiB counts as full.
    #[test]
    fn the_reserve_shrinks_only_on_a_small_disk() {
        assert_eq!(reserved_bytes(1 << 40, 128), 1040 << 20);
        assert_eq!(reserved_bytes(1 << 30, 2), 32 << 20);
        assert_eq!(reserved_bytes(1 << 30, 64), 272 << 20);
        assert_eq!(reserved_bytes(1 << 30, 256), 528 << 20);
    }
}
