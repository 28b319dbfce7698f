//! Background work on a [`Log`](crate::log::Log): retention, compaction, scrubbing and tiered storage. The shard decides when each runs.

mod compaction;
mod expiry;
mod pace;
mod retention;
mod scrub;
mod tier;

pub use compaction::{CompactError, Compacted, Purging};
pub use retention::Retained;
pub use scrub::lost_markers::LostMarkers;
pub use scrub::patch::{Patch, PatchProgress};
pub use scrub::{ScrubRules, Scrubbed};
pub use tier::batches::UploadBatches;
pub use tier::upload::UploadSource;
