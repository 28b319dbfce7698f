//! The formats of a log's files, in Kafka's layout. Their parsers are pure, and the fuzzers read them.
//!
//! `segment` has the files of one segment, and `partition` those of a whole log. [`file_name`] lists them all.

pub mod file_name;
mod files;
mod partition;
mod segment;

pub use partition::remote_part::{RemoteFile, RemotePart};
pub use partition::reused_length::ReusedLength;
pub use partition::{checkpoint, epoch_cache, partition_metadata};
pub use segment::check::{CheckStart, CheckedSegment, check_segment};
pub use segment::damage::{Damage, DamageAt, TailFindings};
pub use segment::quarantine::{BadRange, Quarantine};
pub use segment::transaction_index::AbortedTransaction;
pub use segment::window::ScanError;
pub use segment::{offset_index, time_index, transaction_index};

pub(crate) use file_name::{
    FileKind, FileName, LEADER_EPOCH_CHECKPOINT, NAME_BYTES_MAX, PARTITION_METADATA, REMOTE_PART,
    REUSED_SEGMENT, STRAY_DIR_SUFFIX, SYNCED_SEGMENTS, Suffix, stray_dir,
};
pub(crate) use files::{damaged, if_found, is_bad_file, live_files, read_or_empty};
pub(crate) use partition::checkpoint::{CheckpointError, encode_lines, parse_lines};
pub(crate) use partition::epoch_cache::{EpochCache, EpochEntry, may_epochs_wait};
pub(crate) use partition::partition_metadata::{PartitionMetadataError, from_base64, to_base64};
pub(crate) use partition::receipt::Receipt;
pub(crate) use partition::synced_segments;
pub(crate) use segment::check::check_source_from;
pub(crate) use segment::offset_index::{IndexDamage, IndexEntry, OffsetIndex, entry_count, relative};
pub(crate) use segment::quarantine::Stretch;
pub(crate) use segment::segment_index::{LargestTimestamp, SegmentIndex};
pub(crate) use segment::time_index::{TimeEntry, TimeIndex};
pub(crate) use segment::transaction_index::{
    Marker, TransactionIndexError, coordinator_epoch, marker, parse_into,
};
pub(crate) use segment::transaction_summary::{Matches, TransactionSummary};
pub(crate) use segment::window::{BULK_BYTES, BatchAt, ByteSource, SCAN_BYTES, Window};
