//! The schema registry: its subjects and versions. [`Decoder`] and [`Encoder`] convert records by its schemas.

mod candidate;
mod catalog;
mod check;
mod compatibility;
mod decoder;
mod delete;
mod diff;
mod encoder;
mod entry;
mod export;
mod format;
mod layout;
mod list;
mod register;
mod registry;
mod show;
mod translator;

pub use candidate::{Candidate, parse_reference};
pub use check::{Check, Verdict};
pub use compatibility::{COMPATIBILITY_LEVELS, Compatibility};
pub use decoder::{Decoded, DecodedRecord, Decoder, Parts, Side};
pub use delete::Delete;
pub use diff::{Change, Diff, Differences};
pub use encoder::{Encoder, SchemaChoice};
pub use entry::{Entry, Reference, Version, split_context};
pub use layout::schema_lines;
pub use list::{List, Subject};
pub use register::{Register, Registered};
pub use registry::{Registry, RegistryError};
pub use schemas::Format;
pub use show::{Show, Shown, parse_key};
pub use translator::{Translation, Translator};
