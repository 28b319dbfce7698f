//! A record that was found, cut to what a page shows of it.

use client::TransactionOutcome;
use engine::batch::{Attributes, Batch, BatchProducer, Record};
use operations::records::Matcher;
use operations::schema::{Decoded, DecodedRecord};
use serde_json::{Value, json};
use types::{LeaderEpoch, Offset};

use super::query::Query;

/// The values of all rows of a list together. With its markup, JSON takes ten times as much.
const LIST_BYTES: usize = 200 << 10;
/// The records of one answer in JSON together.
const JSON_BYTES: usize = 4 << 20;
/// Bytes before and after the searched text in a row's line.
const CONTEXT_BYTES: (usize, usize) = (48, 200);
/// More than a column shows.
const CELL_BYTES: usize = 240;
/// The reason why a record cannot be decoded may quote its schema.
const REASON_CHARACTERS_MAX: usize = 300;

pub struct Row {
    pub partition: i32,
    pub offset: i64,
    pub timestamp_ms: i64,
    pub key: Option<Excerpt>,
    pub value: Option<Excerpt>,
    /// The first of `header_count`.
    pub headers: Vec<(Excerpt, Option<Excerpt>)>,
    pub header_count: usize,
    /// Total size of key, value and headers.
    pub size_bytes: usize,
    /// The values of the query's columns. `None`: the record lacks the field.
    pub cells: Vec<Option<Excerpt>>,
    pub hit: Option<Hit>,
    pub transaction_outcome: TransactionOutcome,
    pub batch: BatchFacts,
    /// Null unless JSON was asked for.
    pub json: Value,
}

/// The first bytes of a key, a value or a header.
pub struct Excerpt {
    pub bytes: Vec<u8>,
    pub size_bytes: usize,
    /// `None`: the bytes name no schema, or the registry is off.
    pub by_schema: Option<Box<BySchema>>,
}

pub struct BySchema {
    /// The id or the guid.
    pub id: String,
    /// The first bytes of the JSON, or the reason why there is none.
    pub json: Result<Excerpt, String>,
}

/// The searched text in a value, with its surroundings.
pub struct Hit {
    pub is_at_start: bool,
    pub before: String,
    pub text: String,
    pub after: String,
}

pub struct BatchFacts {
    pub base_offset: Offset,
    pub record_count: i32,
    pub size_bytes: usize,
    pub attributes: Attributes,
    pub leader_epoch: LeaderEpoch,
    pub producer: Option<BatchProducer>,
}

/// How much of each record is kept.
#[derive(Debug, Clone, Copy)]
pub struct Detail {
    value_bytes: usize,
    headers: usize,
    /// `None`: no JSON is made.
    json_bytes: Option<usize>,
}

impl Detail {
    pub fn of_list(count: usize, wants_json: bool) -> Detail {
        Detail {
            value_bytes: (LIST_BYTES / count).clamp(512, 4096),
            headers: 12,
            json_bytes: wants_json.then_some(JSON_BYTES / count),
        }
    }

    pub fn of_one(wants_json: bool) -> Detail {
        Detail {
            value_bytes: 128 << 10,
            headers: 200,
            json_bytes: wants_json.then_some(JSON_BYTES),
        }
    }
}

/// A batch with the partition that it is from.
#[derive(Clone, Copy)]
pub struct Origin<'a> {
    pub topic: &'a str,
    pub partition: i32,
    pub batch: Batch<'a>,
    pub transaction_outcome: TransactionOutcome,
}

impl Row {
    pub fn is_decoded(&self) -> bool {
        self.key
            .iter()
            .chain(&self.value)
            .any(|part| part.decoded().is_some())
    }

