//! The result of a check.

use std::fmt::Display;

use crate::bucket::{BucketError, Listed};

#[derive(Debug, Default)]
pub struct Report {
    pub partition_count: u64,
    pub segment_count: u64,
    /// Size of the batches of these segments.
    pub size_bytes: u64,
    /// At most one for each object.
    pub faults: Vec<Fault>,
    /// Segments and pages that no manifest names. They are no fault: an upload may be running, and a leader's sweep deletes the rest.
    pub orphans: Vec<Listed>,
    /// Folders of topics that a backup names, without any object. No backup says that they had uploads, so they are no fault.
    pub empty_folders: Vec<String>,
}

/// An object that is damaged or missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub key: String,
    /// In bytes from the start of the object.
    pub position: Option<u64>,
    /// The kind of the object, or the part of it that is wrong.
    pub of: &'static str,
    pub why: String,
}

/// The store did not deliver an object. That says nothing about the object, so the check ends.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {key}: {error}")]
pub struct Unreadable {
    pub key: String,
    pub error: BucketError,
}

impl Report {
    pub(super) fn add(&mut self, other: Report) {
        self.partition_count += other.partition_count;
        self.segment_count += other.segment_count;
        self.size_bytes += other.size_bytes;
        self.faults.extend(other.faults);
        self.orphans.extend(other.orphans);
    }
}

impl Fault {
    pub(super) fn new(key: &str, of: &'static str, why: impl Display) -> Fault {
        Fault {
            key: key.to_owned(),
            position: None,
            of,
            why: why.to_string(),
        }
    }
}
