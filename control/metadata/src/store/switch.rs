//! Switches a data directory to another store, in one step for a crash.
//!
//! The file `ringlog-store.next` commits the switch. Its first line names the store. For a quorum, the line continues with the end
//! offset and the epoch of the first snapshot, whose bytes follow. Whoever finds the file repeats the remaining steps.

use std::io;
use std::path::Path;

use reactor::disk;
use types::{ControllerEpoch, Offset};

use super::embedded::{LOG_DIR, secrecy, snapshot};
use super::meta_log::SnapshotId;
use super::shared::POSITION_FILE;

/// Names the store of the directory's cluster. The embedded store has no such file.
pub const STORE_FILE: &str = "ringlog-store";
const NEXT_FILE: &str = "ringlog-store.next";
pub const QUORUM: &str = "quorum";

/// The previous log must be closed. `first` is the first snapshot of a quorum's replica.
pub(super) fn commit(dir: &Path, store: &str, first: Option<(SnapshotId, Vec<u8>)>) -> io::Result<()> {
    secrecy::write_atomic(&dir.join(NEXT_FILE), &encode(store, first))?;
    finish(dir)
}

/// Whether a switch has begun, and [`finish`] is due.
pub fn is_unfinished(dir: &Path) -> bool {
    disk::exists(&dir.join(NEXT_FILE))
}

/// The store that the directory uses, or is switching to. `None` for a new directory and for the embedded store.
pub fn recorded(dir: &Path) -> Option<String> {
    let bytes = disk::read(&dir.join(NEXT_FILE)).or_else(|_| disk::read(&dir.join(STORE_FILE)));
    Some(decode(&bytes.ok()?)?.0.to_owned())
}

/// Completes a committed switch. The caller has locked the directory.
pub fn finish(dir: &Path) -> io::Result<()> {
    let (next, log) = (dir.join(NEXT_FILE), dir.join(LOG_DIR));
    let bytes = disk::read(&next)?;
    let invalid = || io::Error::new(io::ErrorKind::InvalidData, format!("{NEXT_FILE} is invalid"));
    let (store, first) = decode(&bytes).ok_or_else(invalid)?;
    if disk::exists(&log) {
        disk::remove_dir_all(&log)?;
    }
    if disk::exists(&dir.join(POSITION_FILE)) {
        disk::remove_file(&dir.join(POSITION_FILE))?;
    }
    // The next quorum's log has another id.
    disk::remove_if_present(&dir.join(super::kraft::SEEN_FILE))?;
    if store == QUORUM {
        disk::create_dir_all(&log)?;
        secrecy::restrict_directory(&log);
    }
    if let Some((id, bytes)) = first {
        secrecy::write_atomic(&log.join(snapshot::file_name(id)), bytes)?;
    }
    disk::write_atomic(&dir.join(STORE_FILE), format!("{store}\n").as_bytes())?;
    disk::remove_file(&next)?;
    // Timeline of the loss otherwise: the voter acknowledges records, the power fails, and the next start empties its log again.
    disk::sync_dir(dir)
}

fn encode(store: &str, first: Option<(SnapshotId, Vec<u8>)>) -> Vec<u8> {
    match first {
        Some((id, bytes)) => {
            let line = format!("{store} {} {}\n", id.end_offset.0, id.epoch.0);
            [line.as_bytes(), &bytes].concat()
        }
        None => format!("{store}\n").into_bytes(),
    }
}

type FirstSnapshot<'a> = Option<(SnapshotId, &'a [u8])>;

fn decode(bytes: &[u8]) -> Option<(&str, FirstSnapshot<'_>)> {
    let (line, rest) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')? + 1);
    let mut words = str::from_utf8(line).ok()?.split_whitespace();
    let store = words.next()?;
    let Some(end) = words.next() else {
        return Some((store, None));
    };
    let id = SnapshotId {
        end_offset: Offset(end.parse().ok()?),
        epoch: ControllerEpoch(words.next()?.parse().ok()?),
    };
    Some((store, Some((id, rest))))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Breaks in production: after a crash in a move, a voter starts with a part of its old log.
    #[test]
    fn an_interrupted_switch_is_completed() {
        let temp = tempfile::tempdir().unwrap();
        let (dir, log) = (temp.path(), temp.path().join(LOG_DIR));
        fs::create_dir(&log).unwrap();
        fs::write(log.join("00000000000000000000.log"), "old").unwrap();
        fs::write(dir.join(STORE_FILE), "etcd\n").unwrap();
        fs::write(dir.join(POSITION_FILE), "old").unwrap();
        assert_eq!(recorded(dir).as_deref(), Some("etcd"));

        fs::write(dir.join(NEXT_FILE), "quorum 12 1003\nfirst\nsnapshot").unwrap();
        assert!(is_unfinished(dir) && recorded(dir).as_deref() == Some(QUORUM));
        finish(dir).unwrap();
        let first = log.join("00000000000000000012-0000001003.checkpoint");
        assert_eq!(fs::read(first).unwrap(), b"first\nsnapshot");
        assert_eq!(fs::read_dir(&log).unwrap().count(), 1);
        assert!(!is_unfinished(dir) && !dir.join(POSITION_FILE).exists());

        commit(dir, "zookeeper", None).unwrap();
        assert!(!log.exists());
        assert_eq!(fs::read(dir.join(STORE_FILE)).unwrap(), b"zookeeper\n");
    }
}
