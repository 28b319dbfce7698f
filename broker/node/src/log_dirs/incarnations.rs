//! The latest processes that have used a log directory. A directory that does not name the registered process is an older copy.
//!
//! A process adds its incarnation id before it registers, and keeps the earlier ids. So the directory names the registered process
//! wherever a crash interrupts the start.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use metadata::image::BrokerImage;
use reactor::{Task, disk};
use types::DirectoryId;
use uuid::Uuid;

use super::directories::Directories;
use super::set::LogDirs;

const FILE: &str = "ringlog-incarnations";
/// The registered process is usually the last one. Older ids serve a start on metadata from a backup. The file fits into one block.
const IDS_MAX: usize = 32;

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

    /// Errors are only logged, because a broker starts on a full disk, too.
    fn write(dirs: &LogDirs, own: Uuid, registered: Option<Uuid>) -> Incarnations {
        let mut recorded = Incarnations::default();
        for (_, dir) in dirs.online() {
            let path = dir.path().join(FILE);
            let written = read(&path).and_then(|mut ids| {
                add(&mut ids, own, registered);
                let text = encode(&ids);
                recorded.by_directory.extend(dir.id().map(|id| (id, ids)));
                disk::write_atomic(&path, text.as_bytes())
            });
            if let Err(error) = written {
                tracing::warn!(dir = %dir.path().display(), %error, "cannot write {FILE}");
                recorded.is_incomplete = true;
            }
        }
        recorded
    }
}

/// Skips lines that are no ids. A directory without the file names no process.
fn read(path: &Path) -> io::Result<Vec<Uuid>> {
    let bytes = match disk::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let text = String::from_utf8_lossy(&bytes);
    Ok(text
        .lines()
        .filter_map(|line| Uuid::parse_str(line).ok())
        .collect())
}

/// Never drops the `registered` id, however many starts fail before their registration.
fn add(ids: &mut Vec<Uuid>, own: Uuid, registered: Option<Uuid>) {
    if ids.len() >= IDS_MAX {
        let is_oldest_registered = ids.first().copied() == registered;
        ids.remove(usize::from(is_oldest_registered));
    }
    ids.push(own);
}

fn encode(ids: &[Uuid]) -> String {
    ids.iter().map(|id| id.to_string() + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: after many starts that fail before their registration, an intact directory counts as an older copy.
    #[test]
    fn the_registered_process_outlasts_failed_starts() {
        let registered = Uuid::from_u128(2);
        let mut ids = vec![Uuid::from_u128(1), registered];
        for start in 3..100 {
            add(&mut ids, Uuid::from_u128(start), Some(registered));
        }
        assert_eq!(
            (ids.len(), ids[0], ids[IDS_MAX - 1]),
            (IDS_MAX, registered, Uuid::from_u128(99))
        );
    }

    /// Breaks in production: after an upgrade, every directory counts as an older copy.
    #[test]
    fn the_format_is_unchanged() {
        let text = "f12fd777-8ac3-433a-b86c-10057f257da4\n00000000-0000-0000-0000-000000000005\n";
        let ids = [0xf12f_d777_8ac3_433a_b86c_1005_7f25_7da4, 5].map(Uuid::from_u128);
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("ringlog-incarnations");
        std::fs::write(path, text).unwrap();
        assert_eq!(read(&temp.path().join(FILE)).unwrap(), ids);
        assert_eq!(encode(&ids), text);
    }
}
