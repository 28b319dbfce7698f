//! The periodic tasks of the main thread.

use std::rc::Rc;
use std::sync::Arc;

use node::Node;
use node::log_dirs::{self, Checkpoint, Directories};
use node::machine::descriptors;
use reactor::Task;
use shard::Router;

/// Starts the periodic tasks of the main thread. Returns the task that writes checkpoints, which must end
/// before the logs close.
pub(super) fn start(node: &Arc<Node>, directories: &Directories, main: &Rc<Router>) -> Task<()> {
    let overflow = main.clone();
    reactor::spawn(async move { overflow.drain_overflow().await }).detach();
    reactor::spawn(log_dirs::watch_free_space(
        node.log_dirs.clone(),
        main.shard_count(),
    ))
    .detach();
    reactor::spawn(descriptors::watch({
        let dirs = node.log_dirs.clone();
        move |is_short| dirs.set_short_of_descriptors(is_short)
    }))
    .detach();
    reactor::spawn(admin_api::keep_history(node.clone(), main.clone())).detach();
    let measuring = node.clone();
    reactor::spawn(async move { measuring.withheld_cpu.watch().await }).detach();
    let limiting = node.clone();
    reactor::spawn(async move { limiting.cache_limit.watch().await }).detach();
    let main = main.clone();
    let gather = async move || checkpoints(&main).await;
    reactor::spawn(log_dirs::keep_checkpoints(
        directories.clone(),
        node.config.clone(),
        gather,
    ))
}

/// The checkpoints of all partitions. `None` if a shard has ended.
pub(super) async fn checkpoints(main: &Router) -> Option<Vec<Checkpoint>> {
    let parts: Result<Vec<_>, _> = main.everywhere(shard::checkpoints).await.into_iter().collect();
    Some(parts.ok()?.into_iter().flatten().collect())
}
