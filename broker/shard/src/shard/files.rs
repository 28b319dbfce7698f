//! Closes files of idle segments when the process runs out of descriptors.

use std::rc::Rc;

use node::machine::descriptors;

use super::Shard;

/// Runs as long as the shard. A log opens its file again at the next read or write, which takes 3 us.
pub(super) async fn release(shard: Rc<Shard>) {
    let every = descriptors::check_every();
    loop {
        reactor::sleep(every).await;
        if !shard.node.log_dirs.is_short_of_descriptors() {
            continue;
        }
        for key in shard.partitions.opened_keys() {
            if let Some(partition) = shard.partitions.opened(&key) {
                partition.log.release_files();
            }
        }
        // Unsynced files stay open: the kernel reports a failed write-back only through a descriptor that was
        // open at the time.
        shard.logs().for_each(engine::ShardLogs::request_checkpoint);
    }
}
