//! Reads the fields of a record from a line, by `--format`.

use std::borrow::Cow;

use operations::records::Header;

use super::form::{Entry, require_closed, split_at};
use crate::format::{Encoding, Field, Format, Piece};
use crate::output::time;

/// A format for one line, without the line end. Text separates its fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Template(Vec<Piece>);

impl Template {
    pub fn parse(text: &str) -> Result<Template, String> {
        let mut pieces = Format::parse(text)?.0;
        if let Some(Piece::Text(last)) = pieces.last_mut() {
            // in this order, the end of CRLF
            for end in *b"\n\r" {
                last.pop_if(|byte| *byte == end);
            }
        }
        pieces.retain(|piece| *piece != Piece::Text(Vec::new()));
        for (at, piece) in pieces.iter().enumerate() {
            let problem = match (piece, pieces.get(at + 1)) {
                (Piece::Text(text), _) if text.contains(&b'\n') => {
                    "a record is one line, so \\n can only end the format"
                }
                (Piece::Field(Field::KeyLength | Field::ValueLength | Field::BinaryValueLength), _) => {
                    "produce takes no lengths; write binary data as %v{hex} or %v{base64}"
                }
                (Piece::Field(_), Some(Piece::Field(_))) => "two fields need a text between them",
                _ => continue,
            };
            return Err(problem.to_owned());
        }
        match pieces
            .iter()
            .any(|piece| matches!(piece, Piece::Field(Field::Key(_) | Field::Value(_))))
        {
            true => Ok(Template(pieces)),
            false => Err("the format has neither a key (%k) nor a value (%v)".to_owned()),
        }
    }

    /// Each field ends at the first occurrence of the text after it. A record without `%v` has an empty value.
    pub fn read<'a>(&self, mut line: &'a [u8]) -> Result<Entry<'a>, String> {
        let mut entry = Entry::text(None, b"");
        let missing = |text: &[u8]| format!("`{}` of --format is missing", text.escape_ascii());
        let mut pieces = self.0.iter();
        while let Some(piece) = pieces.next() {
            line = match piece {
                Piece::Text(text) => line.strip_prefix(&text[..]).ok_or_else(|| missing(text))?,
                Piece::Field(field) => {
                    let (found, rest) = match (pieces.next(), pieces.len()) {
                        // the last field may contain the text that closes the line
                        (Some(Piece::Text(text)), 0) => (
                            line.strip_suffix(&text[..]).ok_or_else(|| missing(text))?,
                            &line[..0],
                        ),
                        (Some(Piece::Text(text)), _) => {
                            let (found, rest) = split_at(line, text).ok_or_else(|| missing(text))?;
                            require_closed(found)?;
                            (found, rest)
                        }
                        _ => (line, &line[..0]),
                    };
                    set(&mut entry, *field, found)?;
                    rest
                }
            };
        }
        Ok(entry)
    }
}

fn set<'a>(entry: &mut Entry<'a>, field: Field, found: &'a [u8]) -> Result<(), String> {
    let decoded = |what: &str, encoding: Encoding| -> Result<Cow<'a, [u8]>, String> {
        encoding
            .decode(found)
            .map_err(|name| format!("the {what} is not valid {name}"))
    };
    let text = || str::from_utf8(found).unwrap_or_default();
    match field {
        Field::Key(encoding) => entry.key = Some(decoded("key", encoding)?),
        Field::Value(encoding) => entry.value = Some(decoded("value", encoding)?),
        Field::Partition => {
            entry.partition = Some(text().parse().map_err(|_| "the partition is not a number")?)
        }
        Field::Timestamp => {
            entry.timestamp_ms = Some(
                text()
                    .parse()
                    .map_err(|_| "the timestamp is not a number of milliseconds")?,
            );
        }
        Field::Time => {
            entry.timestamp_ms =
                Some(time::parse(text()).ok_or("the time is not like 2026-01-31T12:00:00Z")?);
        }
        Field::Headers => {
            let mut pairs = found
                .split(|byte| *byte == b',')
                .filter(|pair| !pair.is_empty())
                .peekable();
            while let Some(pair) = pairs.next() {
                let header = Header::from_pair(pair)?;
                if pairs.peek().is_some() {
                    require_closed(header.of_record().value.unwrap_or_default())?;
                }
                entry.headers.push(header);
            }
        }
        // Topic and offset are skipped, so that a format of `consume` reads its output back.
        Field::Topic | Field::Offset | Field::KeyLength | Field::ValueLength | Field::BinaryValueLength => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_end_at_the_text_after_them() {
        let template = Template::parse(r"[%p %T %h] %k{hex}\t<%v>\n").unwrap();
        let entry = template.read(b"[2 17 a=1,b] ff00\t<x>\t<y>").unwrap();
        assert_eq!((entry.partition, entry.timestamp_ms), (Some(2), Some(17)));
        assert_eq!(entry.key.as_deref(), Some(&b"\xff\0"[..]));
        assert_eq!(entry.value.as_deref(), Some(&b"x>\t<y"[..]));
        assert_eq!(
            entry.headers,
            [
                Header::new(b"a".into(), Some(b"1".into())),
                Header::new(b"b".into(), None)
            ]
        );
        for wrong in [
            "",
            "2 17 ] 00\t<x>",
            "[x 17 ] 00\t<x>",
            "[2 17 ] 0\t<x>",
            "[2 17 ] 00 <x>",
            "[2 17 ] 00\t<x>!",
            "[2 17 a:1] 00\t<x>",
            "[2 17 a=\"1,2\"] 00\t<x>",
        ] {
            assert!(template.read(wrong.as_bytes()).is_err(), "{wrong}");
        }
        assert!(
            Template::parse("%k,%v")
                .unwrap()
                .read(br#""Smith, Ann",12"#)
                .is_err()
        );
    }

    #[test]
    fn formats_that_no_line_can_have_are_rejected() {
        for wrong in ["", "text", "%k%v", r"%k\n%v\n", "%S %s", "%q"] {
            assert!(Template::parse(wrong).is_err(), "{wrong}");
        }
    }
}
