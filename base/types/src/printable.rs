//! Text that others have chosen, made safe for logs and terminals.
//!
//! A line break in a group's name would begin a forged line, and an escape sequence would control the reader's terminal.

use std::borrow::Cow;

/// Escapes all that is not text on one line, as `\n` or `\u{1b}`.
pub fn line(text: &str) -> Cow<'_, str> {
    escaped(text, is_unsafe, as_in_rust)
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
}
