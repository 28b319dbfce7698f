//! Changes the files of the directory, as a bad disk or a careless operator would.
//!
//! Input of each change: a byte for the kind of file, one for the file, one for the kind of change, and its arguments.

use std::path::{Path, PathBuf};

use reactor::{BLOCK_BYTES, disk};

use super::topics::{LOG_DIR, Topic};
use crate::choices::Choices;

/// With more changes, few records would be left to read.
const CHANGES_MAX: usize = 8;

/// Parts of paths. A choice among them reaches the few files of the journal as often as the many segments.
const KINDS: [&str; 8] = [
    ".log",
    "index",
    ".snapshot",
    ".journal",
    "checkpoint",
    "ringlog-",
    ".txn",
    "/",
];

/// The worst damage that concerns a log, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// None, or only in offset indexes, time indexes and producer snapshots. The segments have all that these files had.
    Derived,
    /// In the journal, a checkpoint or another file that decides which records the log has.
    Bookkeeping,
    /// In a segment. No checksum covers the offset of a batch.
    Segment,
}

/// Applies the rest of the input. Returns the harm to each topic.
pub fn apply(choices: &mut Choices<'_>) -> [Harm; 3] {
    let mut harms = [Harm::Derived; 3];
    for _ in 0..CHANGES_MAX {
        if choices.is_over() {
            break;
        }
        let (kind, mut files) = (KINDS[choices.below(KINDS.len())], files(Path::new(LOG_DIR)));
        files.retain(|path| path.to_string_lossy().contains(kind));
        let Some(path) = files.get(choices.below(files.len())) else {
            continue;
        };
        change(path, choices);
        let owner = Topic::ALL
            .into_iter()
            .find(|topic| path.starts_with(Path::new(LOG_DIR).join(topic.partition().to_string())));
        for (topic, harm) in Topic::ALL.into_iter().zip(&mut harms) {
            if owner.is_none_or(|owner| owner == topic) {
                *harm = harm_of(path).max(*harm);
            }
        }
    }
    harms
}

fn harm_of(path: &Path) -> Harm {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    match name.split('.').nth(1) {
        Some("index" | "timeindex" | "snapshot") => Harm::Derived,
        Some("log") => Harm::Segment,
        _ => Harm::Bookkeeping,
    }
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in disk::read_dir(dir).expect("a directory") {
        match entry.is_dir {
            true => found.extend(files(&dir.join(entry.name))),
            false => found.push(dir.join(entry.name)),
        }
    }
    found
}

fn change(path: &Path, choices: &mut Choices<'_>) {
    let mut bytes = disk::read(path).expect("a file");
    let (kind, at) = (choices.below(9), choices.up_to(bytes.len() as i64) as usize);
    match kind {
        0 => {
            let flipped = bytes.get(at).unwrap_or(&0) ^ (1 << choices.below(8));
            overwrite(&mut bytes, at, &[flipped]);
        }
        1 => {
            let foreign = Vec::from_iter((0..=choices.below(16)).map(|_| choices.byte()));
            overwrite(&mut bytes, at, &foreign);
        }
        2 => bytes.truncate(at),
        // A lost write.
        3 => overwrite(
            &mut bytes,
            at,
            &vec![0; choices.up_to(BLOCK_BYTES as i64) as usize],
        ),
        // A write to the wrong place.
        4 => {
            let from = choices.up_to(bytes.len() as i64) as usize;
            let to = bytes.len().min(from + choices.up_to(BLOCK_BYTES as i64) as usize);
            let moved = bytes[from..to].to_vec();
            overwrite(&mut bytes, at, &moved);
        }
        // The content of another file in the same folder. A segment of another partition would pass every check.
        5 => {
            let mut others = files(path.parent().expect("a folder"));
            others.retain(|other| other.parent() == path.parent());
            bytes = disk::read(&others[at % others.len()]).expect("a file");
        }
        6 => return disk::remove_file(path).expect("a file"),
        // The file looks like a leftover of a deletion or a compaction. The original stays, or is gone.
        _ => {
            let suffix = [".swap", ".cleaned", ".deleted", ".tmp"][at % 4];
            let leftover = PathBuf::from(format!("{}{suffix}", path.display()));
            if kind == 7 {
                disk::remove_file(path).expect("a file");
            }
            return disk::write_atomic(&leftover, &bytes).expect("a healthy disk");
        }
    }
    disk::write_atomic(path, &bytes).expect("a healthy disk");
}

/// Lengthens the file if necessary.
fn overwrite(bytes: &mut Vec<u8>, at: usize, new: &[u8]) {
    bytes.resize(bytes.len().max(at + new.len()), 0);
    bytes[at..at + new.len()].copy_from_slice(new);
}
