//! Limits on schemas and records.

use crate::Strictness;

/// Twice what fits into a record of Confluent's `_schemas`. It also limits the printed text.
pub(super) const MAX_TEXT_BYTES: usize = 2 << 20;
/// Messages inside messages of a schema: the limit of protoc and protox.
pub(super) const MAX_MESSAGE_DEPTH: usize = 31;
/// Open brackets in a text: nested messages, and the values of options inside them.
pub(super) const MAX_BRACKET_DEPTH: usize = 64;
/// Messages inside messages of a record: the limit of Protobuf's libraries.
pub(super) const MAX_RECORD_DEPTH: usize = 100;
/// Files in one chain of imports.
pub(super) const MAX_IMPORT_DEPTH: usize = 256;
/// A full name, with its package. Every declaration holds a copy of its own.
pub(super) const MAX_NAME_BYTES: usize = 512;
/// Values of one enum. The pool sorts them by insertion.
pub(super) const MAX_ENUM_VALUES: usize = 32_768;
/// Extension ranges of one message. The pool searches them for every field.
pub(super) const MAX_EXTENSION_RANGES: usize = 256;

/// The cost of a token or of a part of a descriptor: about the bytes that the parsers allocate for it.
pub(super) const TOKEN_COST: usize = 64;
/// The cost of declaring an extension. The pool searches extensions one by one, so a few thousand must do.
pub(super) const EXTENSION_COST: usize = 8 << 10;

/// The work and memory that one operation may still use, in about bytes.
pub(super) struct Budget {
    left: usize,
    exhausted: &'static str,
}

impl Budget {
    /// Enough for about 60,000 fields, in a schema and its imports together.
    /// A stored text gets more, because `normalize` has lengthened its names.
    pub(super) fn for_schema(strictness: Strictness) -> Self {
        let left = if strictness == Strictness::New {
            48 << 20
        } else {
            192 << 20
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
}

/// The start of a user's text, in quotes, for an error message.
pub(super) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(120) {
        Some((end, _)) => format!("{:?}...", &text[..end]),
        None => format!("{text:?}"),
    }
}
