//! The flags that make `produce` encode JSON by the registry's schemas, and their effect on a line.

use std::borrow::Cow;

use clap::Args;
use client::Cluster;
use operations::schema::{Encoder, SchemaChoice};
use schemas::frame::{KEY_HEADER, VALUE_HEADER};
use schemas::value::{Object, Value};

use super::form::{Entry, Form};
use crate::CliError;

#[derive(Debug, Args)]
#[command(next_help_heading = "Schemas")]
pub struct EncodingFlags {
    /// Read each value as JSON, and encode it by the latest version of the subject TOPIC-value. With --json, records are as
    /// `consume --json --decode` prints them.
    #[arg(long)]
    encode: bool,
    /// Like --encode, by the latest version of this subject.
    #[arg(long, value_name = "SUBJECT")]
    subject: Option<String>,
    /// Like --encode, by the schema with this id.
    #[arg(long, value_name = "ID", conflicts_with = "subject")]
    schema_id: Option<i32>,
    /// Like --encode, as this message of a Protobuf schema [default: the first message].
    #[arg(long, value_name = "NAME")]
    message: Option<String>,
    /// Read each key as JSON, and encode it by the latest version of the subject TOPIC-key.
    #[arg(long)]
    encode_key: bool,
    /// Like --subject, for keys.
    #[arg(long, value_name = "SUBJECT")]
    key_subject: Option<String>,
    /// Like --schema-id, for keys.
    #[arg(long, value_name = "ID", conflicts_with = "key_subject")]
    key_schema_id: Option<i32>,
    /// Like --message, for keys.
    #[arg(long, value_name = "NAME")]
    key_message: Option<String>,
}

/// A part without an encoder is written as it is.
pub struct Encoding {
    key: Option<Encoder>,
    value: Option<Encoder>,
}

/// The fields of `consume --json` that do not belong to the key or the value.
/// `transaction` is left out: a payment may have just that field and a `value`.
const OTHER_FIELDS: [&str; 5] = ["topic", "partition", "offset", "timestamp", "headers"];
/// The endings of the fields that `consume --json --decode` adds to `key` and `value`.
const ADDED_ENDINGS: [&str; 3] = ["_schema_id", "_schema_guid", "_error"];

impl EncodingFlags {
    /// `None` without any of the flags.
    pub async fn load(&self, cluster: &Cluster, topic: &str) -> Result<Option<Encoding>, CliError> {
        let load = async |part: &str,
                          is_set: bool,
                          subject: &Option<String>,
                          id: Option<i32>,
                          message: &Option<String>| {
            let own = format!("{topic}-{part}");
            let choice = match (id, subject) {
                (Some(id), _) => SchemaChoice::Id { id, subject: own },
                (None, Some(subject)) => SchemaChoice::LatestOf(subject.clone()),
                (None, None) if is_set || message.is_some() => SchemaChoice::LatestOf(own),
                (None, None) => return Ok(None),
            };
            Encoder::load(cluster, &choice, message.as_deref())
                .await
                .map(Some)
        };
        let key = load(
            "key",
            self.encode_key,
            &self.key_subject,
            self.key_schema_id,
            &self.key_message,
        )
        .await?;
        let value = load("value", self.encode, &self.subject, self.schema_id, &self.message).await?;
        Ok((key.is_some() || value.is_some()).then_some(Encoding { key, value }))
    }
}

impl Encoding {
    pub fn has_key(&self) -> bool {
        self.key.is_some()
    }

    pub fn has_value(&self) -> bool {
        self.value.is_some()
    }

    /// Whether the first line of an input for `--json` is a whole record, and not a value.
    pub fn is_record(line: &[u8]) -> bool {
        let is_known = |name: &str| OTHER_FIELDS.contains(&name) || split(name).is_some();
        object(line).is_ok_and(|record| {
            let has_any = |names: &[&str]| names.iter().any(|name| record.get(name).is_some());
            has_any(&["value", "value_base64"])
                && (has_any(&["key", "key_base64", "headers"])
                    || record.iter().all(|(name, _)| is_known(name)))
        })
    }

