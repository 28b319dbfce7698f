//! The parts of `consume` and `produce` that the console's pages of records share: positions, filters, and records as JSON.

mod escape;
mod json_line;
mod json_record;
mod matcher;
mod offset_target;
mod ranges;

pub use escape::{escape, hex_byte, unescape};
pub use json_line::{decoded_json_line, json_line};
pub use json_record::{Header, JsonRecord};
pub use matcher::Matcher;
pub use offset_target::{Filter, OffsetTarget, parse_offset_target};
pub use ranges::Ranges;
