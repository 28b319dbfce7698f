//! The folders that this cluster's topics had in the bucket when the broker started.
//!
//! The configuration of a topic that is no longer compacted does not show that it has a backup to delete. One listing finds these
//! topics, so that all others make no request.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use tiered::format::TopicFolder;
use types::LeanCollect;

use super::limits::Limits;

/// The result of the listing, once it has succeeded.
pub(super) type Folders = Rc<RefCell<Option<BTreeSet<TopicFolder>>>>;

/// Lists the folders in a task of its own, because the bucket may hang.
pub(super) fn list(limits: &Limits) -> Folders {
    let (shard, remote, folders) = (limits.shard.clone(), limits.remote.clone(), Folders::default());
    let result = folders.clone();
    let task = async move {
        let parent = TopicFolder::parent(&shard.node.cluster_id);
        while !shard.partitions.is_stopping() {
            if remote.is_writable()
                && let Ok(names) = remote.bucket.list_folders(&parent).await
            {
                let found = names
                    .iter()
                    .map(|name| TopicFolder::at(&format!("{parent}{name}")));
                result.replace(Some(found.lean_collect()));
                return;
            }
            reactor::sleep(Duration::from_millis(remote.config.task_interval_ms)).await;
        }
    };
    reactor::spawn(task).detach();
    folders
}
