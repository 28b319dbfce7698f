//! Converts keys and values to JSON, by the schemas that they name.

use std::borrow::Cow;
use std::cell::Cell;

use client::{AskError, Cluster, FetchedBatch, Reader, TransactionOutcome};
use engine::batch::Record;
use schemas::frame::{self, Frame, SchemaKey};

use super::catalog::{Catalog, Name, guarded};
use super::registry::Registry;
use crate::choice;

/// Records whose schemas are loaded between two fetches. Larger: a batch with many schemas is fetched less often. Smaller: its
/// first record appears sooner.
const LOADS_MAX: usize = 64;

choice! { pub enum Parts { All = "all", Key = "key", Value = "value" } }

choice! { #[derive(PartialOrd, Ord)] pub enum Side { Key = "key", Value = "value" } }

impl Side {
    pub fn of<'a>(self, record: &Record<'a>) -> Option<&'a [u8]> {
        [record.key, record.value][self as usize]
    }
}

type Visitor<'a> = dyn FnMut(&FetchedBatch<'_>, TransactionOutcome, &Record<'_>, &DecodedRecord) -> bool + 'a;

pub struct Decoder {
    parts: Parts,
    catalog: Catalog,
    /// The last fetch has stopped at a record whose schemas were not loaded.
    has_stopped: Cell<bool>,
}

/// A key or value that names a schema.
#[derive(Debug, Clone)]
pub struct Decoded {
    pub schema: SchemaKey,
    /// Compact JSON, or the reason why there is none.
    pub json: Result<String, String>,
}

/// `None`: the part is null, names no schema, or was not to be decoded.
#[derive(Debug, Default)]
pub struct DecodedRecord {
    pub key: Option<Decoded>,
    pub value: Option<Decoded>,
}

impl DecodedRecord {
    /// The JSON of the key and of the value.
    pub fn texts(&self) -> [Option<&[u8]>; 2] {
        [&self.key, &self.value].map(|part| Some(part.as_ref()?.json.as_ref().ok()?.as_bytes()))
    }
}

impl Decoder {
    pub fn new(parts: Parts) -> Decoder {
        Decoder {
            parts,
            catalog: Catalog::default(),
            has_stopped: Cell::new(false),
        }
    }

    /// Looks ids up in this context of the registry, whatever subjects the topic has. Its name may have the dot, or the colons too.
    pub fn in_context(self, name: Option<&str>) -> Decoder {
        let name = name.map(|name| name.trim_matches(':').trim_start_matches('.'));
        Decoder {
            catalog: Catalog::of_context(name.map(|name| format!(":.{name}:"))),
            ..self
        }
    }

