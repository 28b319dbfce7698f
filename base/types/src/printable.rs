//! Text that others have chosen, made safe for logs and terminals.
//!
//! A line break in a group's name would begin a forged line, and an escape sequence would control the reader's terminal.

use std::borrow::Cow;

/// Escapes all that is not text on one line, as `\n` or `\u{1b}`.
pub fn line(text: &str) -> Cow<'_, str> {
    escaped(text, is_unsafe, as_in_rust)
}

/// Like [`line()`], and also escapes the blanks at both ends. With those, a name would look like its twin without them.
pub fn name(text: &str) -> Cow<'_, str> {
    let (rest, inner) = (text.trim_start_matches(is_blank), text.trim_matches(is_blank));
    if inner.len() == text.len() {
        return line(text);
    }
    let shown = |blanks: &str| {
        let escape = |blank: char| match blank {
            ' ' => blank.escape_unicode().to_string(),
            _ => as_in_rust(blank),
        };
        String::from_iter(blanks.chars().map(escape))
    };
    let (leading, trailing) = (&text[..text.len() - rest.len()], &rest[inner.len()..]);
    Cow::Owned(format!("{}{}{}", shown(leading), line(inner), shown(trailing)))
}

/// Like [`line()`], but keeps line feeds and tabs.
pub fn lines(text: &str) -> Cow<'_, str> {
    let is_escaped = |character| is_unsafe(character) && !matches!(character, '\n' | '\t');
    escaped(text, is_escaped, as_in_rust)
}

/// Escapes the same characters in one line of JSON, whose value stays the same. JSON itself escapes only those below a space.
pub fn json(text: &str) -> Cow<'_, str> {
    escaped(text, is_unsafe, |character| {
        format!("\\u{:04x}", u32::from(character))
    })
}

/// Control characters, Unicode's line separators, and the characters that reverse the direction of the text behind them.
fn is_unsafe(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Unicode's spaces, and the characters without a width that come along with pasted text.
fn is_blank(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

fn as_in_rust(character: char) -> String {
    character.escape_default().to_string()
}

fn escaped(text: &str, is_escaped: fn(char) -> bool, escape: fn(char) -> String) -> Cow<'_, str> {
    if !text.contains(is_escaped) {
        return Cow::Borrowed(text);
    }
    let mut safe = String::with_capacity(text.len());
    for character in text.chars() {
        match is_escaped(character) {
            true => safe.push_str(&escape(character)),
            false => safe.push(character),
        }
    }
    Cow::Owned(safe)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the name of a group forges a line of the log, or clears the operator's screen.
    #[test]
    fn only_text_remains() {
        let name = "a\r\n\t\u{1b}[2J\u{7f}\u{9b}\u{2028}\u{202e}é\\";
        assert_eq!(line(name), r"a\r\n\t\u{1b}[2J\u{7f}\u{9b}\u{2028}\u{202e}é\");
        assert_eq!(lines("a\r\n\t\u{1b}"), "a\\r\n\t\\u{1b}");
        assert_eq!(json("\"\\n\u{7f}\u{9b}\u{202e}é\""), r#""\n\u007f\u009b\u202eé""#);
        assert!(matches!(line("größe 注文 \u{1f600}"), Cow::Borrowed(_)));
    }

    /// Breaks in production: an operator deletes the user `billing`, and has meant the one with a blank.
    #[test]
    fn a_name_differs_from_its_twin_without_blanks() {
        for (text, shown) in [
            ("a b", "a b"),
            ("", ""),
            (" ", r"\u{20}"),
            ("billing ", r"billing\u{20}"),
            ("\u{feff} a\nb\u{a0}\n", r"\u{feff}\u{20}a\nb\u{a0}\n"),
        ] {
            assert_eq!(name(text), shown);
        }
    }
}
