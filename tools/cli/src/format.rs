//! The language of `--format`, with the letters of kcat and of rpk, and the escapes that `-K` shares with it.

use std::borrow::Cow;
use std::fmt::Write;

use operations::records::{hex_byte, unescape};
use types::base64;

/// Text and fields, in their order. No text is empty, and no two texts are neighbours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Format(pub Vec<Piece>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Piece {
    Text(Vec<u8>),
    Field(Field),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Field {
    Topic,
    Partition,
    Offset,
    Key(Encoding),
    Value(Encoding),
    KeyLength,
    ValueLength,
    /// Four bytes, big-endian.
    BinaryValueLength,
    /// Milliseconds since the epoch.
    Timestamp,
    /// `2026-01-31T12:00:00.000Z`
    Time,
    Headers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    Plain,
    Hex,
    Base64,
}

/// Bytes from the command line, after [`parse_escaped`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unescaped(pub Vec<u8>);

/// Reads `\t`, `\n`, `\r`, `\\` and `\xNN`. Any other backslash stands for itself.
pub fn parse_escaped(text: &str) -> Result<Unescaped, String> {
    Ok(Unescaped(unescape(text)))
}

impl Format {
    pub fn parse(mut text: &str) -> Result<Format, String> {
        let mut format = Format(Vec::new());
        while let Some((before, after)) = text.split_once('%') {
            format.push_text(&unescape(before));
            let mut characters = after.chars();
            let letter = characters
                .next()
                .ok_or("the format ends with %; write %% for the character")?;
            text = characters.as_str();
            if letter == '%' {
                format.push_text(b"%");
                continue;
            }
            // other braces are text, as in JSON
            let braced = text.strip_prefix('{').and_then(|rest| rest.split_once('}'));
            let braced =
                braced.filter(|(word, _)| !word.is_empty() && word.chars().all(char::is_alphanumeric));
            text = braced.map_or(text, |(_, rest)| rest);
            format
                .0
                .push(Piece::Field(field(letter, braced.map(|(word, _)| word))?));
        }
        format.push_text(&unescape(text));
        Ok(format)
    }

    /// The value and a line end; with a separator, the key before them.
    pub fn line(key_separator: Option<&[u8]>) -> Format {
        let mut format = Format(Vec::new());
        if let Some(separator) = key_separator {
            format.0.push(Piece::Field(Field::Key(Encoding::Plain)));
            format.push_text(separator);
        }
        format.0.push(Piece::Field(Field::Value(Encoding::Plain)));
        format.push_text(b"\n");
        format
    }

    fn push_text(&mut self, text: &[u8]) {
        match self.0.last_mut() {
            Some(Piece::Text(before)) => before.extend_from_slice(text),
            _ if text.is_empty() => {}
            _ => self.0.push(Piece::Text(text.to_vec())),
        }
    }
}

fn field(letter: char, modifier: Option<&str>) -> Result<Field, String> {
    let plain = match letter {
        't' => Field::Topic,
        'p' => Field::Partition,
        'o' => Field::Offset,
        'k' => Field::Key(Encoding::Plain),
        's' | 'v' => Field::Value(Encoding::Plain),
        'K' => Field::KeyLength,
        'S' | 'V' => Field::ValueLength,
        'R' => Field::BinaryValueLength,
        'T' | 'd' => Field::Timestamp,
        'h' => Field::Headers,
        _ => {
            return Err(format!(
                "unknown letter %{}: expected %t (topic), %p (partition), %o (offset), %k (key), %v or %s (value), %h (headers), \
                 %T or %d (timestamp), %K, %V, %S or %R (lengths), or %%",
                letter.escape_debug()
            ));
        }
    };
    match (plain, modifier) {
        (_, None) => Ok(plain),
        (Field::Key(_), Some("hex")) => Ok(Field::Key(Encoding::Hex)),
        (Field::Key(_), Some("base64")) => Ok(Field::Key(Encoding::Base64)),
        (Field::Value(_), Some("hex")) => Ok(Field::Value(Encoding::Hex)),
        (Field::Value(_), Some("base64")) => Ok(Field::Value(Encoding::Base64)),
        (Field::Timestamp, Some("iso")) => Ok(Field::Time),
        (_, Some(word)) => Err(format!(
            "unknown modifier %{letter}{{{word}}}: keys and values take {{hex}} and {{base64}}, and timestamps take {{iso}}"
        )),
    }
}

impl Encoding {
    pub fn encode(self, bytes: &[u8]) -> Cow<'_, [u8]> {
        match self {
            Encoding::Plain => Cow::Borrowed(bytes),
            Encoding::Base64 => Cow::Owned(base64::encode(bytes).into_bytes()),
            Encoding::Hex => {
                let mut text = String::with_capacity(bytes.len() * 2);
                for byte in bytes {
                    let _never_fails = write!(text, "{byte:02x}");
                }
                Cow::Owned(text.into_bytes())
            }
        }
    }

    /// The error is the name of the encoding.
    pub fn decode(self, text: &[u8]) -> Result<Cow<'_, [u8]>, &'static str> {
        let decoded = match self {
            Encoding::Plain => return Ok(Cow::Borrowed(text)),
            Encoding::Hex => text.chunks(2).map(hex_byte).collect::<Option<_>>().ok_or("hex"),
            Encoding::Base64 => str::from_utf8(text).ok().and_then(base64::decode).ok_or("base64"),
        };
        decoded.map(Cow::Owned)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_and_modifiers_are_known_or_an_error() {
        let text = |text: &str| Piece::Text(text.into());
        let expected = vec![
            text("{"),
            Piece::Field(Field::Key(Encoding::Hex)),
            text("%\t"),
            Piece::Field(Field::Offset),
            text("{}}"),
        ];
        assert_eq!(Format::parse(r"{%k{hex}%%\t%o{}}"), Ok(Format(expected)));
        assert_eq!(Format::parse(r"%k:%s\n"), Ok(Format::line(Some(b":"))));
        for wrong in ["%", "%q", "%é", "%v{hexx}", "%o{hex}", "%v{iso}"] {
            assert!(Format::parse(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn encoded_bytes_read_back() {
        let bytes: Vec<u8> = (0..=255).collect();
        for encoding in [Encoding::Plain, Encoding::Hex, Encoding::Base64] {
            assert_eq!(encoding.decode(&encoding.encode(&bytes)).unwrap(), bytes);
        }
        assert_eq!(Encoding::Hex.decode(b"abc"), Err("hex"));
    }
}
