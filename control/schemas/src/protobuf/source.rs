//! Reads one file from its text or from its descriptor in base64.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use super::limits::{Budget, MAX_TEXT_BYTES};
use super::tree::File;
use super::{descriptor, text};

/// Whether a schema is base64. Every statement of a text has a character that base64 lacks.
pub(super) fn is_descriptor(text: &str) -> bool {
    let text = text.trim();
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
    !text.is_empty() && !text.starts_with("//") && text.bytes().all(is_digit)
}

pub(super) fn read(source: &str, budget: &mut Budget) -> Result<File, String> {
    if source.len() > MAX_TEXT_BYTES {
        return Err(format!(
            "the schema has {} bytes, and the limit is {MAX_TEXT_BYTES}",
            source.len()
        ));
    }
    if !is_descriptor(source) {
        return text::parse(source, budget);
    }
    STANDARD_NO_PAD
        .decode(source.trim().trim_end_matches('='))
        .map_err(|error| error.to_string())
        .and_then(|bytes| descriptor::read(&bytes, budget))
        .map_err(|reason| format!("not a .proto text, and not a valid descriptor in base64: {reason}"))
}
