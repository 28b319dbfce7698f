//! Writes a record as one line of JSON, as `consume --json` prints it. `json_record` describes the format.

use std::borrow::Cow;
use std::iter::{from_fn, once};

use client::TransactionOutcome;
use engine::batch::Record;
use schemas::frame::SchemaKey;
use serde_json::Value;
use types::base64;

use crate::schema::{Decoded, DecodedRecord};

/// Bytes of a record in one piece. A multiple of three, so that only the last piece of base64 has padding.
const PIECE_BYTES: usize = 48 << 10;

type Piece<'a> = Cow<'a, str>;

static PLAIN: DecodedRecord = DecodedRecord {
    key: None,
    value: None,
};

/// The line in pieces, so that a large value never needs a second copy in memory. The last piece is the line feed.
pub fn json_line<'a>(
    topic: &str,
    partition: i32,
    outcome: TransactionOutcome,
    record: &Record<'a>,
) -> impl Iterator<Item = Piece<'a>> + use<'a> {
    decoded_json_line(topic, partition, outcome, record, &PLAIN)
}

/// A decoded key or value is JSON in place of the string, and `key_schema_id` or `key_schema_guid` names its schema. One that could
/// not be decoded keeps its bytes, and `key_error` has the reason.
pub fn decoded_json_line<'a>(
    topic: &str,
    partition: i32,
    outcome: TransactionOutcome,
    record: &Record<'a>,
    decoded: &'a DecodedRecord,
) -> impl Iterator<Item = Piece<'a>> + use<'a> {
    let headers = record.headers.iter().enumerate().flat_map(|(at, header)| {
        fixed(if at == 0 { "{\"key" } else { ",{\"key" })
            .chain(field(Some(header.key)))
            .chain(fixed(",\"value"))
            .chain(field(header.value))
            .chain(fixed("}"))
    });
    let transaction = outcome
        .mark()
        .map(|mark| format!(",\"transaction\":\"{mark}\""))
        .unwrap_or_default();
    let place = format!(
        ",\"offset\":{},\"partition\":{partition},\"timestamp\":{},\"topic\":{}{transaction},\"value",
        record.offset.0,
        record.timestamp.0,
        Value::from(topic)
    );
    fixed("{\"headers\":[")
        .chain(headers)
        .chain(fixed("],\"key"))
        .chain(part("key", record.key, decoded.key.as_ref()))
        .chain(once(place.into()))
        .chain(part("value", record.value, decoded.value.as_ref()))
        .chain(["}", "\n"].map(Piece::from))
}

/// Like [`field`], with the fields that decoding adds.
fn part<'a>(
    name: &str,
    bytes: Option<&'a [u8]>,
    decoded: Option<&'a Decoded>,
) -> impl Iterator<Item = Piece<'a>> + use<'a> {
    let json = decoded.and_then(|decoded| decoded.json.as_deref().ok());
    let error = decoded.and_then(|decoded| decoded.json.as_ref().err());
    let error = error.map(|why| format!(",\"{name}_error\":{}", Value::from(why.as_str())));
    let schema = decoded.map(|decoded| match decoded.schema {
        SchemaKey::Id(id) => format!(",\"{name}_schema_id\":{id}"),
        guid @ SchemaKey::Guid(_) => format!(",\"{name}_schema_guid\":\"{guid}\""),
    });
    let plain = json.is_none().then(|| field(bytes));
    let json = json.map(|json| ["\":", json].map(Piece::from));
    let added = error.into_iter().chain(schema).map(Piece::from);
    plain
        .into_iter()
        .flatten()
        .chain(json.into_iter().flatten())
        .chain(added)
}

fn fixed(text: &str) -> impl Iterator<Item = Piece<'_>> {
    once(text.into())
}

/// The end of a field's name, and its value.
fn field(bytes: Option<&[u8]>) -> impl Iterator<Item = Piece<'_>> {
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
