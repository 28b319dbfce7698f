//! Records which store the cluster of a directory uses, so that the broker cannot start with another one.
//!
//! Timeline of the loss that it prevents: a broker of an etcd cluster is started without `--store`. The
//! embedded metadata log is empty, so no topic owns the partitions, and all are renamed as strays.

use std::path::Path;

use config::DirectoryUse;
use metadata::store::embedded::LOG_DIR;
use metadata::store::switch;

use super::error::DirectoryError;
use super::first_start;

pub(super) const FILE: &str = switch::STORE_FILE;
const META_PROPERTIES: &str = "meta.properties";
/// Has no file: the metadata log is enough.
pub(super) const EMBEDDED: &str = "embedded";
pub(super) const QUORUM: &str = switch::QUORUM;
/// A file of Kafka and ringlog. A metadata log beside it belongs to a voter.
pub(super) const QUORUM_STATE: &str = "quorum-state";

/// Rejects a directory whose cluster uses another store than `configured`. An interrupted first start has no
/// cluster yet.
pub(super) fn check(dir: &Path, configured: &str) -> Result<(), DirectoryError> {
    if switch::is_unfinished(dir) {
        let _lock = engine::LogDirectory::lock(dir)?;
        let path = dir.to_owned();
        switch::finish(dir).map_err(|source| DirectoryError::Store { path, source })?;
    }
    if let Some(begun) = first_start::read(dir)? {
        if begun.store == configured {
            return Ok(());
        }
        // `has_value` may repair the metadata log, which needs the lock. A directory that is in use is
        // rejected when it is opened.
        let Ok(_lock) = reactor::disk::lock(dir) else {
            return Ok(());
        };
        return match first_start::has_value(dir, &begun.store)? {
            true => Err(other_store(dir, begun.store, configured)),
            false => Ok(()),
        };
    }
    let found = match reactor::disk::read(&dir.join(FILE)) {
        Ok(bytes) => String::from_utf8_lossy(&bytes).trim().to_owned(),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            let log = dir.join(LOG_DIR);
            let is_voters = reactor::disk::exists(&log.join(QUORUM_STATE));
            if !reactor::disk::exists(&log) || (configured == QUORUM && (is_voters || !has_records(&log))) {
                return Ok(());
            }
            // A broker without a store writes its identity first. So this was a voter of an earlier release,
            // interrupted at its first start.
            if !reactor::disk::exists(&dir.join(META_PROPERTIES)) {
                if !first_start::metadata_of(dir)? {
                    return Ok(());
                }
                return Err(other_store(dir, QUORUM.to_owned(), configured));
            }
            EMBEDDED.to_owned()
        }
        Err(source) => {
            return Err(DirectoryError::Store {
                path: dir.join(FILE),
                source,
            });
        }
    };
    if found == configured {
        return Ok(());
    }
    Err(other_store(dir, found, configured))
}

/// The previous use of the directory. An unreadable one counts as used; opening it reports the error.
pub fn directory_use(dir: &Path) -> DirectoryUse {
    let of_store = |store: &str| match store {
        QUORUM => DirectoryUse::Quorum,
        _ => DirectoryUse::OtherStore,
    };
    if switch::is_unfinished(dir) {
        return of_store(&switch::recorded(dir).unwrap_or_default());
    }
    match first_start::read(dir) {
        Ok(Some(begun))
            if begun.store != QUORUM && matches!(first_start::has_value(dir, &begun.store), Ok(false)) =>
        {
            return DirectoryUse::New;
        }
        Ok(Some(begun)) => return of_store(&begun.store),
        Ok(None) => {}
        Err(_) => return DirectoryUse::OtherStore,
    }
    match reactor::disk::read(&dir.join(FILE)) {
        Ok(bytes) => of_store(String::from_utf8_lossy(&bytes).trim()),
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => DirectoryUse::OtherStore,
        Err(_) if has_records(&dir.join(LOG_DIR)) => DirectoryUse::OtherStore,
        Err(_) if reactor::disk::exists(&dir.join(META_PROPERTIES)) => DirectoryUse::Formatted,
        Err(_) => DirectoryUse::New,
    }
}

/// Whether the directory has completed a start in a cluster of several brokers.
pub fn was_member(dir: &Path) -> bool {
    reactor::disk::exists(&dir.join(FILE)) && matches!(first_start::read(dir), Ok(None))
}

