//! Finds a text in the forms in which the console shows keys, values and headers: `--search`.
//!
//! | the page shows | the search also looks for |
//! |---|---|
//! | JSON with its own spaces and lines | the same tokens with any white space between them |
//! | control characters as `\n` or `\u{1b}` | those characters |
//! | `Zoë` in a field's column | that text with JSON's escapes, such as `Zo\u00eb` |
//! | binary data as `00 ff` | those bytes, in binary data |
//!
//! Most texts can be none of these, and cost two passes of `memchr` over a batch: for the text, and for a backslash.

use std::ops::Range;

use types::LeanSort;

use super::escape::{hex, is_likely_text, parse_hex, unescape};
use super::json_escapes::JsonEscapes;
use super::json_path::is_container;
use super::needle::{Case, Needle};

/// Behind this many bytes of a value, white space and escapes must be as they were typed. The search copies them.
const COPIED_BYTES_MAX: usize = 4 << 20;
/// Each piece costs a pass over a batch.
const PIECES_MAX: usize = 3;
const PUNCTUATION: &[u8] = b"{}[],:";
/// Outside of strings, [`compact`] replaces punctuation with the bytes from here on, which UTF-8 never has.
const FIRST_MARK: u8 = 0xf8;
const COLON_MARK: u8 = FIRST_MARK + 5;

#[derive(Debug, Clone)]
pub struct TextSearch {
    /// The text as it was typed, and with its escapes resolved.
    literals: Vec<Needle>,
    /// The text as a piece of compact JSON that begins outside of a string, and as one that begins inside.
    compacted: Vec<Needle>,
    /// The longest parts of the text between white space and punctuation. Every layout of the JSON has them.
    pieces: Vec<Needle>,
    binary: Option<Needle>,
    escapes: JsonEscapes,
}

impl TextSearch {
    /// Finds exactly these bytes: `--contains`.
    pub fn exact(text: &str) -> TextSearch {
        TextSearch {
            literals: vec![Needle::new(text.as_bytes(), Case::Match)],
            compacted: Vec::new(),
            pieces: Vec::new(),
            binary: None,
            escapes: JsonEscapes::default(),
        }
    }

    pub fn as_shown(text: &str, case: Case) -> TextSearch {
        let needle = |bytes: &[u8]| Needle::new(bytes, case);
        let mut literals = vec![text.to_owned(), resolve_escapes(text)];
        literals.dedup();
        let compacted =
            [Place::BetweenTokens, Place::InString].map(|start| compacted(text.as_bytes(), start));
        let is_separator = |byte: &u8| byte.is_ascii_whitespace() || PUNCTUATION.contains(byte);
        let mut pieces = Vec::from_iter(text.as_bytes().split(is_separator));
        pieces.lean_sort_by_key(|piece| std::cmp::Reverse(piece.len()));
        // Two digits alone are more likely a number.
        let binary = parse_hex(text).filter(|bytes| bytes.len() > 1 && text.trim().contains(' '));
        TextSearch {
            literals: literals.iter().map(|text| needle(text.as_bytes())).collect(),
            compacted: compacted.iter().flatten().map(|bytes| needle(bytes)).collect(),
            pieces: pieces.into_iter().take(PIECES_MAX).map(needle).collect(),
            binary: binary.map(|bytes| Needle::new(&bytes, Case::Match)),
            escapes: JsonEscapes::of(&literals.concat(), case),
        }
    }

    /// For [`TextSearch::is_all_of`]: a key with the escapes of `--key`, or as the console shows it.
    pub(super) fn of_key(text: &str) -> TextSearch {
        let mut search = TextSearch::as_shown(text, Case::Match);
        search
            .literals
            .insert(0, Needle::new(&unescape(text), Case::Match));
        search.literals.dedup_by(|a, b| a.bytes() == b.bytes());
        let binary = parse_hex(text).filter(|bytes| hex(bytes) == text && is_binary(bytes));
        search.binary = binary.map(|bytes| Needle::new(&bytes, Case::Match));
        search
    }

