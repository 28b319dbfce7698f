//! Prints a linked schema as a `.proto` text in Confluent's layout, without comments.

mod file;
mod message;

pub(super) use file::print;
