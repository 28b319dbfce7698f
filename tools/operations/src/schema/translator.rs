//! Translates the schema ids in records from the registry of one cluster to that of another.
//!
//! Each registry counts its own ids, so the same id names another schema there. Binary data can look like an id, and must stay as it
//! is. So an id counts only if the source's registry knows it, and if a header or the topic's own subject vouches for it, or the data
//! decodes by its schema.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, FetchedBatch};
use engine::batch::{BatchBuilder, Record, RecordHeader};
use futures_util::{StreamExt, stream};
use schemas::Schema;
use schemas::frame::{self, SchemaKey};

use super::catalog::{self, guarded};
use super::entry::{Deleted, Version, items, number, split_context, text};
use super::export::{Exporter, Place};
use super::registry::{Registry, escaped};
use crate::Error;

/// A guess: more than the versions in one topic. Beyond it, schemas are looked up again.
const SCHEMAS_MAX: usize = 1024;
/// Limits concurrent requests to the registry. One random key in 128 seems to begin with a schema id or guid, and needs a lookup.
const LOOKUPS_AT_ONCE_MAX: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Key,
    Value,
}

/// A schema as the keys or the values of the topic name it.
type Name = (Part, SchemaKey);

pub struct Translator<'a> {
    from: Registry<'a>,
    exporter: Exporter<'a>,
    /// The names of the two topics.
    source: &'a str,
    destination: &'a str,
    /// `None`: the source's registry has no such schema.
    known: BTreeMap<Name, Option<Found>>,
    translations: BTreeSet<Translation>,
    warned: BTreeSet<String>,
    warnings: Vec<String>,
}

/// A schema of the copied records, with its ids in both registries.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Translation {
    /// In the destination's registry.
    pub subject: String,
    pub source_id: i32,
    pub id: i32,
}

struct Found {
    id: i32,
    place: Place,
    /// The schema's subject in the destination's registry.
    subject: String,
    evidence: Evidence,
    /// A key of eight bytes has not decoded. Such keys are then numbers, also those that decode by chance.
    has_numbers: bool,
    /// `None` until a record needs the schema in the destination.
    translated: Option<SchemaKey>,
}

/// The reason to believe that the first bytes of a key or value are an id.
enum Evidence {
    OwnSubject,
    /// Each record must decode by this schema.
    Decoding(Box<Schema>),
    None,
}

/// The place in a record that names a schema.
struct Mention<'a> {
    name: Name,
    /// The position among the record's headers. `None`: the name precedes the data.
    header: Option<usize>,
    rest: &'a [u8],
}