    /// The bytes that the user has typed.
    pub(super) fn typed(&self) -> &[u8] {
        self.literals[0].bytes()
    }

    pub(super) fn is_all_of(&self, bytes: &[u8]) -> bool {
        let json = bytes.trim_ascii();
        let is_json = is_container(json) || json.starts_with(b"\"");
        self.literals
            .iter()
            .chain(&self.binary)
            .any(|needle| needle.bytes() == bytes)
            || (is_json && self.find(json) == Some(0..json.len()))
    }

    /// False if no key, value or header among these bytes can have the text. It parses nothing.
    pub fn may_be_in(&self, bytes: &[u8]) -> bool {
        let mut needles = self.literals.iter().chain(&self.binary);
        needles.any(|needle| needle.is_in(bytes)) || self.has_pieces(bytes) || self.escapes.may_be_in(bytes)
    }

    fn has_pieces(&self, bytes: &[u8]) -> bool {
        !self.compacted.is_empty() && self.pieces.iter().all(|piece| piece.is_in(bytes))
    }

    /// Whether one key, value or header has the text. `json` is what its schema makes of it.
    pub fn is_in(&self, bytes: &[u8], json: Option<&[u8]>) -> bool {
        self.find(bytes).is_some()
            || match json {
                Some(json) => self.find(json).is_some(),
                None => self.binary.as_ref().is_some_and(|needle| needle.is_in(bytes)) && is_binary(bytes),
            }
    }

    /// Where the text occurs in one key, value or header. Hexadecimal digits do not count.
    pub fn find(&self, bytes: &[u8]) -> Option<Range<usize>> {
        let literal = |bytes: &[u8]| self.literals.iter().find_map(|needle| needle.find(bytes));
        let start = &bytes[..bytes.len().min(COPIED_BYTES_MAX)];
        literal(bytes)
            .or_else(|| self.escapes.find(start, &literal))
            .or_else(|| self.find_in_json(start))
    }

    fn find_in_json(&self, json: &[u8]) -> Option<Range<usize>> {
        let has_escaped_pieces = || {
            self.escapes
                .resolve(json)
                .is_some_and(|json| self.has_pieces(&json))
        };
        if self.compacted.is_empty()
            || !is_container(json)
            || !(self.has_pieces(json) || has_escaped_pieces())
        {
            return None;
        }
        let kept = || compact(json, Place::BetweenTokens);
        let mut bytes = Vec::with_capacity(json.len());
        bytes.extend(kept().map(|kept| kept.byte));
        let search = |bytes: &[u8]| self.compacted.iter().find_map(|needle| needle.find(bytes));
        let found = search(&bytes).or_else(|| self.escapes.find(&bytes, &search))?;
        let mut positions = kept().take(found.end).skip(found.start).map(|kept| kept.at);
        let first = positions.next()?;
        Some(first..positions.last().unwrap_or(first) + 1)
    }
}

fn is_binary(bytes: &[u8]) -> bool {
    !str::from_utf8(bytes).is_ok_and(is_likely_text)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    BetweenTokens,
    InString,
    AfterBackslash,
}

/// A byte of compact JSON.
struct Kept {
    byte: u8,
    /// The byte's position in the original text.
    at: usize,
    place: Place,
}

/// Drops the white space between tokens, and marks the punctuation, so that it differs from that inside of strings.
fn compact(json: &[u8], mut next: Place) -> impl Iterator<Item = Kept> {
    json.iter()
        .copied()
        .enumerate()
        .filter_map(move |(at, mut byte)| {
            let place = next;
            match (place, byte) {
                (Place::AfterBackslash, _) | (Place::BetweenTokens, b'"') => next = Place::InString,
                (Place::InString, b'"') => next = Place::BetweenTokens,
                (Place::InString, b'\\') => next = Place::AfterBackslash,
                (Place::InString, _) => {}
                (Place::BetweenTokens, _) if byte.is_ascii_whitespace() => return None,
                (Place::BetweenTokens, _) => {
                    let mark = PUNCTUATION.iter().position(|known| *known == byte);
                    byte = mark.map_or(byte, |mark| FIRST_MARK + mark as u8);
                }
            }
            Some(Kept { byte, at, place })
        })
}

