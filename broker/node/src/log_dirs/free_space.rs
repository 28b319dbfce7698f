//! Watches the free space of the log directories, and whether the broker can continue without the offline
//! ones.

use std::sync::Arc;
use std::time::Duration;

use config::StoreUrl;
use engine::log::is_disk_failure;

use super::error::DirectoryError;
use super::set::{DirIndex, LogDirs};

/// How often the main thread measures. The shards notice a full disk at once.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// A directory with more free space than this is measured only every tenth time. Producers cannot fill it in
/// between.
const PLENTY_ROUNDS: u32 = 10;
const PLENTY_BYTES: u64 = 8 << 30;

/// Measures the free space as long as the broker runs.
pub async fn watch_free_space(dirs: Arc<LogDirs>, shard_count: usize) {
    let mut rounds = vec![0u32; dirs.count()];
    loop {
        for ((_, dir), rounds) in dirs.online().zip(&mut rounds) {
            if *rounds > 0 {
                *rounds -= 1;
                continue;
            }
            let path = dir.path().to_owned();
            match reactor::background(move || reactor::disk::space(&path)).await {
                Ok(space) => {
                    dir.set_space(space, shard_count);
                    if space.free > PLENTY_BYTES {
                        *rounds = PLENTY_ROUNDS;
                    }
                }
                Err(error) if is_unusable(&error) => dir.fail(&error),
                // If the disk has a problem, the next write reports it.
                Err(_) => {}
            }
        }
        reactor::sleep(CHECK_EVERY).await;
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
