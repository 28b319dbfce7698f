//! Decides whether a leader can commit records, before it appends them. A record that is appended and then rejected stays in the log, and
//! each retry stores it again.

use engine::planted::{self, Bug};
use engine::replica::Leader;
use node::cluster::follower_contacts::SessionLapse;

use super::{Partition, ProduceError};
use crate::Shard;

/// Fails if it is known already that a write with `acks=all` would be rejected after its append.
#[inline]
pub fn check_replicas(shard: &Shard, partition: &Partition) -> Result<(), ProduceError> {
    if partition.leading(Leader::is_alone) == Some(false) && is_cut_off(shard, partition) {
        return Err(ProduceError::Deposed);
    }
    partition.check_in_sync().map_err(ProduceError::NotEnoughReplicas)
}

/// Whether this leader has lost both its session and an in-sync follower. It can then commit nothing, and never learns of its successor.
pub fn is_cut_off(shard: &Shard, partition: &Partition) -> bool {
    // A process that has never had a session counts as cut off, too. That would hide the planted bug.
    !shard.node.session.is_live(reactor::now())
        && !planted::is(Bug::LeadershipInherited)
        && SessionLapse::of(&shard.node).is_some_and(|lapse| {
            let image = shard.image();
            let found = image.partition(partition.id.topic_id, partition.id.partition);
            found.is_some_and(|found| lapse.cuts_off(found))
        })
}