/// `None` if JSON cannot have the text at this place, or if its layout cannot matter. So `12:30` and `a, b` stay plain texts.
fn compacted(text: &[u8], start: Place) -> Option<Vec<u8>> {
    let kept = Vec::from_iter(compact(text, start));
    let is_mark = |kept: &Kept| kept.byte >= FIRST_MARK;
    let is_token = |kept: &Kept| {
        kept.place != Place::BetweenTokens
            || is_mark(kept)
            || b"\"0123456789+-.truefalsn".contains(&kept.byte.to_ascii_lowercase())
    };
    let may_follow = |pair: &[Kept]| match pair[1].byte {
        COLON_MARK => pair[0].byte == b'"',
        _ => pair[0].at + 1 == pair[1].at || pair.iter().any(is_mark),
    };
    let is_json = kept.iter().all(is_token) && kept.windows(2).all(may_follow);
    let has_structure = kept.iter().any(|kept| is_mark(kept) || kept.byte == b'"');
    let bytes = Vec::from_iter(kept.iter().map(|kept| kept.byte));
    (is_json && has_structure && bytes != text).then_some(bytes)
}

/// Resolves the escapes of [`types::printable::line`], which leaves a backslash as it is.
fn resolve_escapes(text: &str) -> String {
    let mut parts = text.split('\\');
    let mut resolved = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let numbered = || {
            let (digits, rest) = part.strip_prefix("u{")?.split_once('}')?;
            Some((char::from_u32(u32::from_str_radix(digits, 16).ok()?)?, rest))
        };
        let mut named = [('n', '\n'), ('r', '\r'), ('t', '\t')].into_iter();
        let named = named.find_map(|(name, control)| Some((control, part.strip_prefix(name)?)));
        let (character, rest) = named.or_else(numbered).unwrap_or(('\\', part));
        resolved.push(character);
        resolved.push_str(rest);
    }
    resolved
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finds(text: &str, stored: &[u8]) -> bool {
        let search = TextSearch::as_shown(text, Case::Ignore);
        let is_found = search.is_in(stored, None);
        assert!(
            !is_found || search.may_be_in(stored),
            "a batch with {text} is skipped"
        );
        is_found
    }

    /// Breaks in production: a piece that the user has copied from the page finds nothing.
    #[test]
    fn each_piece_of_shown_json_finds_its_record() {
        let shown = r#"{"status": "Paid, in full", "items": [1.5, true, {"a\"": null}]}"#;
        let compact = r#"{"status":"paid, in full","items":[1.5,true,{"a\"":null}]}"#;
        let spacious =
            "{\n\t\"status\" : \"PAID, in full\" ,\r\n\"items\" : [ 1.5 , true , { \"a\\\"\" : null } ] }";
        for (start, end) in
            (0..shown.len()).flat_map(|start| (start + 1..=shown.len()).map(move |end| (start, end)))
        {
            let piece = shown[start..end].trim();
            // A piece that begins in the middle of an escape has its quotes the wrong way round.
            if !shown[..start].ends_with('\\') {
                assert!(finds(piece, compact.as_bytes()), "{piece}");
                assert!(finds(piece, spacious.as_bytes()), "{piece}");
            }
        }
        let search = TextSearch::as_shown(r#"full",   "items": ["#, Case::Match);
        assert_eq!(
            search.find(compact.as_bytes()).map(|at| &compact[at]),
            Some(r#"full","items":["#)
        );
    }

    /// Breaks in production: a key that the user has copied from the page finds nothing.
    #[test]
    fn a_shown_key_finds_only_the_whole_key() {
        for (text, stored, is_found) in [
            (r#"{"id": 7}"#, r#"{"id":7}"#, true),
            (r#"{"id": "a\\b"}"#, r#"{ "id" : "a\\b" }"#, true),
            ("00 00 00 07", "\0\0\0\x07", true),
            (r"a\u{1b}", "a\x1b", true),
            (r"a\x1b", "a\x1b", true),
            (r#"{"id": 7}"#, r#"[{"id":7}]"#, false),
            (r#"{"id": "a b"}"#, r#"{"id":"ab"}"#, false),
            ("61", "a", false),
            (r#"{"name": "Zoë"}"#, r#"{"name":"Zo\u00eb"}"#, true),
            (r#""Zoë""#, r#""Zo\u00eb""#, true),
            ("a/b", r"a\/b", false),
        ] {
            let search = TextSearch::of_key(text);
            assert_eq!(search.is_all_of(stored.as_bytes()), is_found, "{text}");
            assert!(!is_found || search.may_be_in(stored.as_bytes()), "{text}");
        }
    }

    #[test]
    fn white_space_counts_inside_strings_and_in_other_text() {
        for (text, stored) in [
            ("1, 2", r#"{"a":"1,2"}"#),
            ("1, 2", "1,2"),
            ("1 2,", "[12,3]"),
            (r#""a b": 1"#, r#"{"ab":1}"#),
        ] {
            assert!(!finds(text, stored.as_bytes()), "{text}");
        }
        assert!(!TextSearch::exact(r#""a": 1"#).is_in(br#"{"a":1}"#, None));
    }

    #[test]
    fn escapes_and_hexadecimal_digits_find_their_bytes() {
        assert!(finds(r"a\r\n\u{1b}[2J\x", b"a\r\n\x1b[2J\\x") && finds(r"C:\new", br"c:\new"));
        assert!(finds("ad BE ef", b"\xde\xad\xbe\xef") && !finds("61 62", b"ab"));
    }

    /// Breaks in production: a search for a customer's name finds none of the records that Python has written.
    #[test]
    fn a_text_is_found_behind_the_escapes_of_json() {
        for (text, escaped) in [
            ("zoË", r"Zo\u00eb"),
            ("οδος", r"\u039F\u0394\u039F\u03A3"),
            ("😀!", r"\ud83d\ude00!"),
            ("R&D <a>", r"R\u0026D \u003ca\u003e"),
            ("https://a/ë", r"https:\/\/a\/\u00eb"),
            (r#"say "hi""#, r#"say \"hi\""#),
            (r"\\host\new", r"\\\\host\\new"),
            (r"ë\në", r"\u00eb\n\u00eb"),
            (r#"ë", "b": "ë"#, r#"\u00eb","b":"\u00eb"#),
        ] {
            let stored = format!(r#"{{"first":"\u00eb\u00e9\\","a":"{escaped}"}}"#);
            assert!(finds(text, stored.as_bytes()), "{text}");
            let found = TextSearch::as_shown(text, Case::Ignore).find(stored.as_bytes());
            assert_eq!(found.map(|at| &stored[at]), Some(escaped));
        }
        for stored in [r"Zo\\u00eb", r"Zo\u00e9", r"Zo\u00e", r"Zo\ud83d\u00eb", r"Zo\"] {
            assert!(!finds("Zoë", stored.as_bytes()), "{stored}");
        }
        assert!(!TextSearch::as_shown("Zoë", Case::Match).is_in(br"Zo\u00cb", None));
        assert!(!TextSearch::exact("Zoë").is_in(br"Zo\u00eb", None));
    }

    /// Breaks in production: every search of a topic with escapes parses all its records.
    #[test]
    fn escapes_of_other_characters_do_not_open_a_batch() {
        let search = TextSearch::as_shown("order-4711", Case::Ignore);
        assert!(!search.may_be_in(br#"{"note":"Zo\u00eb \"\u041c\"\n\/"}"#));
    }

    /// Breaks in production: a search for an id, a time or an address parses every record.
    #[test]
    fn ordinary_texts_take_one_pass() {
        for text in [
            "order-4711",
            "no such user",
            "2026-01-31T12:30",
            "https://a/b",
            "Doe, John",
            "\"paid\"",
        ] {
            let search = TextSearch::as_shown(text, Case::Ignore);
            assert!(
                search.literals.len() == 1 && search.compacted.is_empty() && search.binary.is_none(),
                "{text}"
            );
        }
    }
}
