//! Removes records from the journals that a crash has left and that this run does not use.
//!
//! A replay only invalidates their frames, so that the start stays fast. A journal erases them when it is opened, but it is
//! opened only for a log. The shard may have no log left in that directory, or may not exist any more.

use std::rc::Rc;
use std::time::Duration;

use engine::journal::{remove_surplus, shard_dir};
use node::log_dirs::DirIndex;

use super::Shard;

/// Leaves the disk to the start, and is the pause while a replay waits for space.
const PAUSE: Duration = Duration::from_secs(5);

/// Handles one log directory, once.
pub(super) async fn erase(shard: Rc<Shard>, index: DirIndex) {
    let dir = shard.node.log_dirs.get(index);
    reactor::sleep(PAUSE).await;
    while dir.replay().is_pending() {
        reactor::sleep(PAUSE).await;
    }
    if !dir.is_online() {
        return;
    }
    let (path, own, count) = (
        dir.path().to_owned(),
        shard.id().0 as u32,
        shard.router.shard_count() as u32,
    );
    let has_journal = reactor::background(move || {
        if own == 0
            && let Err(error) = remove_surplus(&path, count)
        {
            tracing::warn!(%error, "cannot remove the journals of shards that no longer exist");
        }
        reactor::disk::exists(&shard_dir(&path, own))
    });
    if has_journal.await && dir.is_online() && !shard.partitions.is_stopping() {
        shard.directory(index).journal().await;
    }
}
