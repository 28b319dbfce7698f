//! The objects of a partition in the bucket: their keys and their bytes. Pure code.
//!
//! ```text
//! <cluster id>/topics/<name>-<topic id>/<partition>/
//!     manifest.json                              the only object that changes: a `Manifest`
//!     pages/<object name>.json                   a `Page`: older entries of the manifest
//!     <object name>/<base offset>.log            plain record batches, as in a segment of Kafka
//!     <object name>/indexes                      `Indexes`
//!
//! <object name> = <base offset>-<generation>-<leader epoch>-<random>
//! ```
//! Base offsets have 20 digits, so the order of the keys is the order of the log. No object name is used twice.
//!
//! The bytes of an object are untrusted. Each format has a version and a checksum, and `parse` checks every size before it is used.

pub mod backup;
mod entry;
mod error;
mod indexes;
mod keys;
mod manifest;
mod page;
pub mod sealed;
#[cfg(test)]
mod tests;

pub use entry::Entry;
pub use error::FormatError;
pub use indexes::{CHUNK_BYTES, Chunk, ChunkTable, INDEXES_BYTES_MAX, Indexes};
pub use keys::{Object, ObjectName, PartitionFolder, RandomId, TopicFolder, Writer};
pub use manifest::{EPOCHS_MAX, EpochStart, GARBAGE_MAX, Garbage, Manifest, ManifestItem};
pub use page::{PAGE_ENTRIES, Page, PageEntry};