    pub fn new(
        origin: Origin<'_>,
        record: &Record<'_>,
        decoded: &DecodedRecord,
        query: &Query,
        detail: Detail,
    ) -> Row {
        let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
        let of_headers = record
            .headers
            .iter()
            .map(|header| header.key.len() + length(header.value));
        let size_bytes = length(record.key) + length(record.value) + of_headers.sum::<usize>();
        let of_header = |bytes: &[u8]| Excerpt::of(bytes, (detail.value_bytes / 16).min(1024));
        let headers = record.headers.iter().take(detail.headers);
        // An empty header takes no bytes in the record, and some in JSON.
        let weight = size_bytes + 24 * record.headers.len();
        // One more byte tells the excerpt that it is cut.
        let cells = query
            .columns
            .iter()
            .map(|path| path.values(record, decoded, CELL_BYTES + 1));
        Row {
            partition: origin.partition,
            offset: record.offset.0,
            timestamp_ms: record.timestamp.0,
            key: record
                .key
                .map(|key| Excerpt::with_schema(key, decoded.key.as_ref(), detail.value_bytes / 4)),
            value: record
                .value
                .map(|value| Excerpt::with_schema(value, decoded.value.as_ref(), detail.value_bytes)),
            headers: headers
                .map(|header| (of_header(header.key), header.value.map(of_header)))
                .collect(),
            header_count: record.headers.len(),
            size_bytes,
            hit: decoded.texts()[1]
                .or(record.value)
                .and_then(|value| Hit::find(value, &query.matcher)),
            cells: cells.map(|cell| Some(Excerpt::of(&cell?, CELL_BYTES))).collect(),
            transaction_outcome: origin.transaction_outcome,
            batch: BatchFacts {
                base_offset: origin.batch.base_offset(),
                record_count: origin.batch.record_count(),
                size_bytes: origin.batch.size_bytes(),
                attributes: origin.batch.attributes(),
                leader_epoch: origin.batch.leader_epoch(),
                producer: origin.batch.producer(),
            },
            json: match detail.json_bytes {
                None => Value::Null,
                Some(bytes_max) if weight <= bytes_max => {
                    let line: String = operations::records::json_line(
                        origin.topic,
                        origin.partition,
                        origin.transaction_outcome,
                        record,
                    )
                    .collect();
                    serde_json::from_str(&line).unwrap_or_default()
                }
                // Without `value`, `produce --json` rejects this object: it cannot pass for the record.
                Some(_) => json!({
                    "topic": origin.topic,
                    "partition": origin.partition,
                    "offset": record.offset.0,
                    "timestamp": record.timestamp.0,
                    "omitted_bytes": size_bytes,
                }),
            },
        }
    }
}

impl Excerpt {
    pub fn of(bytes: &[u8], bytes_max: usize) -> Excerpt {
        Excerpt {
            bytes: bytes[..bytes.len().min(bytes_max)].to_vec(),
            size_bytes: bytes.len(),
            by_schema: None,
        }
    }

    fn with_schema(bytes: &[u8], decoded: Option<&Decoded>, bytes_max: usize) -> Excerpt {
        let by_schema = decoded.map(|decoded| BySchema {
            id: decoded.schema.to_string(),
            json: match &decoded.json {
                Ok(json) => Ok(Excerpt::of(json.as_bytes(), bytes_max)),
                Err(why) => Err(why.chars().take(REASON_CHARACTERS_MAX).collect()),
            },
        });
        Excerpt {
            by_schema: by_schema.map(Box::new),
            ..Excerpt::of(bytes, bytes_max)
        }
    }

    /// The JSON that the schema has made of the bytes.
    pub fn decoded(&self) -> Option<&Excerpt> {
        self.by_schema.as_ref()?.json.as_ref().ok()
    }

    /// With its schema in a header, a message of defaults has no bytes, and still has content.
    pub fn has_content(&self) -> bool {
        self.size_bytes > 0 || self.decoded().is_some()
    }

    pub fn is_cut(&self) -> bool {
        self.bytes.len() < self.size_bytes
    }
}

impl Hit {
    fn find(value: &[u8], matcher: &Matcher) -> Option<Hit> {
        let found = matcher.find_text(value)?;
        let start = found.start.saturating_sub(CONTEXT_BYTES.0);
        let text_end = found.end.min(found.start + CONTEXT_BYTES.1);
        let end = value.len().min(text_end + CONTEXT_BYTES.1);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Some(Hit {
            is_at_start: start == 0,
            before: text(&value[start..found.start]),
            text: text(&value[found.start..text_end]),
            after: text(&value[text_end..end]),
        })
    }
}
