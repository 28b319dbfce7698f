//! Bytes as UTF-8. Control and bidirectional characters show as escapes, in a colour that tells them from a typed backslash.

use maud::{Html, html};
use types::printable;

use crate::pages::records::row::Excerpt;

/// A character that the cut has split is left out.
pub fn of(excerpt: &Excerpt) -> Result<&str, String> {
    match str::from_utf8(&excerpt.bytes) {
        Ok(text) => Ok(text),
        Err(error) if error.error_len().is_none() && excerpt.is_cut() => {
            Ok(str::from_utf8(&excerpt.bytes[..error.valid_up_to()]).unwrap_or_default())
        }
        Err(error) => Err(format!("not UTF-8 at byte {}", error.valid_up_to())),
    }
}

pub fn prefix(text: &str, bytes_max: usize) -> &str {
    let end = (0..=text.len().min(bytes_max)).rfind(|at| text.is_char_boundary(*at));
    &text[..end.unwrap_or(0)]
}

pub fn line(text: &str) -> Html {
    escaped(text, |_| false)
}

pub fn lines(text: &str) -> Html {
    escaped(text, |character| matches!(character, '\n' | '\t'))
}

fn escaped(text: &str, is_kept: fn(char) -> bool) -> Html {
    let is_escaped = |character: char| {
        let mut buffer = [0; 4];
        let alone = &*character.encode_utf8(&mut buffer);
        !matches!(character, ' '..='~') && !is_kept(character) && printable::line(alone) != alone
    };
    let mut rest = text;
    // plain text, and the characters to escape behind it
    let runs = std::iter::from_fn(|| {
        let (plain, after) = rest.split_at(rest.find(is_escaped).unwrap_or(rest.len()));
        let (hidden, after) = after.split_at(after.find(|found| !is_escaped(found)).unwrap_or(after.len()));
        (!std::mem::replace(&mut rest, after).is_empty()).then_some((plain, hidden))
    });
    html! {
        @for (plain, hidden) in runs {
            (plain)
            @if !hidden.is_empty() { span.escape { (printable::line(hidden)) } }
        }
    }
}