/// Whether an operator has emptied the metadata folder of a quorum's member, so that it copies the log from the others. A copy of
/// the directory that has left the log out has no such folder.
pub(super) fn is_emptied_voter(dir: &Path, store: &str) -> bool {
    let is_empty = reactor::disk::read_dir(&dir.join(LOG_DIR)).is_ok_and(|entries| entries.is_empty());
    store == QUORUM && is_empty && reactor::disk::exists(&dir.join(FILE))
}

/// Whether a metadata log has more than the snapshot at offset 0 that `kafka-storage format` writes, or is unreadable.
fn has_records(log: &Path) -> bool {
    let entries = match reactor::disk::read_dir(log) {
        Ok(entries) => entries,
        Err(error) => return error.kind() != std::io::ErrorKind::NotFound,
    };
    entries.iter().any(|entry| {
        let is_later_snapshot =
            entry.name.ends_with(".checkpoint") && !entry.name.starts_with("00000000000000000000-");
        is_later_snapshot || entry.name.ends_with(".log")
    })
}

pub(super) fn other_store(dir: &Path, found: String, configured: &str) -> DirectoryError {
    DirectoryError::OtherStore {
        dir: dir.to_owned(),
        found,
        configured: configured.to_owned(),
    }
}

/// Records the store of the cluster, unless a move has done so.
pub(super) fn write(dir: &Path, store: &str) -> Result<(), DirectoryError> {
    let path = dir.join(FILE);
    if store == EMBEDDED || reactor::disk::exists(&path) {
        return Ok(());
    }
    reactor::disk::write_atomic(&path, format!("{store}\n").as_bytes())
        .map_err(|source| DirectoryError::Store { path, source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_unchanged() {
        let golden = include_str!("../../../../engine/tests/golden/data/directory-1/ringlog-store");
        let temp = tempfile::tempdir().unwrap();
        write(temp.path(), "etcd").unwrap();
        assert_eq!(std::fs::read_to_string(temp.path().join(FILE)).unwrap(), golden);
        std::fs::write(temp.path().join(FILE), golden).unwrap();
        assert!(check(temp.path(), "etcd").is_ok() && check(temp.path(), QUORUM).is_err());
    }

    /// Breaks in production: formatted directories of one cluster start several, or a used one changes its store.
    #[test]
    fn only_an_unused_directory_may_become_a_voter() {
        let temp = tempfile::tempdir().unwrap();
        let (dir, log) = (temp.path(), temp.path().join(LOG_DIR));
        assert_eq!(directory_use(&dir.join("missing")), DirectoryUse::New);
        std::fs::create_dir(&log).unwrap();
        std::fs::write(dir.join(META_PROPERTIES), "").unwrap();
        std::fs::write(log.join("00000000000000000000-0000000000.checkpoint"), "").unwrap();
        assert_eq!(directory_use(dir), DirectoryUse::Formatted);
        assert!(check(dir, QUORUM).is_ok());
        std::fs::write(log.join("00000000000000000000.log"), "x").unwrap();
        assert_eq!(directory_use(dir), DirectoryUse::OtherStore);
        assert!(check(dir, QUORUM).is_err());
        write(dir, QUORUM).unwrap();
        assert_eq!(directory_use(dir), DirectoryUse::Quorum);
    }

    /// Breaks in production: every partition of the broker is renamed as a stray.
    #[test]
    fn another_store_is_rejected() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        assert!(check(dir, "etcd").is_ok(), "a new one");
        write(dir, "etcd").unwrap();
        assert!(check(dir, "etcd").is_ok());
        for other in [EMBEDDED, "zookeeper", QUORUM] {
            let refused = check(dir, other).expect_err(other).to_string();
            assert!(refused.contains("etcd") && refused.contains(other), "{refused}");
        }
        let single = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(single.path().join(LOG_DIR)).unwrap();
        std::fs::write(single.path().join(META_PROPERTIES), "").unwrap();
        assert!(check(single.path(), EMBEDDED).is_ok());
        assert!(check(single.path(), "etcd").is_err());
        std::fs::write(single.path().join(LOG_DIR).join(QUORUM_STATE), "{}").unwrap();
        assert!(check(single.path(), QUORUM).is_ok(), "a voter's of Kafka");
    }
}
