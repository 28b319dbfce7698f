//! Groups of every type, as an administrator sees and changes them. A member's side is in `membership.rs`.

mod application;
mod changes;
mod committed;
mod described;
mod explanation;
mod lag;
mod lags;
mod list;
mod removal;
mod rights;
mod share_offsets;
mod survey;
mod time_lag;

pub use application::{Application, Instance, Subtopology};
pub use committed::{Commits, Committed, FoundCommits, Offsets};
pub use described::{Epochs, Group, GroupType, Member, TargetAssignment};
pub use explanation::{Explanation, Participant, Rebalance};
pub use lag::PartitionLag;
pub use lags::{GroupLag, Lags};
pub use list::{GroupListing, ListedGroup};
pub use removal::MemberName;
pub use survey::{Survey, SurveyedGroup};
pub use time_lag::{LagPoint, TimeLags};