impl<'a> Translator<'a> {
    pub fn new(from: &'a Cluster, source: &'a str, to: &'a Cluster, destination: &'a str) -> Translator<'a> {
        Translator {
            from: Registry(from),
            exporter: Exporter::new(Registry(from), Registry(to)),
            source,
            destination,
            known: BTreeMap::new(),
            translations: BTreeSet::new(),
            warned: BTreeSet::new(),
            warnings: Vec::new(),
        }
    }

    /// Whether a record looks like one of a serializer, for those who cannot ask its registry.
    pub fn may_name_schema(record: &Record<'_>) -> bool {
        // Registries count from 1 or from 100,001. Few random bytes give so small a number.
        mentions(record)
            .any(|found| found.header.is_some() || matches!(found.name.1, SchemaKey::Id(..0x10_0000)))
    }

    /// Call this between fetches. The registry may have got the ids that it lacked.
    pub fn forget_unknown(&mut self) {
        self.known.retain(|_, found| found.is_some());
        if self.known.len() > SCHEMAS_MAX {
            self.known.clear();
        }
    }

    /// Registers the schemas of a batch in the destination. Returns whether [`Translator::append`] will change a record.
    pub async fn prepare(&mut self, batch: &FetchedBatch<'_>) -> Result<bool, Error> {
        loop {
            let (mut unknown, mut missing, mut doubted) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
            let mut numbers = BTreeSet::<Name>::new();
            let mut changes = false;
            let walked = batch.for_each_record(|record| {
                for mention in mentions(record) {
                    match self.known.get(&mention.name) {
                        None => _ = unknown.insert(mention.name),
                        Some(None) => {}
                        Some(Some(found)) if found.translated == Some(mention.name.1) => {}
                        Some(Some(found)) if !found.is_meant_by(&mention) => {
                            doubted.insert(mention.name);
                            if mention.may_be_number() && !found.has_numbers {
                                numbers.insert(mention.name);
                            }
                        }
                        Some(Some(found)) if found.translated.is_none() => _ = missing.insert(mention.name),
                        Some(Some(_)) => changes = true,
                    }
                }
                true
            });
            walked.map_err(|source| AskError::Records {
                what: format!("{}-{}", batch.topic, batch.partition),
                source,
            })?;
            for (part, key) in doubted {
                self.warn(format!(
                    "some {}s begin like schema id {key}, but do not seem to have that schema; they are copied as they are",
                    part.word()
                ));
            }
            for name in &numbers {
                if let Some(Some(found)) = self.known.get_mut(name) {
                    found.has_numbers = true;
                }
            }
            if !numbers.is_empty() {
                // Some of the keys that were believed in this round may be numbers.
                continue;
            }
            if unknown.is_empty() && missing.is_empty() {
                return Ok(changes);
            }
            self.look_up(unknown).await?;
            for name in missing {
                self.register(name).await?;
            }
        }
    }

    /// Appends a record of a prepared batch, with the destination's ids. Its size stays the same.
    pub fn append(&self, record: &Record<'_>, batch: &mut BatchBuilder) {
        let renamed = |mention: Mention<'_>| {
            let found = self.known.get(&mention.name)?.as_ref()?;
            let bytes = match found.translated.filter(|_| found.is_meant_by(&mention))? {
                SchemaKey::Id(id) => frame::write(id, mention.rest),
                SchemaKey::Guid(guid) => [&[1][..], &guid, mention.rest].concat(),
            };
            Some((mention.name.0, mention.header, bytes))
        };
        let changes: Vec<_> = mentions(record).filter_map(renamed).collect();
        let (mut key, mut value) = (record.key, record.value);
        let mut headers: Vec<RecordHeader<'_>> = record.headers.iter().collect();
        for (part, header, bytes) in &changes {
            let slot = match (header, part) {
                (Some(at), _) => &mut headers[*at].value,
                (None, Part::Key) => &mut key,
                (None, Part::Value) => &mut value,
            };
            *slot = Some(bytes);
        }
        batch.append_with_headers(record.timestamp, key, value, &headers);
    }

    pub fn translations(&self) -> impl Iterator<Item = &Translation> {
        self.translations.iter()
    }

    /// Each warning is returned once.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    fn warn(&mut self, text: String) {
        if self.warned.len() < SCHEMAS_MAX && self.warned.insert(text.clone()) {
            self.warnings.push(text);
        }
    }

    async fn look_up(&mut self, names: BTreeSet<Name>) -> Result<(), Error> {
        let lookups = stream::iter(&names).map(|name| self.find(*name));
        let answers: Vec<_> = lookups.buffered(LOOKUPS_AT_ONCE_MAX).collect().await;
        for (name, answer) in names.into_iter().zip(answers) {
            let found = match answer {
                Err(Error::Registry(error)) if error.status == 404 => None,
                Err(Error::Registry(error)) if error.status == 403 => {
                    self.warn(format!("records keep schema id {}, which may name another schema in the destination: {error}", name.1));
                    None
                }
                answer => answer?,
            };
            self.known.insert(name, found);
        }
        Ok(())
    }

    async fn find(&self, (part, key): Name) -> Result<Option<Found>, Error> {
        // Each context counts its own ids. The topic's subject selects the context, as it does for a deserializer.
        let own = format!("{}-{}", self.source, part.word());
        let (id, hint) = match key {
            SchemaKey::Id(id) => (id, own),
            SchemaKey::Guid(_) => {
                let ids = self.from.get(&format!("/schemas/guids/{key}/ids")).await?;
                (number(&ids[0]["id"]), format!(":{}:", text(&ids[0]["context"])))
            }
        };
        let target = format!(
            "/schemas/ids/{id}/versions?deleted=true&subject={}",
            escaped(&hint)
        );
        let uses = self.from.get(&target).await?;
        let ranked = items(&uses).iter().map(|found| {
            let place = Place {
                subject: text(&found["subject"]).to_owned(),
                version: number(&found["version"]),
            };
            let (kind, subject) = rename(&place.subject, part, self.source, self.destination);
            (kind, subject, place)
        });
        let Some((kind, subject, place)) = ranked.min() else {
            return Ok(None);
        };
        let evidence = match kind {
            SubjectKind::Topic => Evidence::OwnSubject,
            SubjectKind::TopicAndRecord if part == Part::Value => Evidence::OwnSubject,
            // Keys are often numbers of eight bytes, and three bytes decode by many schemas.
            SubjectKind::OtherPart if part == Part::Key => Evidence::None,
            _ => {
                let version = Version::Number(place.version);
                let entry = self
                    .from
                    .version(&place.subject, version, Deleted::Included)
                    .await?;
                match catalog::parse(self.from, &entry).await {
                    Ok((schema, _)) => Evidence::Decoding(Box::new(schema)),
                    Err(Error::Schema(_)) => Evidence::None,
                    Err(error) => return Err(error),
                }
            }
        };
        Ok(Some(Found {
            id,
            place,
            subject,
            evidence,
            has_numbers: false,
            translated: None,
        }))
    }

    async fn register(&mut self, name: Name) -> Result<(), Error> {
        let Some(Some(found)) = self.known.get_mut(&name) else {
            return Ok(());
        };
        let (kind, _) = rename(&found.place.subject, name.0, self.source, self.destination);
        if kind <= SubjectKind::Record {
            self.exporter
                .earlier_versions(&found.place, &found.subject)
                .await?;
        }
        let exported = self.exporter.version(&found.place, &found.subject).await?;
        let translated = match name.1 {
            SchemaKey::Id(_) => SchemaKey::Id(exported.id),
            SchemaKey::Guid(guid) => SchemaKey::Guid(exported.guid.unwrap_or(guid)),
        };
        found.translated = Some(translated);
        self.translations.insert(Translation {
            subject: found.subject.clone(),
            source_id: found.id,
            id: exported.id,
        });
        if name.0 == Part::Key && matches!(name.1, SchemaKey::Id(id) if id != exported.id) {
            let text = "keys get another schema id, and keep their partition: with several partitions, the destination's \
                        producers will put a key elsewhere than the copy";
            self.warn(text.to_owned());
        }
        Ok(())
    }
}

