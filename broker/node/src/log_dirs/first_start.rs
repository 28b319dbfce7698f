//! Marks a first start: from the lock on a new directory until clients are served.
//!
//! The start may be interrupted at any moment. This file tells the next start which store was configured.
//! With the same store, it continues as the same member. With another store, it may delete what the first
//! start left.
//!
//! Timeline of the mistake that it prevents: the first of three voters is stopped while it waits for the
//! others. Its empty metadata log looks like that of a broker without a store. The next start then fails, or,
//! without `--store`, founds a cluster of its own.

use std::io;
use std::path::{Path, PathBuf};

use engine::directory::DirName;
use metadata::store::embedded::LOG_DIR;
use metadata::store::kraft::{SEEN_FILE, Survivor};
use reactor::disk;
use types::UuidText;
use uuid::Uuid;

use super::error::DirectoryError;
use super::store_mark;

const FILE: &str = "ringlog-first-start";
/// Files that a first start may create before the directory has any valuable data.
const LEFT: [&str; 3] = ["meta.properties", "metadata.store", store_mark::FILE];

pub(super) struct FirstStart {
    pub(super) store: String,
    /// Kept over restarts, because a voter has already sent it to the others.
    pub(super) directory_id: Uuid,
}

pub(super) fn read(dir: &Path) -> Result<Option<FirstStart>, DirectoryError> {
    let path = dir.join(FILE);
    let bytes = match disk::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(DirectoryError::Store { path, source }),
    };
    let text = String::from_utf8_lossy(&bytes);
    let value = |name: &str| {
        text.lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix('='))
    };
    let store = value("store").map(str::to_owned);
    let directory_id = value("directory.id").and_then(UuidText::parse);
    match (store, directory_id) {
        (Some(store), Some(directory_id)) => Ok(Some(FirstStart { store, directory_id })),
        _ => {
            let source = io::Error::new(io::ErrorKind::InvalidData, "invalid file of a first start");
            Err(DirectoryError::Store { path, source })
        }
    }
}

/// Begins or continues the first start in a locked directory. `None`: the first start is over.
pub(super) fn begin(dir: &Path, store: &str, new_id: Uuid) -> Result<Option<Uuid>, DirectoryError> {
    match read(dir)? {
        Some(begun) if begun.store == store => return Ok(Some(begun.directory_id)),
        Some(begun) if has_value(dir, &begun.store)? => {
            return Err(store_mark::other_store(dir, begun.store, store));
        }
        Some(_) => discard(dir)?,
        None if is_new(dir) => {}
        // The voter's log was removed, and with it its vote. So the directory gets a new id, like a new disk.
        None if store == store_mark::QUORUM && !metadata_of(dir)? => {}
        None => return Ok(None),
    }
    let path = dir.join(FILE);
    let text = format!("store={store}\ndirectory.id={}\n", UuidText(new_id));
    disk::write_atomic(&path, text.as_bytes()).map_err(|source| DirectoryError::Store { path, source })?;
    Ok(Some(new_id))
}

/// Ends the first start, because clients are served.
pub(super) fn end(dir: &Path) -> Result<(), DirectoryError> {
    let path = dir.join(FILE);
    disk::remove_if_present(&path).map_err(|source| DirectoryError::Store { path, source })
}

/// Whether a first start with this store has left data that cannot be created again: partitions, or topics in
/// a voter's metadata log. The voter's vote is not needed: with a new directory id, the others see another
/// voter. The caller holds the lock.
pub(super) fn has_value(dir: &Path, store: &str) -> Result<bool, DirectoryError> {
    let is_partition = |name: &str| name != LOG_DIR && matches!(DirName::parse(name), DirName::Partition(_));
    let entries = disk::read_dir(dir).map_err(unreadable(dir))?;
    let has_partitions = entries
        .iter()
        .any(|entry| entry.is_dir && is_partition(&entry.name));
    Ok(has_partitions || (store == store_mark::QUORUM && metadata_of(dir)? && knows_topics(dir)))
}

/// Whether the metadata log has topics, or is unreadable.
fn knows_topics(dir: &Path) -> bool {
    Survivor::open(dir, "").map_or(true, |survivor| survivor.image.topic_count() > 0)
}

