//! Writes a record as one line of JSON, as `consume --json` prints it. `json_record` describes the format.

use std::borrow::Cow;
use std::iter::{from_fn, once};

use engine::batch::Record;
use serde_json::Value;
use types::base64;

/// Bytes of a record in one piece. A multiple of three, so that only the last piece of base64 has padding.
const PIECE_BYTES: usize = 48 << 10;

type Piece = Cow<'static, str>;

/// The line in pieces, so that a large value never needs a second copy in memory. The last piece is the line feed.
pub fn json_line<'a>(
    topic: &str,
    partition: i32,
    record: &Record<'a>,
) -> impl Iterator<Item = Piece> + use<'a> {
    let headers = record.headers.iter().enumerate().flat_map(|(at, header)| {
        fixed(if at == 0 { "{\"key" } else { ",{\"key" })
            .chain(field(Some(header.key)))
            .chain(fixed(",\"value"))
            .chain(field(header.value))
            .chain(fixed("}"))
    });
    let place = format!(
        ",\"offset\":{},\"partition\":{partition},\"timestamp\":{},\"topic\":{},\"value",
        record.offset.0,
        record.timestamp.0,
        Value::from(topic)
    );
    fixed("{\"headers\":[")
        .chain(headers)
        .chain(fixed("],\"key"))
        .chain(field(record.key))
        .chain(once(place.into()))
        .chain(field(record.value))
        .chain(["}", "\n"].map(Piece::from))
}

fn fixed(text: &'static str) -> impl Iterator<Item = Piece> {
    once(text.into())
}

/// The end of a field's name, and its value.
fn field(bytes: Option<&[u8]>) -> impl Iterator<Item = Piece> {
    let (opening, mut text, binary, closing) = match bytes.map(|bytes| (bytes, str::from_utf8(bytes))) {
        None => ("\":null", "", &[][..], ""),
        Some((_, Ok(text))) => ("\":\"", text, &[][..], "\""),
        Some((bytes, Err(_))) => ("_base64\":\"", "", bytes, "\""),
    };
    let escaped = from_fn(move || {
        let end = (1..=text.len().min(PIECE_BYTES)).rfind(|at| text.is_char_boundary(*at))?;
        let mut quoted = serde_json::to_string(&text[..end]).ok()?;
        text = &text[end..];
        quoted.pop();
        quoted.remove(0);
        Some(quoted)
    });
    let encoded = binary.chunks(PIECE_BYTES).map(base64::encode);
    fixed(opening)
        .chain(escaped.chain(encoded).map(Piece::from))
        .chain(fixed(closing))
}
