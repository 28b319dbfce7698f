//! Watches the free space of the disks, and whether the broker can continue without the log directories that are offline.

use std::sync::Arc;
use std::time::Duration;

use config::StoreUrl;
use engine::segment::is_disk_failure;

use super::error::DirectoryError;
use super::set::{DirIndex, LogDirs};
use crate::machine::disks::Disk;

/// How often the main thread measures. The shards notice a full disk at once.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// A disk with more free space than this is measured less often. Producers cannot fill it in between.
const PLENTY_BYTES: u64 = 8 << 30;
const CHECK_PLENTY_EVERY: Duration = Duration::from_millis(2200);

/// Measures the free space as long as the broker runs.
pub async fn watch_free_space(dirs: Arc<LogDirs>, shard_count: usize) {
    reactor::join_all(dirs.disks().map(|disk| watch(&dirs, disk, shard_count))).await;
}

/// Each disk has its own loop, because the measurement of one may hang.
async fn watch(dirs: &LogDirs, disk: &Disk, shard_count: usize) {
    while dirs.is_in_use(disk) {
        let path = disk.path().to_owned();
        match reactor::background(move || reactor::disk::space(&path)).await {
            Ok(space) => dirs.set_space(disk, space, shard_count),
            Err(error) if is_unusable(&error) => dirs.fail_disk(disk, &error),
            // If the disk has a problem, the next write reports it.
            Err(_) => {}
        }
        let has_plenty = disk.space().is_some_and(|space| space.free > PLENTY_BYTES);
        let pause = match has_plenty {
            true => CHECK_PLENTY_EVERY,
            false => CHECK_EVERY,
        };
        reactor::sleep(pause).await;
    }
}

/// The directory was removed, or its disk does not respond.
fn is_unusable(error: &std::io::Error) -> bool {
    error.kind() == std::io::ErrorKind::NotFound || is_disk_failure(error)
}

/// Why the broker cannot continue: the directory with the metadata log has failed. If the metadata is
/// elsewhere, all have failed.
pub fn metadata_lost(dirs: &LogDirs, store: &StoreUrl) -> Option<DirectoryError> {
    let is_elsewhere = match store {
        StoreUrl::Embedded | StoreUrl::Quorum(_) => false,
        StoreUrl::Etcd(_) | StoreUrl::ZooKeeper(..) => true,
    };
    if is_elsewhere && dirs.online().next().is_some() {
        return None;
    }
    let first = dirs.get(DirIndex::FIRST);
    let why = first.failure()?.to_owned();
    let dir = first.path().to_owned();
    Some(DirectoryError::MetadataDirectoryLost { dir, why })
}
