//! Limits on schemas and records.

use super::names::join;
use super::tree::Name;
use crate::Strictness;

/// Four times what fits into a record of Confluent's `_schemas`, because `normalize` lengthens names. It also limits the printed text.
pub(super) const MAX_TEXT_BYTES: usize = 4 << 20;
/// Messages inside messages of a schema: the limit of protoc.
pub(super) const MAX_MESSAGE_DEPTH: usize = 31;
/// Messages inside messages of an option's value.
pub(super) const MAX_OPTION_DEPTH: usize = 64;
/// Messages inside messages of a record: the limit of Protobuf's libraries.
pub(super) const MAX_RECORD_DEPTH: usize = 100;
/// A full name, with its package. Every type holds a copy of its own.
const MAX_NAME_BYTES: usize = 512;

/// The allocator's average overhead for a small block.
const BLOCK_BYTES: usize = 8;

/// The work and memory that one operation may still use, in about bytes.
pub(super) struct Budget {
    left: usize,
    exhausted: &'static str,
}

impl Budget {
    /// Enough for about 100,000 fields, in a schema and its references together. The broker's memory plan counts two such schemas.
    /// A stored text gets more, because `normalize` has lengthened its names.
    pub(super) fn for_schema(strictness: Strictness) -> Self {
        let left = match strictness {
            Strictness::New => 28 << 20,
            Strictness::Stored => 40 << 20,
        };
        Self {
            left,
            exhausted: "the schema and its imports are too large",
        }
    }

    /// Enough for about 64 MiB of JSON.
    pub(super) fn for_record() -> Self {
        Self {
            left: 64 << 20,
            exhausted: "the record is too large to convert",
        }
    }

    pub(super) fn spend(&mut self, cost: usize) -> Result<(), String> {
        self.left = self.left.checked_sub(cost).ok_or(self.exhausted)?;
        Ok(())
    }

    /// Copies a text, and pays for the copy.
    pub(super) fn copy(&mut self, text: &str) -> Result<Name, String> {
        self.spend(BLOCK_BYTES + text.len())?;
        Ok(text.into())
    }

    /// Appends to a list, and pays for its growth. A short list grows by a quarter, because most have one or two items.
    /// A long one doubles, because the allocator keeps each block that it outgrows for a while.
    pub(super) fn push<T>(&mut self, list: &mut Vec<T>, item: T) -> Result<(), String> {
        if list.len() == list.capacity() {
            let more = match list.len() {
                short @ ..256 => short / 4 + 1,
                long => long,
            };
            self.spend(more * size_of::<T>())?;
            list.reserve_exact(more);
        }
        list.push(item);
        Ok(())
    }
}

/// Fails if the full name of `name` in `scope` is too long.
pub(super) fn check_length(scope: &str, name: &str) -> Result<(), String> {
    if usize::from(!scope.is_empty()) + scope.len() + name.len() > MAX_NAME_BYTES {
        return Err(format!(
            "the name {} is longer than {MAX_NAME_BYTES} bytes",
            excerpt(&join(scope, name))
        ));
    }
    Ok(())
}

/// The start of a user's text, in quotes, for an error message.
pub(super) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(120) {
        Some((end, _)) => format!("{:?}...", &text[..end]),
        None => format!("{text:?}"),
    }
}
