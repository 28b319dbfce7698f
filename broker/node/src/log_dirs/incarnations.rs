//! The latest processes that have used a log directory. A directory that does not name the registered process is an older copy.
//!
//! A process adds its incarnation id before it registers, and keeps the earlier ids. So the directory names the registered process
//! wherever a crash interrupts the start. It also adds the directory's id, because a directory may get a new one.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use metadata::image::BrokerImage;
use reactor::{Task, disk};
use types::DirectoryId;
use uuid::Uuid;

use super::directories::Directories;
use super::set::{DirIndex, LogDirs};

const FILE: &str = "ringlog-incarnations";
/// The registered process is usually the last one. Older ids serve a start on metadata from a backup. The file fits into one block.
const IDS_MAX: usize = 32;
/// Begins a line of its own, which release 0.5.0 skips.
const DIRECTORY: &str = "directory ";

#[derive(Clone, Copy, Debug, PartialEq)]
struct Entry {
    process: Uuid,
    /// The id under which the process has used the directory. Release 0.5.0 does not store it.
    directory: Option<DirectoryId>,
}

/// The content of the files, after this process has added itself.
#[derive(Debug, Default)]
pub struct Incarnations {
    /// The ids of each readable directory, the oldest first.
    pub by_directory: BTreeMap<DirectoryId, Vec<Uuid>>,
    /// A directory does not name this process, so the next process must not take it for a copy.
    pub is_incomplete: bool,
}

impl Incarnations {
    /// Adds `own` to all online directories, beside the rest of the start. The process must await the task before it registers.
    pub fn record(
        directories: &Directories,
        own: Uuid,
        registered: Option<&BrokerImage>,
    ) -> Task<Incarnations> {
        let dirs = directories.set().clone();
        let registered = registered.map(|broker| broker.incarnation_id);
        reactor::spawn(reactor::background(move || {
            Incarnations::write(&dirs, own, registered)
        }))
    }

    /// The directories that return after the registered process has done without them: they had failed, or were not in `log.dirs`. Call
    /// it before [`Incarnations::record`].
    pub fn returned(directories: &Directories, registered: Option<&BrokerImage>) -> Vec<DirIndex> {
        let Some(registered) = registered.filter(|broker| broker.is_named_by_log_dirs()) else {
            return Vec::new();
        };
        let returned = directories.set().online().filter(|(_, dir)| {
            let entries = || read(&dir.path().join(FILE)).unwrap_or_default();
            dir.id().is_some_and(|id| {
                !registered.log_dirs.contains(&id) && was_given_up(&entries(), id, registered.incarnation_id)
            })
        });
        returned.map(|(index, _)| index).collect()
    }

    /// Errors are only logged, because a broker starts on a full disk, too.
    fn write(dirs: &LogDirs, own: Uuid, registered: Option<Uuid>) -> Incarnations {
        let mut recorded = Incarnations::default();
        for (_, dir) in dirs.online() {
            let path = dir.path().join(FILE);
            let written = read(&path).and_then(|mut entries| {
                let own = Entry {
                    process: own,
                    directory: dir.id(),
                };
                add(&mut entries, own, registered);
                let ids = entries.iter().map(|entry| entry.process).collect();
                recorded.by_directory.extend(dir.id().map(|id| (id, ids)));
                disk::write_atomic(&path, encode(&entries).as_bytes())
            });
            if let Err(error) = written {
                tracing::warn!(dir = %dir.path().display(), %error, "cannot write {FILE}");
                recorded.is_incomplete = true;
            }
        }
        recorded
    }
}

/// For a directory that the registration lacks. It may also be new, or have a new id.
fn was_given_up(entries: &[Entry], id: DirectoryId, registered: Uuid) -> bool {
    match entries.iter().find(|entry| entry.process == registered) {
        Some(entry) => entry.directory == Some(id),
        None => !entries.is_empty(),
    }
}

/// Skips unknown lines. A directory without the file names no process.
fn read(path: &Path) -> io::Result<Vec<Entry>> {
    let bytes = match disk::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let mut entries: Vec<Entry> = Vec::new();
    for line in String::from_utf8_lossy(&bytes).lines() {
        if let Some((id, last)) = line.strip_prefix(DIRECTORY).zip(entries.last_mut()) {
            last.directory = Uuid::parse_str(id).ok().map(DirectoryId);
        } else if let Ok(process) = Uuid::parse_str(line) {
            entries.push(Entry {
                process,
                directory: None,
            });
        }
    }
    Ok(entries)
}

/// Never drops the `registered` id, however many starts fail before their registration.
fn add(entries: &mut Vec<Entry>, own: Entry, registered: Option<Uuid>) {
    if entries.len() >= IDS_MAX {
        let is_oldest_registered = entries.first().map(|entry| entry.process) == registered;
        entries.remove(usize::from(is_oldest_registered));
    }
    entries.push(own);
}

fn encode(entries: &[Entry]) -> String {
    let lines = entries.iter().map(|entry| match entry.directory {
        Some(directory) => format!("{}\n{DIRECTORY}{}\n", entry.process, directory.0),
        None => format!("{}\n", entry.process),
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(process: u128, directory: Option<u128>) -> Entry {
        Entry {
            process: Uuid::from_u128(process),
            directory: directory.map(|id| DirectoryId(Uuid::from_u128(id))),
        }
    }

    /// Breaks in production: after many starts that fail before their registration, an intact directory counts as an older copy.
    #[test]
    fn the_registered_process_outlasts_failed_starts() {
        let registered = entry(2, None);
        let mut entries = vec![entry(1, None), registered];
        for start in 3..100 {
            add(&mut entries, entry(start, None), Some(registered.process));
        }
        assert_eq!(
            (entries.len(), entries[0], entries[IDS_MAX - 1]),
            (IDS_MAX, registered, entry(99, None))
        );
    }

    /// Breaks in production: after an upgrade or a rollback, every directory counts as an older copy.
    #[test]
    fn the_format_is_unchanged() {
        let text = "f12fd777-8ac3-433a-b86c-10057f257da4\n00000000-0000-0000-0000-000000000005\n\
                    directory 00000000-0000-0000-0000-000000000007\n";
        let entries = [
            entry(0xf12f_d777_8ac3_433a_b86c_1005_7f25_7da4, None),
            entry(5, Some(7)),
        ];
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("ringlog-incarnations");
        std::fs::write(path, text).unwrap();
        assert_eq!(read(&temp.path().join(FILE)).unwrap(), entries);
        assert_eq!(encode(&entries), text);
    }

    /// Breaks in production: an outdated replica leads; or a voter whose directory has got a new id discards all its replicas.
    #[test]
    fn a_new_id_is_no_return() {
        let is_return =
            |entries: &[Entry]| was_given_up(entries, DirectoryId(Uuid::from_u128(7)), Uuid::from_u128(2));
        assert!(is_return(&[entry(1, Some(7))]), "it was not in log.dirs");
        assert!(is_return(&[entry(2, Some(7))]), "it has failed");
        assert!(!is_return(&[]), "it is new");
        for former_id in [None, Some(6)] {
            assert!(!is_return(&[entry(2, former_id), entry(3, Some(7))]));
        }
    }
}