impl Found {
    fn is_meant_by(&self, mention: &Mention<'_>) -> bool {
        match &self.evidence {
            _ if mention.header.is_some() => true,
            Evidence::OwnSubject => true,
            Evidence::Decoding(_) if self.has_numbers && mention.may_be_number() => false,
            Evidence::Decoding(schema) => guarded(|| schema.decode(mention.rest)).is_ok(),
            Evidence::None => false,
        }
    }
}

impl Mention<'_> {
    /// Kafka's `LongSerializer` writes the numbers from 2^24 on like an id and three bytes.
    fn may_be_number(&self) -> bool {
        matches!(self.name, (Part::Key, SchemaKey::Id(_))) && self.rest.len() == 3
    }
}

impl Part {
    fn word(self) -> &'static str {
        match self {
            Part::Key => "key",
            Part::Value => "value",
        }
    }
}

/// As for deserializers, the last header of a part wins over the bytes before its data.
fn mentions<'a>(record: &Record<'a>) -> impl Iterator<Item = Mention<'a>> + use<'a> {
    let headers = record.headers;
    let parts = [
        (Part::Key, record.key, frame::KEY_HEADER),
        (Part::Value, record.value, frame::VALUE_HEADER),
    ];
    parts.into_iter().filter_map(move |(part, data, name)| {
        let named = headers
            .iter()
            .enumerate()
            .filter(|(_, header)| header.key == name.as_bytes());
        let header = named.last().and_then(|(at, header)| Some((at, header.value?)));
        let (key, rest) = frame::split(header.map_or(data?, |(_, bytes)| bytes))?;
        (!matches!(key, SchemaKey::Id(..=0))).then_some(Mention {
            name: (part, key),
            header: header.map(|(at, _)| at),
            rest,
        })
    })
}

/// The relation of a subject to the source topic, by Confluent's strategies for names. The closest comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SubjectKind {
    Topic,
    TopicAndRecord,
    Record,
    OtherTopic,
    /// A subject of values for a key, or the reverse.
    OtherPart,
}

/// The subject in which the destination's serializers look for the schema. The subjects of other topics get no versions.
fn rename(subject: &str, part: Part, source: &str, destination: &str) -> (SubjectKind, String) {
    let (context, name) = split_context(subject);
    let (kind, last) = match name.rsplit_once('-') {
        Some((topic, last)) if last == part.word() && topic == source => (SubjectKind::Topic, last),
        Some((_, last)) if last == part.word() => (SubjectKind::OtherTopic, last),
        Some((_, "key" | "value")) => (SubjectKind::OtherPart, part.word()),
        Some((topic, record)) if topic == source => (SubjectKind::TopicAndRecord, record),
        _ => return (SubjectKind::Record, subject.to_owned()),
    };
    (kind, format!("{context}{destination}-{last}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a copy adds versions to the subject of another topic, whose producers then fail.
    #[test]
    fn subjects_follow_the_name_of_the_topic() {
        for (subject, kind, renamed) in [
            ("a-b-value", SubjectKind::Topic, "c-value"),
            (":.eu:a-b-value", SubjectKind::Topic, ":.eu:c-value"),
            ("a-b-shop.Order", SubjectKind::TopicAndRecord, "c-shop.Order"),
            ("shop.Order", SubjectKind::Record, "shop.Order"),
            ("a-b-old-value", SubjectKind::OtherTopic, "c-value"),
            ("a-b-key", SubjectKind::OtherPart, "c-value"),
        ] {
            assert_eq!(
                rename(subject, Part::Value, "a-b", "c"),
                (kind, renamed.to_owned())
            );
        }
    }
}
