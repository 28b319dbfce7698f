//! `ringlog mirror check`: what a link would copy, what it cannot, how much, and how long that takes. `promote --dry-run` is the
//! same for a promotion.

mod leftovers;
mod rehearsal;
mod report;
mod sample;
mod settings;

pub use leftovers::UncopiedState;
pub use rehearsal::{Concern, ConcernKind, Rehearsal};
pub use report::{CheckReport, CheckedTopic};
pub use sample::{FETCH_VERSION_MIN, RecordSample};
pub use settings::setting_differences;
