//! Prints a tree as Confluent's registry does. A text that differs by one byte has another guid, and that registry does not find it.

mod layout;
mod normalizer;
mod printer;

pub(super) use printer::{normalized, stored};
