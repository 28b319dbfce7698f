//! Decides whether a follower's disk has room for the records of a response.
//!
//! Followers leave the same space free as producers do. A leader's coordinators write into that reserve, so their
//! followers may, too. Otherwise no group could commit and no transaction could end when all disks of a cluster are full.

use engine::batch::Batches;
use node::log_dirs::reserved_bytes;

use crate::partition::Partition;
use crate::shard::Shard;

/// Free space that replicated records of coordinators must leave, for the metadata log, checkpoints and deletions. A guess.
const LAST_RESERVE_BYTES: u64 = 8 << 20;

/// Whether the follower may append these records. If so, they count as written.
pub(super) fn claim(shard: &Shard, partition: &Partition, records: &[u8]) -> bool {
    let dir = shard.node.log_dirs.get(partition.dir());
    let bytes = records.len() as u64;
    let is_of_coordinator = || shard.coordinators.use_topic(&partition.topic) || are_markers(records);
    bytes == 0
        || dir.claim(bytes, reserved_bytes(shard.router.shard_count()))
        || is_of_coordinator() && dir.claim(bytes, LAST_RESERVE_BYTES)
}

fn are_markers(records: &[u8]) -> bool {
    Batches::new(records).all(|batch| batch.is_ok_and(|batch| batch.attributes().is_control()))
}