    /// Reads and encodes a line of `consume --json --decode`. A part in base64 was not decoded, and stays as it is.
    pub fn read_record(&self, line: &[u8]) -> Result<Entry<'static>, String> {
        let record = object(line)?;
        let mut plain = Vec::new();
        let mut documents = [None, None];
        for (name, value) in record.iter() {
            let Some((part, ending)) = split(name) else {
                plain.push((name.to_owned(), value.clone()));
                continue;
            };
            let has = |ending: &str| record.get(&format!("{part}{ending}")).is_some();
            let was_decoded = (has("_schema_id") || has("_schema_guid")) && !has("_error");
            let (is_encoded, document, flag) = match part {
                "key" => (self.has_key(), &mut documents[0], "--encode-key"),
                _ => (self.has_value(), &mut documents[1], "--encode"),
            };
            match ending {
                "" if was_decoded && !is_encoded => return Err(format!("its {part} is decoded: add {flag}")),
                // Null is a tombstone, unless a schema has produced it.
                "" if is_encoded && !has("_error") && (was_decoded || *value != Value::Null) => {
                    *document = Some(Cow::Owned(value.to_string().into_bytes()));
                    plain.push((name.to_owned(), Value::Null));
                }
                "" | "_base64" => plain.push((name.to_owned(), value.clone())),
                _ => {}
            }
        }
        let mut entry = Form::read_json(Value::Object(plain.into()).to_string().as_bytes())?;
        let [key, value] = documents;
        let mut encoded = Entry {
            key,
            value,
            headers: std::mem::take(&mut entry.headers),
            ..entry
        };
        self.encode(&mut encoded)?;
        encoded.key = encoded.key.or(entry.key);
        encoded.value = encoded.value.or(entry.value);
        Ok(encoded)
    }

    /// Replaces the JSON of the key and the value. Null stays null.
    pub fn encode(&self, entry: &mut Entry<'_>) -> Result<(), String> {
        for (name, encoder, part, header) in [
            ("key", &self.key, &mut entry.key, KEY_HEADER),
            ("value", &self.value, &mut entry.value, VALUE_HEADER),
        ] {
            if let (Some(encoder), Some(json)) = (encoder, part) {
                *json = Cow::Owned(encoder.encode(json).map_err(|why| format!("its {name} {why}"))?);
                // Deserializers prefer the header, and would then read the id as data.
                entry
                    .headers
                    .retain(|found| found.of_record().key != header.as_bytes());
            }
        }
        Ok(())
    }
}

/// Numbers keep their digits, which a decimal needs.
fn object(line: &[u8]) -> Result<Object, String> {
    let text = str::from_utf8(line).map_err(|error| format!("not UTF-8 at byte {}", error.valid_up_to()))?;
    match Value::parse(text) {
        Ok(Value::Object(object)) => Ok(object),
        Ok(_) => Err("not a JSON object".to_owned()),
        Err(error) => Err(format!("{} at column {}", error.reason, error.column)),
    }
}

/// `key` or `value`, and the rest of the name of a field that belongs to that part.
fn split(name: &str) -> Option<(&'static str, &str)> {
    let (part, ending) = ["key", "value"]
        .into_iter()
        .find_map(|part| Some((part, name.strip_prefix(part)?)))?;
    (["", "_base64"].contains(&ending) || ADDED_ENDINGS.contains(&ending)).then_some((part, ending))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a measurement with a field `value` loses its other fields.
    #[test]
    fn a_value_with_a_field_named_value_is_not_a_record() {
        assert!(Encoding::is_record(br#"{"value":{"a":1},"value_schema_id":1}"#));
        assert!(Encoding::is_record(br#"{"key":"k","value":{},"misspelled":1}"#));
        assert!(!Encoding::is_record(br#"{"sensor":"a","value":21.5}"#));
        assert!(!Encoding::is_record(br#"{"transaction":"t1","value":5}"#));
    }
}
