//! Reads batches from the files of segments.

pub(super) mod read_from;
pub(super) mod slice_check;
