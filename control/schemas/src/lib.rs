//! The three formats of the schema registry: Avro, JSON Schema and Protobuf.
//!
//! [`Schema`] parses and prints a schema, compares it with another, and converts records to JSON and back.
//! [`frame`] reads and writes the id or guid by which a record names its schema. [`outline`] finds names without parsing.
//!
//! The crate is pure: it opens no file and no URL. All input is untrusted, so every recursion has a limit
//! on its depth, and every loop a budget.

mod avro;
mod error;
mod format;
pub mod frame;
mod json;
pub mod outline;
mod protobuf;
mod schema;
pub mod value;

pub use error::{DataError, SchemaError};
pub use format::Format;
pub use schema::{Incompatibility, Policy, Referenced, Schema, Strictness};
