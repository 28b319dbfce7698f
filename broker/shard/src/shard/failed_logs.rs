//! Partitions whose log failed although their log directory works: closed, and opened again after a pause.

use std::rc::Rc;

use types::TopicIdPartition;

use super::Shard;

/// Closes such a log. Requests get a retriable error until it is open again.
pub(super) fn close_if_failed(shard: &Rc<Shard>, key: &TopicIdPartition) {
    let Some(partition) = shard.partitions.opened(key) else {
        return;
    };
    if !partition.log.is_set_aside() || !shard.node.log_dirs.get(partition.dir()).is_online() {
        return;
    }
    // Waiting fetches hold the partition.
    partition.wake_waiters();
    shard.coordinators.unload(&partition.topic, key.partition);
    drop(partition);
    let Some((queue, partition)) = shard.partitions.block_if_unused(key, |_| true) else {
        return; // still in use: try again at the next look
    };
    tracing::warn!(topic = %partition.topic, partition = key.partition.0, "closed a failed log: it will be opened again shortly");
    drop(partition);
    shard.partitions.opening_failed(key, &queue);
}
