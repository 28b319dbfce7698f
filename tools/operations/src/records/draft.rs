//! A stored record as texts that a user can edit, and the way back to its bytes.

use engine::batch::Record;
use types::printable;

use super::Header;
use super::escape::{escape, hex, is_likely_text, parse_hex, unescape};
use crate::choice;
use crate::schema::{Format, schema_lines};

choice! { pub enum Notation { Schema = "schema", Text = "text", Escaped = "escaped", Hex = "hex", Null = "null" } }

/// A key or a value in a form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Draft {
    pub notation: Notation,
    pub text: String,
}

impl Draft {
    /// Takes the most readable notation that a text area does not change. `json` is what the schema makes of the bytes.
    pub fn of(bytes: Option<&[u8]>, json: Option<&[u8]>) -> Draft {
        let (notation, text) = match (bytes.map(|bytes| (bytes, str::from_utf8(bytes))), json) {
            (None, _) => (Notation::Null, String::new()),
            (_, Some(json)) => {
                let lines = schema_lines(Format::Json, &printable::json(&String::from_utf8_lossy(json)));
                (Notation::Schema, lines.join("\n"))
            }
            (Some((_, Ok(text))), _) if printable::lines(text) == text => (Notation::Text, text.to_owned()),
            (Some((bytes, Ok(text))), _) if is_likely_text(text) => (Notation::Escaped, escape(bytes)),
            (Some((bytes, _)), _) => (Notation::Hex, hex(bytes)),
        };
        Draft { notation, text }
    }

    /// The bytes to produce, or `None` for null. `encode` serializes JSON with the schema.
    /// An error message has no subject: the caller puts "the key" or "the value" before it.
    pub fn bytes(
        &self,
        encode: impl FnOnce(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Option<Vec<u8>>, String> {
        let bytes = match self.notation {
            Notation::Null if self.text.is_empty() => return Ok(None),
            Notation::Null => {
                return Err("is null, but has a text: clear it, or choose another format".to_owned());
            }
            Notation::Schema => encode(&self.text)?,
            Notation::Text => self.text.clone().into_bytes(),
            Notation::Escaped => unescape(&self.text),
            Notation::Hex => parse_hex(&self.text).ok_or("is not pairs of hexadecimal digits")?,
        };
        Ok(Some(bytes))
    }
}

/// One `NAME=VALUE` on each line, with escapes. A null value has no `=`.
pub fn header_lines(record: &Record<'_>) -> String {
    let lines = record.headers.iter().map(|header| {
        let name = escape(header.key).replace('=', r"\x3d");
        match header.value {
            Some(value) => format!("{name}={}", escape(value)),
            None => name.replace(':', r"\x3a"),
        }
    });
    Vec::from_iter(lines).join("\n")
}

/// Parses the text that [`header_lines`] writes.
pub fn parse_header_lines(text: &str) -> Result<Vec<Header>, String> {
    let header = |line: &str| {
        let typed = Header::from_pair(line.as_bytes())?;
        let typed = typed.of_record();
        let unescaped = |bytes: &[u8]| unescape(&String::from_utf8_lossy(bytes));
        Ok(Header::new(unescaped(typed.key), typed.value.map(unescaped)))
    };
    text.lines().filter(|line| !line.is_empty()).map(header).collect()
}

#[cfg(test)]
mod tests {
    use engine::batch::{Batch, BatchBuilder, RecordHeader};
    use types::{Offset, Timestamp};

    use super::*;

    /// Breaks in production: a record that is sent again with one change has other bytes elsewhere, too.
    #[test]
    fn all_bytes_come_back() {
        let all: Vec<u8> = (0..=255).collect();
        for (bytes, notation) in [
            (None, Notation::Null),
            (Some(&b""[..]), Notation::Text),
            (Some(&b"\na\\n\t"[..]), Notation::Text),
            (Some(&b"first\r\nsecond\\n"[..]), Notation::Escaped),
            (Some(&all[..]), Notation::Hex),
        ] {
            let draft = Draft::of(bytes, None);
            assert_eq!(draft.notation, notation);
            assert_eq!(draft.bytes(|_| unreachable!()).unwrap().as_deref(), bytes);
        }
        let header = |key, value| RecordHeader { key, value };
        let headers = [
            header(&b"a=b"[..], Some(&b"c=\\n\n"[..])),
            header(&all, None),
            header(b"a:b", None),
            header(b"", Some(b"")),
        ];
        let mut batch = BatchBuilder::new(Offset(0));
        batch.append_with_headers(Timestamp(0), None, None, &headers);
        let bytes = batch.build().unwrap();
        for record in &Batch::only(&bytes).unwrap().records(1000).unwrap() {
            let read = parse_header_lines(&header_lines(&record.unwrap())).unwrap();
            assert_eq!(Vec::from_iter(read.iter().map(Header::of_record)), headers);
        }
        assert!(parse_header_lines("a=1\ntrace: 7").is_err());
    }
}
