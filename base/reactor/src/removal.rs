//! Removes large files piece by piece.
//!
//! On a file system that is mounted with `discard`, a disk learns of every block that becomes free. For a file of 2 GiB that
//! took a second, in which synced writes to other files had a p99 of 250 ms. In pieces it was 4 ms.
//!
//! Small files take some milliseconds each, too. Removals have their own helper threads: behind those of 1,000 partitions, a
//! checkpoint waited for more than a second.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::background::{background_low_priority, background_removal};
use crate::clock::now;
use crate::core::is_simulated;
use crate::sync::Budget;
use crate::timers::sleep;
use crate::{disk, sys};

/// Length that a file loses at once: some 4 ms of the disk's time.
const PIECE_BYTES: u64 = 8 << 20;

// Directories are deleted many at once: those of a topic, or the replicas whose moves end together. Their pieces would fill each other's
// pauses, so the long files of a reactor's directories take turns.
thread_local!(static TURN: Budget = Budget::new(1));

/// Removes a file and leaves the disk half of the time to others. If its content may still be needed, by another name or
/// by a program that has it open, the file is only unlinked.
#[crate::boxed(?Send)]
pub async fn remove_gently(path: PathBuf) -> io::Result<()> {
    let own = path.clone();
    let unshared = background_removal(move || open_unshared(&own)).await;
    if let Some((file, mut length)) = unshared {
        let file = std::sync::Arc::new(file);
        while length > PIECE_BYTES {
            // A truncation within a page would zero its rest, and `sendfile` may have left that page in a socket.
            length = (length - 1) / PIECE_BYTES * PIECE_BYTES;
            let (file, began) = (file.clone(), now());
            let cut = background_low_priority(move || file.set_len(length)).await;
            if cut.is_err() {
                break;
            }
            sleep(now().saturating_since(began)).await;
        }
    }
    background_removal(move || disk::remove_file(&path)).await
}

/// Removes a directory with its content. Files whose names contain `long` go first, each like [`remove_gently`].
#[crate::boxed(?Send)]
pub async fn remove_dir_gently(dir: PathBuf, long: &str) -> io::Result<()> {
    let own = dir.clone();
    let entries = background_removal(move || disk::read_dir(&own)).await?;
    for entry in entries.iter().filter(|entry| entry.name.contains(long)) {
        let path = dir.join(&entry.name);
        let own = path.clone();
        let _rest_is_removed_below = if background_removal(move || open_unshared(&own).is_some()).await {
            // The file is opened again after the wait, in which a backup may have linked it.
            let _turn = TURN.with(Budget::clone).reserve(1).await;
            remove_gently(path).await
        } else {
            background_removal(move || disk::remove_file(&path)).await
        };
    }
    background_removal(move || disk::remove_dir_all(&dir)).await
}

/// Opens a long file, and returns its length. `None` if others may use its content, or if the file is short.
fn open_unshared(path: &Path) -> Option<(fs::File, u64)> {
    if is_simulated() {
        return None; // a simulated disk frees blocks at once
    }
    let file = sys::file::open_unshared(path).ok()??;
    let length = file.metadata().ok()?.len();
    (length > PIECE_BYTES).then_some((file, length))
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    fn long_file(dir: &Path) -> PathBuf {
        let path = dir.join("00.log");
        let file = fs::File::create(&path).unwrap();
        file.set_len(3 * PIECE_BYTES + 5).unwrap();
        path
    }

    #[test]
    fn a_file_is_cut_only_if_nobody_needs_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = long_file(dir.path());
        assert!(open_unshared(&path).is_some());
        let reader = fs::File::open(&path).unwrap();
        assert!(open_unshared(&path).is_none(), "a consumer still reads it");
        drop(reader);
        fs::hard_link(&path, dir.path().join("backup")).unwrap();
        assert!(open_unshared(&path).is_none(), "a backup has the same content");
        fs::write(dir.path().join("short"), "x").unwrap();
        assert!(open_unshared(&dir.path().join("short")).is_none());
    }

    /// Breaks in production: syncs wait in one queue with thousands of deleted files, and producers stand still.
    #[test]
    fn removals_share_no_thread_with_other_jobs() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("short");
        fs::write(&path, "x").unwrap();
        let partition = dir.path().join("orders-0");
        fs::create_dir(&partition).unwrap();
        for name in ["00.log", "00.index"] {
            fs::write(partition.join(name), "x").unwrap();
        }
        crate::run(crate::Config::default(), async move {
            let mut releases = Vec::new();
            for _ in 0..64 {
                let (release, released) = std::sync::mpsc::channel::<()>();
                releases.push(release);
                crate::spawn(crate::background(move || released.recv())).detach();
            }
            crate::yield_turn().await;
            let timeout = std::time::Duration::from_secs(300);
            let removed = crate::timeout(timeout, remove_gently(path.clone())).await;
            removed.expect("the removal waits for other jobs").unwrap();
            assert!(!path.exists());
            let removed = crate::timeout(timeout, remove_dir_gently(partition.clone(), ".log")).await;
            removed.expect("the removal waits for other jobs").unwrap();
            assert!(!partition.exists());
        })
        .unwrap();
    }

    /// Breaks in production: producers stall when several moves end, or a thousand small partitions wait for one large one.
    #[test]
    fn long_files_of_directories_take_turns() {
        let root = tempfile::tempdir().unwrap();
        let [large, small] = ["large-0", "small-0"].map(|name| root.path().join(name));
        fs::create_dir(&large).unwrap();
        fs::create_dir(&small).unwrap();
        fs::write(small.join("00.log"), "x").unwrap();
        let path = long_file(&large);
        crate::run(crate::Config::default(), async move {
            let (own, line) = (large.clone(), TURN.with(Budget::clone));
            let turn = line.reserve(1).await;
            crate::spawn(async move { remove_dir_gently(own, ".log").await.unwrap() }).detach();
            remove_dir_gently(small, ".log").await.unwrap();
            let pause = std::time::Duration::from_millis(1);
            while !line.has_waiters() {
                assert_eq!(fs::metadata(&path).unwrap().len(), 3 * PIECE_BYTES + 5);
                sleep(pause).await;
            }
            drop(turn);
            while large.exists() {
                sleep(pause).await;
            }
        })
        .unwrap();
    }

    #[test]
    fn files_are_removed_and_readers_keep_their_content() {
        let dir = tempfile::tempdir().unwrap();
        let path = long_file(dir.path());
        crate::run(crate::Config::default(), async move {
            remove_gently(path.clone()).await.unwrap();
            assert!(!path.exists());
            let path = long_file(path.parent().unwrap());
            let mut reader = fs::File::open(&path).unwrap();
            remove_gently(path.clone()).await.unwrap();
            assert!(!path.exists());
            let mut content = Vec::new();
            reader.read_to_end(&mut content).unwrap();
            assert_eq!(content.len() as u64, 3 * PIECE_BYTES + 5);
            let gone = remove_gently(path).await.unwrap_err();
            assert_eq!(gone.kind(), io::ErrorKind::NotFound);
        })
        .unwrap();
    }
}
