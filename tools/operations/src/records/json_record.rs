//! Reads a record from one line of JSON, as `produce --json` does. `json_line` writes such lines.
//!
//! Keys, values and headers are text if they are valid UTF-8. Other bytes are base64, under `key_base64` and
//! `value_base64`, so that no byte is lost. `null` is Kafka's null, which differs from an empty text.
//! Only a record that is not committed has `transaction`: `aborted` or `undecided`.

use client::TransactionOutcome;
use engine::batch::RecordHeader;
use serde_json::{Map, Value};
use types::base64;

/// A record from a line of JSON. `topic` and `offset` of the line are ignored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JsonRecord {
    /// The partition that the record came from, or that it is for.
    pub partition: Option<i32>,
    pub timestamp_ms: Option<i64>,
    pub key: Option<Vec<u8>>,
    /// `None`: a tombstone.
    pub value: Option<Vec<u8>>,
    pub headers: Vec<Header>,
    /// `None`: the record is committed, or belongs to no transaction.
    pub uncommitted: Option<TransactionOutcome>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    key: Vec<u8>,
    value: Option<Vec<u8>>,
}

impl Header {
    pub fn new(key: Vec<u8>, value: Option<Vec<u8>>) -> Header {
        Header { key, value }
    }

    /// Reads `KEY=VALUE`. Without `=`, the value is null, as in kcat.
    ///
    /// # Errors
    /// `KEY:VALUE`, as curl, rpk and Kafka's console producer write a header, would become a name without a value.
    pub fn from_pair(pair: &[u8]) -> Result<Header, String> {
        let mut parts = pair.splitn(2, |byte| *byte == b'=').map(<[u8]>::to_vec);
        let (key, value) = (parts.next().unwrap_or_default(), parts.next());
        if value.is_none() && key.contains(&b':') {
            return Err("a header is NAME=VALUE, not NAME:VALUE".to_owned());
        }
        Ok(Header { key, value })
    }

    pub fn of_record(&self) -> RecordHeader<'_> {
        RecordHeader {
            key: &self.key,
            value: self.value.as_deref(),
        }
    }
}

impl JsonRecord {
    /// Reads a line. Only `value` is required, and it may be `null`. Unknown fields are an error.
    pub fn parse(line: &[u8]) -> Result<JsonRecord, String> {
        let mut object = match serde_json::from_slice(line) {
            Ok(Value::Object(object)) => object,
            Ok(_) => return Err("not a JSON object".to_owned()),
            Err(error) => return Err(error.to_string()),
        };
        let partition = take_integer(&mut object, "partition")?;
        let record = JsonRecord {
            partition: match partition.map(i32::try_from).transpose() {
                Ok(partition) if partition.is_none_or(|partition| partition >= 0) => partition,
                _ => return Err("`partition` is not a partition number".to_owned()),
            },
            uncommitted: match object.remove("transaction") {
                None | Some(Value::Null) => None,
                Some(mark) => {
                    let known = [TransactionOutcome::Aborted, TransactionOutcome::Unknown]
                        .into_iter()
                        .find(|outcome| outcome.mark() == mark.as_str());
                    Some(known.ok_or("`transaction` is neither aborted nor undecided")?)
                }
            },
            timestamp_ms: take_integer(&mut object, "timestamp")?,
            key: take_bytes(&mut object, "key")?.flatten(),
            value: take_bytes(&mut object, "value")?.ok_or("`value` is missing")?,
            headers: match object.remove("headers") {
                None | Some(Value::Null) => Vec::new(),
                Some(Value::Array(headers)) => {
                    headers.into_iter().map(header).collect::<Result<_, String>>()?
                }
                Some(_) => return Err("`headers` is not an array".to_owned()),
            },
        };
        for place in ["topic", "offset"] {
            object.remove(place);
        }
        reject_unknown_fields(&object)?;
        Ok(record)
    }

    /// The key, the value and the headers as a line that [`JsonRecord::parse`] reads.
    pub fn content(&self) -> String {
        let mut object = pair(self.key.as_deref(), self.value.as_deref());
        if !self.headers.is_empty() {
            let headers = self.headers.iter();
            let headers =
                headers.map(|header| Value::Object(pair(Some(&header.key), header.value.as_deref())));
            object.insert("headers".to_owned(), headers.collect());
        }
        Value::Object(object).to_string()
    }
}

fn pair(key: Option<&[u8]>, value: Option<&[u8]>) -> Map<String, Value> {
    let field = |(name, bytes): (&str, Option<&[u8]>)| match bytes.map(str::from_utf8).transpose() {
        Ok(text) => (name.to_owned(), text.into()),
        Err(_) => (format!("{name}_base64"), bytes.map(base64::encode).into()),
    };
    [("key", key), ("value", value)].into_iter().map(field).collect()
}

fn header(header: Value) -> Result<Header, String> {
    let Value::Object(mut object) = header else {
        return Err("a header is not an object".to_owned());
    };
    let key = take_bytes(&mut object, "key")?.flatten();
    let value = take_bytes(&mut object, "value")?.flatten();
    reject_unknown_fields(&object)?;
    let key = key.ok_or("a header has no `key`")?;
    Ok(Header { key, value })
}

