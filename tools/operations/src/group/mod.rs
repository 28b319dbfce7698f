//! Groups: their members, offsets and lag.

pub mod checks;
mod delete;
mod describe;
mod destination;
mod lag;
mod list;
mod members;
mod new_offset;
mod obsolete;
mod offset_changes;
pub mod offsets_file;
mod remove_members;
mod reset_offsets;
mod selection;
mod shift;

pub use delete::Delete;
pub use describe::{Describe, Described, Sections, topology};
pub use destination::{Destination, parse_offsets};
pub use lag::{By, Lag, Report, Sort as LagSort};
pub use list::List;
pub use members::members;
pub use offset_changes::OffsetChanges;
pub use remove_members::{Members, Removal, RemoveMembers, removed};
pub use reset_offsets::{Plan, ResetOffsets};
pub use selection::Selection;
