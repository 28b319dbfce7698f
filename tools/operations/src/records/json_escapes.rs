//! Finds a text behind the escapes of JSON's strings. Python writes `ë` as `\u00eb`, Go `&` as `\u0026`, and PHP `/` as `\/`.
//!
//! Only the escapes of the text's own characters are resolved. Bytes without one of those are not copied, and most cost one pass
//! of `memchr`.

use std::ops::Range;

use memchr::memmem::Finder;
use types::LeanSort;

use super::escape::hex_byte;
use super::needle::Case;

/// The letter behind the backslash, and its character.
const SHORT_ESCAPES: [(u8, char); 8] = [
    (b'"', '"'),
    (b'\\', '\\'),
    (b'/', '/'),
    (b'b', '\u{8}'),
    (b'f', '\u{c}'),
    (b'n', '\n'),
    (b'r', '\r'),
    (b't', '\t'),
];

/// The default resolves nothing.
#[derive(Debug, Clone, Default)]
pub struct JsonEscapes {
    /// Sorted.
    characters: Vec<char>,
    /// The first two bytes of the escapes of these characters.
    openings: Vec<Finder<'static>>,
}

impl JsonEscapes {
    pub fn of(text: &str, case: Case) -> JsonEscapes {
        let mut characters = Vec::from_iter(text.chars());
        if case == Case::Ignore {
            characters.extend(
                text.to_uppercase()
                    .chars()
                    .chain(text.chars().flat_map(char::to_lowercase)),
            );
            // Greek has a second small sigma for the end of a word.
            if characters.contains(&'Σ') {
                characters.extend(['σ', 'ς']);
            }
        }
        characters.lean_sort_by(char::cmp);
        characters.dedup();
        let short = SHORT_ESCAPES
            .iter()
            .filter(|(_, character)| characters.contains(character));
        let letters = short.map(|(letter, _)| *letter).chain(*b"u");
        JsonEscapes {
            openings: letters
                .map(|letter| Finder::new(&[b'\\', letter]).into_owned())
                .collect(),
            characters,
        }
    }

    /// False if the bytes have no escape of a character of the text. They may be a whole batch.
    pub fn may_be_in(&self, bytes: &[u8]) -> bool {
        let Some(first) = memchr::memchr(b'\\', bytes) else {
            return false;
        };
        let rest = &bytes[first..];
        let is_wanted = |at: usize| escape(&rest[at..]).is_some_and(|(character, _)| self.wants(character));
        self.openings
            .iter()
            .any(|opening| opening.find_iter(rest).any(is_wanted))
    }

    /// The bytes with the characters of the text in place of their escapes. `None` if they have no such escape.
    pub fn resolve(&self, bytes: &[u8]) -> Option<Vec<u8>> {
        if !self.may_be_in(bytes) {
            return None;
        }
        let (mut resolved, mut copied) = (Vec::with_capacity(bytes.len()), 0);
        for (place, character) in self.escapes(bytes) {
            resolved.extend_from_slice(&bytes[copied..place.start]);
            resolved.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            copied = place.end;
        }
        resolved.extend_from_slice(&bytes[copied..]);
        Some(resolved)
    }

    /// Runs `search` on the resolved bytes, and returns the place of its result in the given ones.
    pub fn find(&self, bytes: &[u8], search: &dyn Fn(&[u8]) -> Option<Range<usize>>) -> Option<Range<usize>> {
        let found = search(&self.resolve(bytes)?)?;
        let original = |mut position: usize| {
            for (place, character) in self.escapes(bytes) {
                if place.start >= position {
                    break;
                }
                position += place.len() - character.len_utf8();
            }
            position
        };
        Some(original(found.start)..original(found.end))
    }

    fn wants(&self, character: char) -> bool {
        self.characters.binary_search(&character).is_ok()
    }

    fn escapes(&self, bytes: &[u8]) -> impl Iterator<Item = (Range<usize>, char)> {
        let mut end = 0;
        let all = memchr::memchr_iter(b'\\', bytes).filter_map(move |start| {
            // The second backslash of a pair begins no escape.
            let (character, length) = escape(&bytes[start..]).filter(|_| start >= end)?;
            end = start + length;
            Some((start..end, character))
        });
        all.filter(|(_, character)| self.wants(*character))
    }
}

/// The character and the length of the escape at the start.
fn escape(bytes: &[u8]) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits = bytes.get(at..at + 6)?.strip_prefix(br"\u")?;
        Some(u16::from_be_bytes([
            hex_byte(&digits[..2])?,
            hex_byte(&digits[2..])?,
        ]))
    };
    let Some(first) = unit(0) else {
        let (_, character) = SHORT_ESCAPES
            .iter()
            .find(|(letter, _)| bytes.get(1) == Some(letter))?;
        return Some((*character, 2));
    };
    match char::from_u32(first.into()) {
        Some(character) => Some((character, 6)),
        None => Some((char::decode_utf16([first, unit(6)?]).next()?.ok()?, 12)),
    }
}