/// Rejects unknown fields: a misspelled field, or one of a later version, must not be lost silently.
fn reject_unknown_fields(object: &Map<String, Value>) -> Result<(), String> {
    match object.keys().next() {
        None => Ok(()),
        Some(name) => Err(format!("unknown field `{name}`")),
    }
}

fn take_integer(object: &mut Map<String, Value>, name: &str) -> Result<Option<i64>, String> {
    match object.remove(name) {
        None | Some(Value::Null) => Ok(None),
        Some(value) => match value.as_i64() {
            Some(number) => Ok(Some(number)),
            None => Err(format!("`{name}` is not an integer")),
        },
    }
}

/// `None`: no such field. `Some(None)`: null.
fn take_bytes(object: &mut Map<String, Value>, name: &str) -> Result<Option<Option<Vec<u8>>>, String> {
    let encoded = object.remove(&format!("{name}_base64"));
    match (object.remove(name), encoded) {
        (None, None) => Ok(None),
        (Some(Value::Null), None) => Ok(Some(None)),
        (Some(Value::String(text)), None) => Ok(Some(Some(text.into_bytes()))),
        (Some(_), None) => Err(format!("`{name}` is not a string")),
        (None, Some(encoded)) => match encoded.as_str().and_then(base64::decode) {
            Some(bytes) => Ok(Some(Some(bytes))),
            None => Err(format!("`{name}_base64` is not valid base64")),
        },
        (Some(_), Some(_)) => Err(format!("both `{name}` and `{name}_base64` are present")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::json_line;
    use engine::batch::{Batch, BatchBuilder};
    use serde_json::json;
    use types::{Offset, Timestamp};

    #[test]
    fn a_record_reads_back_byte_for_byte() {
        // `consume --json | produce --json` copies topics, so a loss here is a loss in the copy.
        let header = |key, value| RecordHeader { key, value };
        let headers = [
            header(b"trace".as_slice(), Some(b"1".as_slice())),
            header(b"trace", None),
            header(b"\xfe", Some(b"\xff\0")),
        ];
        let mut batch = BatchBuilder::new(Offset(7));
        batch.append_with_headers(Timestamp(5), Some(b"k"), Some(&[0xff, 0x00]), &headers);
        batch.append(Timestamp(6), None, None);
        batch.append(Timestamp(4), Some(b""), Some("\u{0}\n\"\u{1f600}".as_bytes()));
        // longer than one piece of a line
        let long = "a\u{1f600}\n".repeat(30_000);
        batch.append(Timestamp(4), Some(&[0xff; 100_001]), Some(long.as_bytes()));
        let bytes = batch.build().unwrap();
        let records = Batch::only(&bytes).unwrap().records(1000).unwrap();
        let mut printed = Vec::new();
        for record in &records {
            let record = record.unwrap();
            let line: String = json_line("t", 3, TransactionOutcome::Committed, &record).collect();
            let json: Value = serde_json::from_str(&line).unwrap();
            assert_eq!(line, format!("{json}\n"));
            let read = JsonRecord::parse(line.as_bytes()).unwrap();
            assert_eq!(
                (read.partition, read.timestamp_ms),
                (Some(3), Some(record.timestamp.0))
            );
            assert_eq!(
                (read.key.as_deref(), read.value.as_deref()),
                (record.key, record.value)
            );
            let headers: Vec<_> = read.headers.iter().map(Header::of_record).collect();
            assert_eq!(headers, record.headers.iter().collect::<Vec<_>>());
            let again = JsonRecord::parse(read.content().as_bytes()).unwrap();
            assert_eq!(
                (again.key, again.value, again.headers),
                (read.key.clone(), read.value.clone(), read.headers.clone())
            );
            printed.push(json);
        }
        let expected = [
            json!({"topic": "t", "partition": 3, "offset": 7, "timestamp": 5, "key": "k", "value_base64": "/wA=",
                "headers": [{"key": "trace", "value": "1"}, {"key": "trace", "value": null},
                    {"key_base64": "/g==", "value_base64": "/wA="}]}),
            json!({"topic": "t", "partition": 3, "offset": 8, "timestamp": 6, "key": null, "value": null,
                "headers": []}),
        ];
        assert_eq!(printed[..2], expected);
    }

    #[test]
    fn invalid_records_are_rejected() {
        assert_eq!(
            JsonRecord::parse(br#"{"value":"v"}"#).unwrap().value,
            Some(b"v".to_vec())
        );
        for wrong in [
            "plain",
            "7",
            r#"{"key":"k"}"#,
            r#"{"value":{"a":1}}"#,
            r#"{"value":"v","vaule":"v"}"#,
            r#"{"value":"v","value_base64":"dg=="}"#,
            r#"{"value_base64":"dg"}"#,
            r#"{"value":"v","partition":-1}"#,
            r#"{"value":"v","transaction":true}"#,
            r#"{"value":"v","timestamp":"now"}"#,
            r#"{"value":"v","headers":[{"value":"v"}]}"#,
            r#"{"value":"v"#,
        ] {
            assert!(JsonRecord::parse(wrong.as_bytes()).is_err(), "{wrong}");
        }
    }
}
