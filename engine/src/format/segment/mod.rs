//! The files of one segment: its batches, its indexes and its quarantine.

pub(super) mod check;
pub(super) mod damage;
pub mod offset_index;
pub(super) mod quarantine;
pub(super) mod segment_index;
pub mod time_index;
pub mod transaction_index;
pub(super) mod transaction_summary;
pub(super) mod window;
