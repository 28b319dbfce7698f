//! Makes the bytes of a key, a value or a header readable. A further format is a [`Decoder`], and a file beside this one.

mod hex;
mod json;
mod text;

use maud::{Html, html};
use operations::records::is_likely_text;

pub use self::text::line;
use super::row::Excerpt;
use crate::failure::Failure;

/// More than the widest column shows.
const LINE_BYTES: usize = 240;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decoder {
    Json,
    Text,
    Hex,
}

impl Decoder {
    pub const ALL: [Decoder; 3] = [Decoder::Json, Decoder::Text, Decoder::Hex];

    /// In addresses.
    pub fn name(self) -> &'static str {
        match self {
            Decoder::Json => "json",
            Decoder::Text => "text",
            Decoder::Hex => "hex",
        }
    }

    pub fn label(self) -> &'static str {
        match self {
            Decoder::Json => "JSON",
            Decoder::Text | Decoder::Hex => self.name(),
        }
    }

    pub fn named(name: &str) -> Result<Decoder, Failure> {
        let found = Decoder::ALL.into_iter().find(|decoder| decoder.name() == name);
        found.ok_or_else(|| Failure::usage(format!("invalid format \"{name}\": expected json, text or hex")))
    }

    /// The error says why the bytes are not of this format.
    fn read(self, excerpt: &Excerpt) -> Result<Content<'_>, String> {
        match self {
            Decoder::Json => json::tokens(text::of(excerpt)?, excerpt.is_cut()).map(Content::Json),
            Decoder::Text => text::of(excerpt).map(Content::Text),
            Decoder::Hex => Ok(Content::Hex(&excerpt.bytes)),
        }
    }
}

pub struct Decoded<'a> {
    content: Content<'a>,
    /// A guess, the reason why the chosen decoder has failed, or another reading.
    pub remark: String,
    /// The bytes that the content is made of: those of the record, or the JSON of their schema.
    pub source: &'a Excerpt,
}

enum Content<'a> {
    Json(Vec<json::Token<'a>>),
    Text(&'a str),
    Hex(&'a [u8]),
}

/// Without a choice, takes the JSON of the schema, or guesses. Bytes that the chosen decoder rejects show as hex.
pub fn decode(excerpt: &Excerpt, choice: Option<Decoder>) -> Decoded<'_> {
    if let Some(json) = excerpt.decoded().filter(|_| choice.is_none()) {
        return decode(json, Some(Decoder::Json));
    }
    let (content, mut remark) = match choice.map(|decoder| decoder.read(excerpt)) {
        None => (guess(excerpt), "guessed".to_owned()),
        Some(Ok(content)) => (content, String::new()),
        Some(Err(reason)) => (Content::Hex(&excerpt.bytes), reason),
    };
    if let Content::Hex(bytes) = content
        && let Some(number) = hex::integer(bytes).filter(|_| !excerpt.is_cut())
    {
        let separator = if remark.is_empty() { "" } else { " · " };
        remark = format!("{remark}{separator}as a big-endian integer {number}");
    }
    Decoded {
        content,
        remark,
        source: excerpt,
    }
}

/// A lone number or word is valid JSON, too, and reads better as text.
fn guess(excerpt: &Excerpt) -> Content<'_> {
    let Some(text) = text::of(excerpt).ok().filter(|text| is_likely_text(text)) else {
        return Content::Hex(&excerpt.bytes);
    };
    let tokens = text
        .trim_start()
        .starts_with(['{', '['])
        .then(|| json::tokens(text, excerpt.is_cut()));
    tokens
        .and_then(Result::ok)
        .map_or(Content::Text(text), Content::Json)
}

impl Decoded<'_> {
    pub fn decoder(&self) -> Decoder {
        match self.content {
            Content::Json(_) => Decoder::Json,
            Content::Text(_) => Decoder::Text,
            Content::Hex(_) => Decoder::Hex,
        }
    }

    /// The beginning, for a cell of a list.
    pub fn line(&self) -> Html {
        match &self.content {
            Content::Json(tokens) => html! { span.json { (json::line(tokens, LINE_BYTES)) } },
            Content::Text(content) => line(text::prefix(content, LINE_BYTES)),
            Content::Hex(bytes) => {
                html! { span.hex { (hex::line(&bytes[..bytes.len().min(LINE_BYTES / 3)])) } }
            }
        }
    }

    /// The whole content, to be wrapped by the browser.
    pub fn flowing(&self) -> Html {
        match &self.content {
            Content::Json(tokens) => html! { span.json { (json::line(tokens, usize::MAX)) } },
            Content::Text(content) => line(content),
            Content::Hex(bytes) => html! { span.hex { (hex::line(bytes)) } },
        }
    }

    /// The whole content, in lines.
    pub fn block(&self) -> Html {
        // The element inside keeps a first line feed, which a browser drops right after `pre`.
        match &self.content {
            Content::Json(tokens) => html! { pre.json tabindex="0" { code { (json::indented(tokens)) } } },
            Content::Text(content) => html! { pre tabindex="0" { code { (text::lines(content)) } } },
            Content::Hex(bytes) => html! { pre.hex tabindex="0" { code { (hex::dump(bytes)) } } },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a value is cut inside a character or a string, and its JSON shows as hex.
    #[test]
    fn the_guess_holds_wherever_a_value_is_cut() {
        let value = r#"{"größe": [1.5e3, true, null, "a\"b"], "x": {}}"#.as_bytes();
        for bytes_max in 1..=value.len() {
            let excerpt = Excerpt::of(value, bytes_max);
            assert_eq!(decode(&excerpt, None).decoder(), Decoder::Json, "{bytes_max}");
        }
        let guessed = |bytes: &[u8]| decode(&Excerpt::of(bytes, 100), None).decoder();
        assert_eq!(
            [&b"null"[..], b"[INFO] a", b"{\"a\":1", b"\x1b[2Jclear"].map(guessed),
            [Decoder::Text; 4]
        );
        assert_eq!(
            [&b"\0\0\0*"[..], b"\xff", b"\x08\x01\x10\x02"].map(guessed),
            [Decoder::Hex; 3]
        );
    }
}
