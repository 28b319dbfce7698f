//! Switches a data directory to another store, in one step for a crash.
//!
//! The file `ringlog-store.next` commits the switch. Its first line names the store. For a quorum, the line continues with the end
//! offset and the epoch of the first snapshot, whose bytes follow. For a shared store, the position in its log follows.
//! Whoever finds the file repeats the remaining steps.

use std::io;
use std::path::Path;

use reactor::disk;
use types::{ControllerEpoch, Offset};

use super::embedded::{LOG_DIR, secrecy, snapshot};
use super::kept;
use super::meta_log::SnapshotId;
use super::shared::{POSITION_FILE, Position};

/// Names the store of the directory's cluster. The embedded store has no such file.
pub const STORE_FILE: &str = "ringlog-store";
const NEXT_FILE: &str = "ringlog-store.next";
pub const QUORUM: &str = "quorum";

/// The directory's first state in the next store.
pub enum Beginning {
    /// The first snapshot of a quorum's replica.
    Snapshot(SnapshotId, Vec<u8>),
    /// A replica that fetches the log from the quorum.
    EmptyReplica,
    /// The log that the broker has read back from a shared store. From now on it accepts no other.
    Position(Position),
}

/// The previous log must be closed.
pub(super) fn commit(dir: &Path, store: &str, beginning: Beginning) -> io::Result<()> {
    secrecy::write_atomic(&dir.join(NEXT_FILE), &encode(store, beginning))?;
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
    let (store, first, rest) = decode(&bytes).ok_or_else(invalid)?;
    if disk::exists(&log) {
        kept::keep_log(dir)?;
    }
    // Release 0.6.0 writes no position.
    match store == QUORUM || rest.is_empty() {
        true => disk::remove_if_present(&dir.join(POSITION_FILE))?,
        false => disk::write_atomic(&dir.join(POSITION_FILE), rest)?,
    }
    // The next quorum's log has another id.
    disk::remove_if_present(&dir.join(super::kraft::SEEN_FILE))?;
    if store == QUORUM {
        disk::create_dir_all(&log)?;
        secrecy::restrict_directory(&log);
    }
    if let Some(id) = first {
        secrecy::write_atomic(&log.join(snapshot::file_name(id)), rest)?;
    }
    disk::write_atomic(&dir.join(STORE_FILE), format!("{store}\n").as_bytes())?;
    disk::remove_file(&next)?;
    // Timeline of the loss otherwise: the voter acknowledges records, the power fails, and the next start empties its log again.
    disk::sync_dir(dir)
}

fn encode(store: &str, beginning: Beginning) -> Vec<u8> {
    match beginning {
        Beginning::Snapshot(id, bytes) => {
            let line = format!("{store} {} {}\n", id.end_offset.0, id.epoch.0);
            [line.as_bytes(), &bytes].concat()
        }
        Beginning::EmptyReplica => format!("{store}\n").into_bytes(),
        Beginning::Position(position) => format!("{store}\n{}", position.encode()).into_bytes(),
    }
}

/// Returns the store, the id of a first snapshot, and the bytes behind the first line.
fn decode(bytes: &[u8]) -> Option<(&str, Option<SnapshotId>, &[u8])> {
    let (line, rest) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')? + 1);
    let mut words = str::from_utf8(line).ok()?.split_whitespace();
    let store = words.next()?;
    let Some(end) = words.next() else {
        return Some((store, None, rest));
    };
    let id = SnapshotId {
        end_offset: Offset(end.parse().ok()?),
        epoch: ControllerEpoch(words.next()?.parse().ok()?),
    };
    Some((store, Some(id), rest))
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

        fs::write(dir.join(NEXT_FILE), "zookeeper\n").unwrap();
        finish(dir).unwrap();
        assert!(!log.exists());
        assert_eq!(fs::read(dir.join(STORE_FILE)).unwrap(), b"zookeeper\n");
    }

    /// Breaks in production: the next store is emptied just after a move. The brokers have deleted their logs, and found a new cluster.
    #[test]
    fn a_switch_keeps_the_previous_log_and_records_the_next() {
        let temp = tempfile::tempdir().unwrap();
        let (dir, segment) = (temp.path(), "00000000000000000000.log");
        fs::create_dir(dir.join(LOG_DIR)).unwrap();
        fs::write(dir.join(LOG_DIR).join(segment), "old").unwrap();
        let position = Position {
            store: "etcd".to_owned(),
            log_id: uuid::Uuid::from_u128(7),
            end_offset: Offset(12),
            attempt: None,
        };
        commit(dir, "etcd", Beginning::Position(position.clone())).unwrap();
        assert_eq!(Position::load(dir).unwrap(), Some(position));
        let kept = fs::read_dir(dir.join(kept::FOLDER)).unwrap().next().unwrap();
        assert_eq!(fs::read(kept.unwrap().path().join(segment)).unwrap(), b"old");
        assert!(!dir.join(LOG_DIR).exists());
    }
}
