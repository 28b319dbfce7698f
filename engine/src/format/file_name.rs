//! Names of the files in a partition's directory, as Kafka names them.
//!
//! ```text
//! 00000000000000000042.log         batches from offset 42 on
//! 00000000000000000042.index       offset -> position
//! 00000000000000000042.timeindex   timestamp -> offset
//! 00000000000000000042.txnindex    aborted transactions
//! 00000000000000000042.txncrc      checksums of the aborted transactions
//! 00000000000000000042.quarantine  ranges that the scrubber found bad
//! 00000000000000000042.snapshot    producer state before offset 42
//! leader-epoch-checkpoint          epoch -> first offset
//! partition.metadata               topic id
//! ringlog-log-start-<offset>       empty; all records below the offset are deleted
//! ringlog-remote                   totals of the records in the bucket
//! ringlog-reused-segment           how much of the active segment is its own, while it has old bytes
//! ringlog-synced-segments          the closed segments that are on stable storage
//! ```
//! A further suffix marks a file that is being added or removed: `.cleaned` (compaction is writing it), `.swap`
//! (complete, about to replace others), `.deleted` (replaced or expired, removed after a delay).

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use types::Offset;

pub const LEADER_EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";
pub const PARTITION_METADATA: &str = "partition.metadata";
pub const REMOTE_PART: &str = "ringlog-remote";
pub const REUSED_SEGMENT: &str = "ringlog-reused-segment";
pub const SYNCED_SEGMENTS: &str = "ringlog-synced-segments";

/// The content of a file, which its extension shows.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum FileKind {
    Log,
    OffsetIndex,
    TimeIndex,
    TransactionIndex,
    TransactionChecksums,
    Quarantine,
    ProducerSnapshot,
}

impl FileKind {
    /// The files of a segment, in the order of their removal. A producer snapshot belongs to its offset, not to a
    /// segment.
    ///
    /// The log is removed first, because a power failure may undo the last removals. A log without its transaction
    /// index would show aborted records to readers of committed records. An index without its log is removed by the
    /// next start.
    pub const OF_SEGMENT: [FileKind; 6] = [
        FileKind::Log,
        FileKind::OffsetIndex,
        FileKind::TimeIndex,
        FileKind::TransactionIndex,
        FileKind::TransactionChecksums,
        FileKind::Quarantine,
    ];

    pub const fn extension(self) -> &'static str {
        match self {
            FileKind::Log => "log",
            FileKind::OffsetIndex => "index",
            FileKind::TimeIndex => "timeindex",
            FileKind::TransactionIndex => "txnindex",
            FileKind::TransactionChecksums => "txncrc",
            FileKind::Quarantine => "quarantine",
            FileKind::ProducerSnapshot => "snapshot",
        }
    }

    /// [`FileKind::OF_SEGMENT`], and then the producer snapshot.
    pub(crate) fn all() -> impl Iterator<Item = FileKind> {
        Self::OF_SEGMENT.into_iter().chain([FileKind::ProducerSnapshot])
    }

    /// The file of this kind that belongs to `base_offset`, without a further suffix.
    pub(crate) fn path(self, dir: &Path, base_offset: Offset) -> PathBuf {
        FileName::new(base_offset, self, Suffix::Live).in_dir(dir)
    }
}

/// The state of a file, which the end of its name shows.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Suffix {
    Live,
    Cleaned,
    Swap,
    Deleted,
}

impl Suffix {
    pub const fn text(self) -> &'static str {
        match self {
            Suffix::Live => "",
            Suffix::Cleaned => ".cleaned",
            Suffix::Swap => ".swap",
            Suffix::Deleted => ".deleted",
        }
    }
}

/// A parsed file name.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct FileName {
    pub base_offset: Offset,
    pub kind: FileKind,
    pub suffix: Suffix,
}

impl FileName {
    pub fn new(base_offset: Offset, kind: FileKind, suffix: Suffix) -> Self {
        FileName {
            base_offset,
            kind,
            suffix,
        }
    }

    /// `None` if the name does not follow this pattern.
    pub fn parse(name: &str) -> Option<FileName> {
        let (name, suffix) = [Suffix::Cleaned, Suffix::Swap, Suffix::Deleted]
            .into_iter()
            .find_map(|suffix| Some((name.strip_suffix(suffix.text())?, suffix)))
            .unwrap_or((name, Suffix::Live));
        let (digits, extension) = name.split_once('.')?;
        if digits.len() != 20 || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let kind = FileKind::all().find(|kind| kind.extension() == extension)?;
        Some(FileName::new(Offset(digits.parse().ok()?), kind, suffix))
    }

    pub fn in_dir(&self, dir: &Path) -> PathBuf {
        dir.join(self.to_string())
    }
}

impl std::fmt::Display for FileName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (extension, suffix) = (self.kind.extension(), self.suffix.text());
        write!(f, "{:020}.{extension}{suffix}", self.base_offset.0)
    }
}

/// Suffix of a renamed partition directory, the same as Kafka's.
pub const STRAY_DIR_SUFFIX: &str = "-stray";

/// File systems allow names of 255 bytes.
pub(crate) const NAME_BYTES_MAX: usize = 255;

/// The new path for a stray partition directory: `topic-partition.<id>-stray` in the same parent. The front is
/// shortened if the name would be too long.
pub fn stray_dir(partition: &Path) -> PathBuf {
    let name = partition.file_name().and_then(OsStr::to_str).unwrap_or_default();
    let id = Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64());
    let suffix = format!(".{}{STRAY_DIR_SUFFIX}", id.simple());
    let room = name.len().min(NAME_BYTES_MAX - suffix.len());
    partition.with_file_name(format!("{}{suffix}", name.get(..room).unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        // If we could not parse a name that we wrote, a segment would be missing after the next start.
        for kind in FileKind::all() {
            for suffix in [Suffix::Live, Suffix::Cleaned, Suffix::Swap, Suffix::Deleted] {
                let name = FileName::new(Offset(1234567890123), kind, suffix);
                assert_eq!(FileName::parse(&name.to_string()), Some(name));
            }
        }
        let name = FileName::new(Offset(42), FileKind::TimeIndex, Suffix::Swap);
        assert_eq!(name.to_string(), "00000000000000000042.timeindex.swap");
    }

    #[test]
    fn other_names_are_not_ours() {
        for name in [
            "",
            ".log",
            "42.log",
            "0000000000000000004x.log",
            "00000000000000000042",
            "leader-epoch-checkpoint",
            "99999999999999999999.log",
            "00000000000000000042.txt",
            "+0000000000000000042.log",
        ] {
            assert_eq!(FileName::parse(name), None, "{name}");
        }
    }
}
