//! Names and paths in messages. Both come from users, so their length is limited.

use crate::value::write_string;

const MAX_NAME_CHARS: usize = 200;

/// The start of `text`, with "..." if there is more.
pub(super) fn shortened(text: &str) -> String {
    match text.char_indices().nth(MAX_NAME_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

pub(super) fn quoted(text: &str) -> String {
    let mut out = String::new();
    write_string(&shortened(text), &mut out);
    out
}

/// A name as one step of a JSON pointer (RFC 6901), with its leading slash.
pub(super) fn step(name: &str) -> String {
    format!(
        "/{}",
        shortened(name)
            .replace('~', "~0")
            .replace('/', "~1")
            .replace(char::is_control, "\u{fffd}")
    )
}
