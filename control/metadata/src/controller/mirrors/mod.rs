//! Links to other clusters, and the mirrors that copy their topics.
//!
//! All state is in configs, so no new kind of record exists. A link and its notes are configs of all brokers, and the mark of a mirror
//! is a config of its topic. Only a [`MirrorCommand`] changes them.

mod acls;
mod command;
mod decision;
mod draft;
mod epochs;
mod feature;
mod fences;
mod guards;
mod links;
mod notes;
mod phases;
mod rollback;
mod source_checks;
mod state;
mod stops;
mod topics;

pub use command::{Completion, LedPartition, MirrorChange, MirrorCommand, SYNC_PARTITIONS_MAX, SourceTopic};
pub(super) use feature::{MIRROR_VERSION, check_level, check_registration, forget_all};
pub use feature::{MIRROR_VERSION_FEATURE, check_mirror_support, serves_mirrors};
pub use fences::{fenced_topics, mirror_fence};
pub(super) use guards::{
    PatternCache, ReservedNames, check_new_partitions, check_writes, least_writable_epoch,
};
pub use notes::NOTE_BYTES_MAX;
pub(super) use notes::forget_topics;
pub use state::{
    ADOPTS_SETTINGS, RecordedStop, mirror_link, mirror_links, mirror_mark, mirror_notes, mirror_stop,
    mirror_topics, promotion_ends,
};
