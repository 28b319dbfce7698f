//! Decodes the records of Kafka's internal topics. Other records are shown as text.

use coordinator::group::record as group_record;
use engine::batch::{Attributes, BatchError, ControlRecordType, EndTransactionMarker, Record};
use metadata::record as metadata_record;
use serde_json::{Value, json};
use types::base64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Content {
    Plain,
    /// `__cluster_metadata` and its snapshots.
    Metadata,
    /// `__consumer_offsets`.
    GroupOffsets,
}

/// Why a record of an internal topic cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum ContentError {
    #[error("a metadata record without value")]
    NoValue,
    #[error("a group record without key")]
    NoKey,
    #[error("metadata record: {0}")]
    Metadata(#[from] metadata_record::DecodeError),
    #[error("group record: {0}")]
    Group(#[from] coordinator::RecordError),
    #[error("control record: {0}")]
    Control(#[from] BatchError),
}

/// A decoded record.
#[derive(Debug)]
pub enum Meaning {
    Plain,
    Metadata(Box<metadata_record::Record>),
    Group(Box<group_record::Record>),
    /// With the facts that the record names.
    Control(ControlRecordType, Option<String>),
}

impl Content {
    pub fn of_directory(name: &str) -> Content {
        match name.rsplit_once('-').map_or(name, |(topic, _)| topic) {
            "__cluster_metadata" => Content::Metadata,
            "__consumer_offsets" => Content::GroupOffsets,
            _ => Content::Plain,
        }
    }

    pub fn decode(self, attributes: Attributes, record: &Record<'_>) -> Result<Meaning, ContentError> {
        if attributes.is_control() {
            let (key, value) = (record.key.unwrap_or_default(), record.value.unwrap_or_default());
            let kind = ControlRecordType::parse(key)?;
            let facts = match kind {
                ControlRecordType::Abort | ControlRecordType::Commit => {
                    let marker = EndTransactionMarker::parse(value)?;
                    Some(format!("coordinator epoch {}", marker.coordinator_epoch))
                }
                _ => metadata::store::describe_control(key, value),
            };
            return Ok(Meaning::Control(kind, facts));
        }
        match self {
            Content::Plain => Ok(Meaning::Plain),
            Content::Metadata => {
                let value = record.value.ok_or(ContentError::NoValue)?;
                Ok(Meaning::Metadata(Box::new(metadata_record::Record::decode(
                    value,
                )?)))
            }
            Content::GroupOffsets => {
                let key = record.key.ok_or(ContentError::NoKey)?;
                Ok(Meaning::Group(Box::new(group_record::Record::decode(
                    key,
                    record.value,
                )?)))
            }
        }
    }
}

impl Meaning {
    /// The bytes of such a record are not shown in any form.
    pub fn has_secret(&self) -> bool {
        match self {
            Meaning::Metadata(record) => record.has_secret(),
            Meaning::Plain | Meaning::Group(_) | Meaning::Control(..) => false,
        }
    }

    /// `None` for plain records, which are shown as they are.
    pub fn text(&self) -> Option<String> {
        match self {
            Meaning::Plain => None,
            Meaning::Metadata(record) => Some(record.text()),
            Meaning::Group(record) => Some(format!("{record:?}")),
            Meaning::Control(kind, None) => Some(format!("{kind:?}")),
            Meaning::Control(kind, Some(facts)) => Some(format!("{kind:?} {facts}")),
        }
    }
}

/// Bytes for people: quoted text, or hexadecimal for other bytes. Truncated after `most` bytes.
pub fn shown(bytes: Option<&[u8]>, most: usize) -> String {
    let Some(bytes) = bytes else {
        return "null".to_owned();
    };
    let text = std::str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.contains('\0'));
    let (shown, is_cut) = match text {
        Some(text) => {
            let end = (0..=most.min(text.len()))
                .rev()
                .find(|at| text.is_char_boundary(*at))
                .unwrap_or(0);
            (
                format!("{:?}", text.get(..end).unwrap_or_default()),
                end < text.len(),
            )
        }
        None => {
            let digits = bytes.iter().take(most).map(|byte| format!("{byte:02x}"));
            (format!("0x{}", digits.collect::<String>()), bytes.len() > most)
        }
    };
    if is_cut {
        format!("{shown}... ({} bytes)", bytes.len())
    } else {
        shown
    }
}

/// Bytes for JSON: text, or an object with base64.
pub fn to_json(bytes: Option<&[u8]>) -> Value {
    match bytes.map(|bytes| (bytes, std::str::from_utf8(bytes))) {
        None => Value::Null,
        Some((_, Ok(text))) => json!(text),
        Some((bytes, Err(_))) => json!({"base64": base64::encode(bytes)}),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::batch::{Batch, BatchBuilder};
    use metadata::image::ResourceKind;
    use metadata::record::TopicRecord;
    use types::{Offset, Timestamp};

    fn decoded(content: Content, key: Option<&[u8]>, value: Option<&[u8]>) -> Result<Option<String>, String> {
        let mut batch = BatchBuilder::new(Offset(0));
        batch.append(Timestamp(0), key, value);
        let bytes = batch.build().unwrap();
        let batch = Batch::only(&bytes).unwrap();
        let records = batch.records(10_000).unwrap();
        let record = records.iter().next().unwrap().unwrap();
        let meaning = content.decode(batch.attributes(), &record);
        meaning
            .map(|meaning| meaning.text())
            .map_err(|error| error.to_string())
    }

    #[test]
    fn kafkas_own_records_are_decoded() {
        let topic = TopicRecord {
            name: "orders".to_owned(),
            ..TopicRecord::default()
        };
        let value = metadata_record::Record::from(topic).encode();
        let text = decoded(Content::Metadata, None, Some(&value)).unwrap().unwrap();
        assert!(text.contains("TopicRecord") && text.contains("orders"), "{text}");
        let group = group_record::Record::GroupMetadata {
            group: "g".to_owned(),
            value: None,
        };
        let encoded = group.encode().unwrap();
        let text = decoded(Content::GroupOffsets, Some(&encoded.key), None)
            .unwrap()
            .unwrap();
        assert!(text.contains("GroupMetadata"), "{text}");
        assert_eq!(decoded(Content::Plain, None, Some(b"x")), Ok(None));
        assert!(decoded(Content::Metadata, None, Some(b"junk")).is_err());
        assert!(decoded(Content::Metadata, None, None).is_err());
        assert!(decoded(Content::GroupOffsets, None, None).is_err());
    }

    #[test]
    fn bytes_are_shown_as_text_or_hex_and_truncated() {
        assert_eq!(shown(None, 10), "null");
        assert_eq!(shown(Some(b"a\n"), 10), r#""a\n""#);
        assert_eq!(shown(Some("äöü".as_bytes()), 3), "\"ä\"... (6 bytes)");
        assert_eq!(shown(Some(&[0, 255, 1]), 2), "0x00ff... (3 bytes)");
    }

    /// Breaks in production: an operator attaches a dump to a bug report, with the password of a keystore.
    #[test]
    fn passwords_are_not_shown() {
        let is_shown = |name: &str| {
            let set = metadata_record::ConfigRecord {
                resource_type: ResourceKind::Broker.id(),
                name: name.to_owned(),
                value: Some("12345".to_owned()),
                ..Default::default()
            };
            let value = metadata_record::Record::from(set).encode();
            let text = decoded(Content::Metadata, None, Some(&value)).unwrap().unwrap();
            let record = metadata_record::Record::decode(&value).unwrap();
            let is_in_json = !Meaning::Metadata(Box::new(record)).has_secret();
            assert_eq!(text.contains("12345"), is_in_json, "{name}");
            is_in_json
        };
        assert!(is_shown("log.retention.ms"));
        assert!(!is_shown("listener.name.a.ssl.keystore.password") && !is_shown("plugin.key"));
    }
}