/// Whether there is a metadata log with records, or a voter's state. An unreadable log is an error. If it
/// counted as missing, the voter would get a new id, and the quorum would lose the voter.
pub fn has_metadata(dir: &Path) -> io::Result<bool> {
    let log = dir.join(LOG_DIR);
    let entries = match disk::read_dir(&log) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        entries => entries?,
    };
    for entry in entries {
        let is_state = entry.name == store_mark::QUORUM_STATE || entry.name.ends_with(".checkpoint");
        let is_log = entry.name.ends_with(".log");
        if is_state || (is_log && disk::stat(&log.join(&entry.name))?.len > 0) {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(super) fn metadata_of(dir: &Path) -> Result<bool, DirectoryError> {
    has_metadata(dir).map_err(unreadable(&dir.join(LOG_DIR)))
}

fn unreadable(path: &Path) -> impl FnOnce(io::Error) -> DirectoryError + use<> {
    let path = path.to_owned();
    move |source| DirectoryError::List { path, source }
}

/// Whether the directory has no identity. Releases without the file of the first start may have left a
/// metadata log.
fn is_new(dir: &Path) -> bool {
    LEFT.iter().all(|name| !disk::exists(&dir.join(name)))
}

fn discard(dir: &Path) -> Result<(), DirectoryError> {
    tracing::info!(dir = %dir.display(), "deleting the files of an interrupted first start with another store");
    let gone = |path: PathBuf, removed: io::Result<()>| match removed {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            Err(DirectoryError::Store { path, source })
        }
        _ => Ok(()),
    };
    let log = dir.join(LOG_DIR);
    let removed = disk::remove_dir_all(&log);
    gone(log, removed)?;
    for name in LEFT.into_iter().chain([SEEN_FILE]) {
        let path = dir.join(name);
        let removed = disk::remove_file(&path);
        gone(path, removed)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::store_mark::{EMBEDDED, QUORUM, check};
    use super::*;

    const ID: Uuid = Uuid::from_u128(1000);
    const OTHER: Uuid = Uuid::from_u128(2000);

    /// Breaks in production: a voter that was stopped while waiting for the others does not start again, or
    /// founds its own cluster.
    #[test]
    fn a_first_start_can_be_interrupted_anywhere() {
        for store in [EMBEDDED, QUORUM, "etcd", "zookeeper"] {
            let temp = tempfile::tempdir().unwrap();
            let dir = temp.path();
            // Files that the stores' starts create, one after the other.
            let steps: [&dyn Fn(); 5] = [
                &|| {},
                &|| std::fs::create_dir(dir.join(LOG_DIR)).unwrap(),
                &|| std::fs::write(dir.join(LOG_DIR).join("00000000000000000000.log"), "").unwrap(),
                &|| {
                    std::fs::write(
                        dir.join("meta.properties"),
                        "version=1\ncluster.id=c\nnode.id=1\n",
                    )
                    .unwrap()
                },
                &|| std::fs::write(dir.join("ringlog-store"), format!("{store}\n")).unwrap(),
            ];
            assert_eq!(begin(dir, store, ID).unwrap(), Some(ID));
            for step in steps {
                step();
                check(dir, store).unwrap();
                assert_eq!(begin(dir, store, OTHER).unwrap(), Some(ID), "the same member");
                for other in [EMBEDDED, QUORUM, "etcd"] {
                    check(dir, other).unwrap();
                }
            }
            let other = if store == "etcd" { QUORUM } else { "etcd" };
            assert_eq!(begin(dir, other, OTHER).unwrap(), Some(OTHER));
            let left: Vec<String> = disk::read_dir(dir)
                .unwrap()
                .into_iter()
                .map(|entry| entry.name)
                .collect();
            let left: Vec<&str> = left
                .iter()
                .map(String::as_str)
                .filter(|name| *name != ".lock")
                .collect();
            assert_eq!(left, [FILE], "begun anew");
            end(dir).unwrap();
            end(dir).unwrap();
        }
    }

    /// Breaks in production: a voter forgets its vote, or records are deleted.
    #[test]
    fn a_directory_with_data_keeps_its_store() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        begin(dir, QUORUM, ID).unwrap();
        let log = dir.join(LOG_DIR);
        std::fs::create_dir(&log).unwrap();
        std::fs::write(log.join("quorum-state"), "not readable").unwrap();
        for other in [EMBEDDED, "etcd"] {
            let refused = check(dir, other).expect_err(other).to_string();
            assert!(refused.contains(QUORUM) && refused.contains(other), "{refused}");
        }
        check(dir, QUORUM).unwrap();
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        begin(dir, "etcd", ID).unwrap();
        std::fs::create_dir(dir.join("t-0")).unwrap();
        assert!(check(dir, EMBEDDED).is_err());
        end(dir).unwrap();
        std::fs::write(
            dir.join("meta.properties"),
            "version=1\ncluster.id=c\nnode.id=1\n",
        )
        .unwrap();
        assert_eq!(begin(dir, "etcd", ID).unwrap(), None, "in use since long");
    }

    /// Breaks in production: a directory that an earlier release left in such a state is rejected forever.
    #[test]
    fn a_first_start_of_an_earlier_release_continues() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        let log = dir.join(LOG_DIR);
        std::fs::create_dir(&log).unwrap();
        std::fs::write(log.join("00000000000000000000.log"), "").unwrap();
        for store in [EMBEDDED, QUORUM, "etcd"] {
            check(dir, store).unwrap();
        }
        std::fs::write(log.join("quorum-state"), "{}").unwrap();
        check(dir, QUORUM).unwrap();
        assert!(check(dir, EMBEDDED).is_err() && check(dir, "etcd").is_err());
        assert_eq!(begin(dir, QUORUM, ID).unwrap(), Some(ID));
    }

    /// Adds the identity of a voter.
    fn identify(dir: &Path) {
        std::fs::write(
            dir.join("meta.properties"),
            "version=1\ncluster.id=c\nnode.id=1\ndirectory.id=8S_Xd4rDQzq4bBAFfyV9pA\n",
        )
        .unwrap();
    }

    /// Breaks in production: a voter whose metadata log was removed votes again in the same epoch.
    #[test]
    fn a_removed_metadata_log_gives_the_voter_a_new_id() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        identify(dir);
        assert_eq!(begin(dir, QUORUM, OTHER).unwrap(), Some(OTHER));
        assert_eq!(begin(dir, QUORUM, ID).unwrap(), Some(OTHER));
    }

    /// Breaks in production: after a short disk failure, the voter has a new id that the quorum does not
    /// know.
    #[test]
    fn an_unreadable_metadata_log_keeps_the_voters_id() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        identify(dir);
        // Listing it fails, even for root.
        std::fs::write(dir.join(LOG_DIR), "").unwrap();
        let refused = begin(dir, QUORUM, OTHER).expect_err("unreadable").to_string();
        assert!(refused.contains(LOG_DIR), "{refused}");
        assert!(!dir.join(FILE).exists(), "it keeps its id");
        assert!(has_metadata(dir).is_err());
    }
}
