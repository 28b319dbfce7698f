//! Decides whether a follower's disk has room for the records of a response.
//!
//! Followers leave the same space free as producers do. A leader's coordinators write into that reserve, so their
//! followers may, too. Otherwise no group could commit and no transaction could end when all disks of a cluster are full.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::time::Duration;

use engine::batch::Batches;
use node::log_dirs::DirIndex;

use crate::partition::Partition;
use crate::shard::Shard;

/// Free space that replicated records of coordinators must leave, for the metadata log, checkpoints and deletions. A guess.
const LAST_RESERVE_BYTES: u64 = 8 << 20;
/// All shards write the counter of a directory's claims. So while it has this much room, a shard claims it in steps.
const AMPLE_BYTES: u64 = 1 << 30;
/// Less than the reserve of a shard.
const STEP_BYTES: u64 = 1 << 20;
/// How often a commit that has not ended checks whether its disk is full.
pub(super) const FULL_CHECK_EVERY: Duration = Duration::from_millis(200);

/// For each directory, the bytes that a shard has claimed and not used yet.
#[derive(Default)]
pub(super) struct Credit(RefCell<BTreeMap<DirIndex, u64>>);

/// Whether the follower may append these records. If so, they count as written.
pub(super) fn claim(shard: &Shard, partition: &Partition, records: &[u8]) -> bool {
    let bytes = records.len() as u64;
    if bytes == 0 {
        return true;
    }
    let dir = shard.node.log_dirs.get(partition.dir());
    let reserved_bytes = dir.reserved_bytes(shard.router.shard_count());
    let mut credits = shard.replication.credit.0.borrow_mut();
    let credit = credits.entry(partition.dir()).or_default();
    if dir.is_full() {
        *credit = 0;
    } else if *credit < bytes && dir.claim(bytes + STEP_BYTES, reserved_bytes + AMPLE_BYTES) {
        *credit += bytes + STEP_BYTES;
    }
    if *credit >= bytes {
        *credit -= bytes;
        return true;
    }
    let is_of_coordinator = || shard.coordinators.use_topic(&partition.topic) || are_markers(records);
    dir.claim(bytes, reserved_bytes) || is_of_coordinator() && dir.claim(bytes, LAST_RESERVE_BYTES)
}

/// Waits for a commit of the partition's log. Returns `None` when the disk is full, because the commit may then wait for a long time.
pub async fn await_unless_full<C: Future>(
    shard: &Shard,
    partition: &Partition,
    mut commit: Pin<&mut C>,
) -> Option<C::Output> {
    let dir = shard.node.log_dirs.get(partition.dir());
    loop {
        let is_full = dir.is_full();
        let timeout = if is_full { Duration::ZERO } else { FULL_CHECK_EVERY };
        let result = reactor::timeout(timeout, commit.as_mut()).await.ok();
        if result.is_some() || is_full {
            return result;
        }
    }
}

fn are_markers(records: &[u8]) -> bool {
    Batches::new(records).all(|batch| batch.is_ok_and(|batch| batch.attributes().is_control()))
}
