//! The tasks that write to the bucket. Each shard runs its own, and only on a broker with `ringlog.remote.url`.
//!
//! | task | work |
//! |---|---|
//! | `uploads` | uploads the segments of the partitions that this broker leads, and deletes those that expire |
//! | `recovery` | compares a leader's log with the bucket after an unclean election or a restore |
//! | `backup` | saves the cluster's metadata and the groups' offsets |
//! | `purge` | empties the folders of deleted topics |
//! | `drill` | takes the place of all but `recovery` on a broker that only reads the bucket |

mod backup;
mod drill;
mod purge;
mod recovery;
mod takeover;
mod uploads;

use std::rc::Rc;

use crate::shard::Shard;

/// Starts the tasks. They end with the shard.
pub fn start(shard: &Rc<Shard>) {
    let Some(remote) = &shard.node.remote else { return };
    reactor::spawn(recovery::run(shard.clone(), remote.clone())).detach();
    if remote.config.is_read_only {
        return reactor::spawn(drill::run(shard.clone(), remote.clone())).detach();
    }
    reactor::spawn(uploads::run(shard.clone(), remote.clone())).detach();
    reactor::spawn(backup::run(shard.clone(), remote.clone())).detach();
    reactor::spawn(purge::run(shard.clone(), remote.clone())).detach();
}
