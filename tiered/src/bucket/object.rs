//! Objects, their versions, and the conditions of a write.

use bytes::Bytes;

/// A whole object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Object {
    pub bytes: Bytes,
    pub version: Version,
}

/// The store's name for one content of a key. S3 derives it from the content, so equal bytes may have equal versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Version {
    /// S3 and Azure compare the ETag.
    pub(super) e_tag: Option<String>,
    /// GCS compares the generation.
    pub(super) id: Option<String>,
}

impl Version {
    pub fn new(e_tag: impl Into<String>) -> Version {
        Version {
            e_tag: Some(e_tag.into()),
            id: None,
        }
    }
}

/// The state that a key must have for a write to succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    Absent,
    /// Fails also if the object does not exist.
    Matches(Version),
}

/// An object in a listing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listed {
    /// The whole key below the bucket's URL.
    pub key: String,
    pub size_bytes: u64,
}
