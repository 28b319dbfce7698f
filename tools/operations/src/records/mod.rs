//! The parts of `consume` and `produce` that the console's pages of records share: positions, filters, and records as JSON.

pub(crate) mod counter;
mod draft;
mod escape;
mod field_filter;
mod json_escapes;
mod json_line;
mod json_path;
mod json_record;
mod matcher;
mod needle;
mod offset_target;
mod placement;
mod ranges;
mod text_search;

pub use draft::{Draft, Notation, header_lines, parse_header_lines};
pub use escape::{escape, hex, hex_byte, is_likely_text, unescape};
pub use field_filter::{FieldFilter, FieldPath, parse_paths};
pub use json_line::{decoded_json_line, json_line};
pub use json_record::{Header, JsonRecord};
pub use matcher::Matcher;
pub use needle::Case;
pub use offset_target::{Filter, OffsetTarget, parse_offset_target, parse_start};
pub use placement::tombstone_warning;
pub use ranges::Ranges;
pub use text_search::TextSearch;