    /// The schema and the payload of the key, and those of the value.
    fn frames<'a>(&self, topic: &'a str, record: &Record<'a>) -> [Option<(Name<'a>, Cow<'a, [u8]>)>; 2] {
        let key = record.key.filter(|_| self.parts != Parts::Value);
        let value = record.value.filter(|_| self.parts != Parts::Key);
        [
            (Side::Key, key, frame::KEY_HEADER),
            (Side::Value, value, frame::VALUE_HEADER),
        ]
        .map(|(side, data, name)| {
            let header = record
                .headers
                .iter()
                .filter(|header| header.key == name.as_bytes())
                .last();
            let Frame { schema: key, payload } = frame::read(data?, header.and_then(|header| header.value))?;
            // Ids begin at 1. A small number of eight bytes, which is a common key, would pass for id 0.
            (!matches!(key, SchemaKey::Id(..=0))).then_some((Name { topic, side, key }, payload))
        })
    }

    fn keys(&self, topic: &str, record: &Record<'_>) -> Vec<(Side, SchemaKey)> {
        let frames = self.frames(topic, record).into_iter().flatten();
        frames.map(|(name, _)| (name.side, name.key)).collect()
    }

    /// Whether [`Decoder::decode`] needs no [`Decoder::load`] for this record.
    pub fn is_ready(&self, topic: &str, record: &Record<'_>) -> bool {
        let mut frames = self.frames(topic, record).into_iter().flatten();
        frames.all(|(name, _)| self.catalog.get(name).is_some())
    }

    /// Whether the key or the value names a schema that is loaded.
    pub fn knows_schema_of(&self, topic: &str, record: &Record<'_>) -> bool {
        let mut frames = self.frames(topic, record).into_iter().flatten();
        frames.any(|(name, _)| matches!(self.catalog.get(name), Some(Ok(_))))
    }

    pub async fn load(&self, cluster: &Cluster, topic: &str, record: &Record<'_>) {
        self.catalog
            .load(Registry(cluster), topic, &self.keys(topic, record))
            .await;
    }

    /// Schemas that could not be loaded lately.
    pub fn failure_count(&self) -> usize {
        self.catalog.failure_count()
    }

    pub fn forget_old_failures(&self) {
        self.catalog.forget_old_failures();
    }

    pub fn decode(&self, topic: &str, record: &Record<'_>) -> DecodedRecord {
        let [key, value] = self.frames(topic, record).map(|frame| {
            let (name, payload) = frame?;
            let loaded = self
                .catalog
                .get(name)
                .unwrap_or_else(|| Err("it was not looked up".to_owned()));
            let json = loaded.and_then(|loaded| guarded(|| loaded.decode(&payload)));
            Some(Decoded {
                schema: name.key,
                json,
            })
        });
        let key = key.filter(|key| !self.is_plain_key(topic, record, key));
        DecodedRecord { key, value }
    }

    /// A long from 2^24 on begins like a schema id, and so does one binary UUID in 256. A key of such a length has a schema only if
    /// that schema is in use for keys, and decodes it.
    fn is_plain_key(&self, topic: &str, record: &Record<'_>, key: &Decoded) -> bool {
        let is_ambiguous = matches!(record.key.map(<[u8]>::len), Some(8 | 16))
            && !record
                .headers
                .iter()
                .any(|header| header.key == frame::KEY_HEADER.as_bytes());
        let name = Name {
            topic,
            side: Side::Key,
            key: key.schema,
        };
        let is_unfit = || key.json.is_err() && matches!(self.catalog.get(name), Some(Ok(_)));
        is_ambiguous && (!self.catalog.may_be_of_keys(name) || is_unfit())
    }

    /// Encodes `json` as the new key or value of a record, with the same schema and the same message of
    /// Protobuf. The new bytes carry the schema id or guid in the same way as the record. An error message
    /// has no subject: the caller puts "the key" or "the value" before it.
    pub fn encode_like(
        &self,
        topic: &str,
        record: &Record<'_>,
        side: Side,
        json: &str,
    ) -> Result<Vec<u8>, String> {
        let frame = self.frames(topic, record)[side as usize].take();
        let ((name, old), data) = frame.zip(side.of(record)).ok_or("names no schema")?;
        let id = name.key;
        let schema = self
            .catalog
            .get(name)
            .unwrap_or_else(|| Err("it was not looked up".to_owned()));
        let schema = schema.map_err(|why| format!("cannot be encoded by schema {id}: {why}"))?;
        let new = guarded(|| schema.encode(json, schema.message_name(&old).as_deref()));
        let new = new.map_err(|why| format!("does not fit schema {id}: {why}"))?;
        match data.len().checked_sub(old.len()) {
            Some(id_bytes) => Ok([&data[..id_bytes], &new].concat()),
            // A header has the id, and the path to the message with it.
            None => match new.strip_prefix(&old[..old.len() - data.len()]) {
                Some(rest) => Ok(rest.to_vec()),
                None => Err("has an unusual path to its message in a header".to_owned()),
            },
        }
    }

    /// Fetches once, and shows records until `visit` returns false.
    ///
    /// A partition stops before a record with a new schema. The schema is loaded, and the next call fetches that record again. So
    /// no record waits in memory, and the reader's positions never pass a record that was not shown.
    pub(crate) async fn read(
        &self,
        cluster: &Cluster,
        reader: &mut Reader,
        visit: &mut Visitor<'_>,
    ) -> Result<(), AskError> {
        // Not after a stop: with a slow registry, a failure could expire before its record is shown.
        if !self.has_stopped.get() {
            self.forget_old_failures();
        }
        let mut wanted: Vec<(String, Vec<(Side, SchemaKey)>)> = Vec::new();
        let read = reader.read_with_outcomes(cluster, |batch, outcome| {
            let mut stop = None;
            let end = batch.for_each_record(|record| {
                if self.is_ready(batch.topic, record) {
                    return stop.is_some()
                        || visit(batch, outcome, record, &self.decode(batch.topic, record));
                }
                stop.get_or_insert(record.offset.0);
                let keys = (batch.topic.to_owned(), self.keys(batch.topic, record));
                if wanted.len() < LOADS_MAX && !wanted.contains(&keys) {
                    wanted.push(keys);
                }
                wanted.len() < LOADS_MAX
            })?;
            Ok(stop.unwrap_or(end))
        });
        read.await?;
        self.has_stopped.set(!wanted.is_empty());
        for (at, (topic, keys)) in wanted.iter().enumerate() {
            // Later records must not displace the schemas of the first one.
            if at > 0 && self.catalog.is_full() {
                break;
            }
            self.catalog.load(Registry(cluster), topic, keys).await;
        }
        Ok(())
    }
}
