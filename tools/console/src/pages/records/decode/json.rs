//! JSON, token by token. No tree is built, so numbers keep their digits, keys their order and their repetitions, and depth costs
//! no stack.

use maud::{Html, html};

use super::text;

/// Deeper levels get no lines of their own: their indentation would grow with the square of the input.
const INDENTED_DEPTH_MAX: usize = 16;

#[derive(Debug, Clone, Copy)]
pub struct Token<'a> {
    kind: Kind,
    text: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Open,
    Close,
    Comma,
    Colon,
    Name,
    String,
    Number,
    /// `true`, `false` or `null`.
    Word,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Expected {
    Value,
    Name,
    Colon,
    /// A comma, a closing bracket, or the end.
    Separator,
}

/// A text that `is_cut` may end anywhere. The error says where the text stops being JSON.
pub fn tokens(text: &str, is_cut: bool) -> Result<Vec<Token<'_>>, String> {
    let (mut tokens, mut closers) = (Vec::<Token<'_>>::new(), Vec::new());
    let (mut rest, mut expected) = (text, Expected::Value);
    loop {
        rest = rest.trim_start_matches([' ', '\t', '\n', '\r']);
        let wrong = || format!("not JSON at byte {}", text.len() - rest.len());
        let Some(first) = rest.bytes().next() else {
            let is_whole = expected == Expected::Separator && closers.is_empty();
            return if is_whole || is_cut {
                Ok(tokens)
            } else {
                Err(wrong())
            };
        };
        let is_after_open = tokens.last().is_some_and(|token| token.kind == Kind::Open);
        let (kind, length, next) = match (expected, first) {
            (_, b'}' | b']') if expected == Expected::Separator || is_after_open => {
                closers
                    .pop()
                    .filter(|closer| *closer == first)
                    .ok_or_else(wrong)?;
                (Kind::Close, Some(1), Expected::Separator)
            }
            (Expected::Separator, b',') => match closers.last().ok_or_else(wrong)? {
                b'}' => (Kind::Comma, Some(1), Expected::Name),
                _ => (Kind::Comma, Some(1), Expected::Value),
            },
            (Expected::Colon, b':') => (Kind::Colon, Some(1), Expected::Value),
            (Expected::Name, b'"') => (Kind::Name, string(rest, is_cut), Expected::Colon),
            (Expected::Value, b'{') => {
                closers.push(b'}');
                (Kind::Open, Some(1), Expected::Name)
            }
            (Expected::Value, b'[') => {
                closers.push(b']');
                (Kind::Open, Some(1), Expected::Value)
            }
            (Expected::Value, b'"') => (Kind::String, string(rest, is_cut), Expected::Separator),
            (Expected::Value, b'-' | b'0'..=b'9') => {
                (Kind::Number, literal(rest, is_cut), Expected::Separator)
            }
            (Expected::Value, b't' | b'f' | b'n') => (Kind::Word, literal(rest, is_cut), Expected::Separator),
            _ => return Err(wrong()),
        };
        let (found, after) = rest.split_at(length.ok_or_else(wrong)?);
        tokens.push(Token { kind, text: found });
        (rest, expected) = (after, next);
    }
}

/// The length of the string at the start, with its quotes.
fn string(text: &str, is_cut: bool) -> Option<usize> {
    let mut is_escaped = true;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            ..b' ' => return None,
            b'"' if !is_escaped => return Some(at + 1),
            _ => is_escaped = byte == b'\\' && !is_escaped,
        }
    }
    is_cut.then_some(text.len())
}

/// The length of the number or word at the start.
fn literal(text: &str, is_cut: bool) -> Option<usize> {
    let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"+-.".contains(byte);
    let found = &text[..text.bytes().take_while(is_part).count()];
    let is_number = found.ends_with(|last: char| last.is_ascii_digit()) && found.parse::<f64>().is_ok();
    let is_valid = is_number || ["true", "false", "null"].contains(&found);
    (is_valid || (is_cut && found.len() == text.len())).then_some(found.len())
}

/// The first tokens on one line.
pub fn line(tokens: &[Token<'_>], mut bytes_max: usize) -> Html {
    let first = tokens.iter().map_while(|token| {
        let text = text::prefix(token.text, bytes_max);
        bytes_max = bytes_max.saturating_sub(token.text.len());
        (!text.is_empty()).then_some(Token { text, ..*token })
    });
    html! { @for token in first { (coloured(token)) @if token.kind == Kind::Comma { " " } } }
}

pub fn indented(tokens: &[Token<'_>]) -> Html {
    let (mut depth, mut before) = (0_usize, None);
    let placed = tokens.iter().map(|token| {
        let is_indented = depth <= INDENTED_DEPTH_MAX;
        let begins_line = match (before.replace(token.kind), token.kind) {
            (Some(Kind::Open), Kind::Close) => false,
            (Some(Kind::Open | Kind::Comma), _) | (_, Kind::Close) => is_indented,
            _ => false,
        };
        depth -= usize::from(token.kind == Kind::Close);
        let indentation = begins_line.then_some(depth);
        depth += usize::from(token.kind == Kind::Open);
        (indentation, *token)
    });
    html! {
        @for (indentation, token) in placed {
            @if let Some(depth) = indentation { "\n" ("  ".repeat(depth)) }
            (coloured(token))
        }
    }
}

fn coloured(token: Token<'_>) -> Html {
    let class = match token.kind {
        Kind::Open | Kind::Close | Kind::Comma => return html! { (token.text) },
        Kind::Colon => return html! { ": " },
        Kind::Name => "k",
        Kind::String => "s",
        Kind::Number => "n",
        Kind::Word => "w",
    };
    html! { span class=(class) { (text::line(token.text)) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        let markup = indented(&tokens(text, false).unwrap()).into_string();
        markup
            .split(['<', '>'])
            .step_by(2)
            .collect::<String>()
            .replace("&quot;", "\"")
    }

    /// Breaks in production: an id above 2^53 shows with other digits, or one of two equal keys disappears.
    #[test]
    fn tokens_stay_as_they_are() {
        let text = r#"{"b":9007199254740993,"b":[0.10000000000000000001,{}],"a":"\\"}"#;
        let expected = "{\n  \"b\": 9007199254740993,\n  \"b\": [\n    0.10000000000000000001,\n    {}\n  ],\n  \"a\": \"\\\\\"\n}";
        assert_eq!(shown(text), expected);
        let deep = "[".repeat(10_000) + &"]".repeat(10_000);
        assert!(shown(&deep).len() < 21_000);
    }

    #[test]
    fn other_text_is_rejected() {
        for wrong in [
            "", "{", "[1,]", "[1}", "]", "{1:2}", r#"{"a"}"#, "1 2", "1,", "nul", "-inf", "\"\n\"", "[é]",
        ] {
            assert!(tokens(wrong, false).is_err(), "{wrong}");
        }
    }
}
