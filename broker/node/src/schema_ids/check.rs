//! The rule for the records of a topic with `confluent.key.schema.validation` or `confluent.value.schema.validation`.
//!
//! It finds the id where Confluent's deserializers do, and never looks at the data behind it.

use std::fmt;

use config::{SubjectStrategy, TopicConfig};
use engine::batch::{Headers, Inspector};
use registry::{Naming, SubjectGroup};
use schemas::frame::{self, SchemaKey};

use super::known::Known;

/// Bounds a response. A client drops the batch as a whole, so the first ones are enough.
const REFUSED_RECORDS_MAX: usize = 100;

/// The parts of a record that must name a known schema.
#[derive(Clone, Copy, Debug)]
pub struct Demand {
    key: bool,
    value: bool,
    /// The subjects to which the schema of a key and of a value must belong. `None`: any.
    subjects: [Option<(Naming, SubjectGroup)>; 2],
}

impl Demand {
    pub fn of(topic: &str, config: &TopicConfig) -> Demand {
        let subjects = |strategy: Option<SubjectStrategy>, by_topic| {
            let naming = match strategy? {
                SubjectStrategy::Topic => by_topic,
                SubjectStrategy::Record => Naming::Record,
                SubjectStrategy::TopicRecord => Naming::TopicRecord,
            };
            Some((naming, naming.group(topic)))
        };
        Demand {
            key: config.validates_key_schema,
            value: config.validates_value_schema,
            subjects: [
                subjects(config.key_subject_strategy, Naming::TopicKey),
                subjects(config.value_subject_strategy, Naming::TopicValue),
            ],
        }
    }
}

/// One pass over the records of a batch.
pub struct Check<'a> {
    /// `None` if the registry is off.
    known: Option<&'a Known>,
    demand: Demand,
    /// The last id of a key and of a value that was found. Most batches have only one of each.
    last_found: [Option<SchemaKey>; 2],
    refused: Vec<RefusedRecord>,
}

impl<'a> Check<'a> {
    pub fn new(demand: Demand, known: Option<&'a Known>) -> Check<'a> {
        Check {
            known,
            demand,
            last_found: [None; 2],
            refused: Vec::new(),
        }
    }

    pub fn finish(self) -> Result<(), Refused> {
        match self.refused.is_empty() {
            true => Ok(()),
            false => Err(Refused(self.refused.into())),
        }
    }

    /// Returns whether the part is accepted.
    #[inline(always)]
    fn accepts(&mut self, index: u32, part: Part, data: Option<&[u8]>, headers: &Headers<'_>) -> bool {
        let Some(data) = data else {
            return true;
        };
        let last_found = self.last_found[part as usize];
        let is_as_before =
            headers.is_empty() && frame::split(data).is_some_and(|(id, _)| Some(id) == last_found);
        is_as_before || self.looks_up(index, part, data, headers)
    }

    #[inline(never)]
    fn looks_up(&mut self, index: u32, part: Part, data: &[u8], headers: &Headers<'_>) -> bool {
        let named = headers
            .iter()
            .filter(|header| header.key == part.header().as_bytes());
        let header = named.last().and_then(|header| header.value);
        let last_found = &mut self.last_found[part as usize];
        let fault = match (self.known, frame::split(header.unwrap_or(data))) {
            (None, _) => Fault::RegistryOff,
            (Some(_), Some((id, _))) if Some(id) == *last_found => return true,
            (Some(known), Some((id, _))) if known.contains(id) => match self.demand.subjects[part as usize] {
                Some((naming, group)) if !known.is_in_group(group, id) => Fault::OtherSubject(id, naming),
                _ => {
                    *last_found = Some(id);
                    return true;
                }
            },
            (Some(_), Some((id, _))) => Fault::Unknown(id),
            (Some(_), None) if header.is_some() => Fault::InvalidHeader,
            (Some(_), None) => Fault::NoId,
        };
        if self.refused.len() < REFUSED_RECORDS_MAX {
            self.refused.push(RefusedRecord { index, part, fault });
        }
        false
    }
}

impl Inspector for Check<'_> {
    fn inspect(&mut self, index: u32, key: Option<&[u8]>, value: Option<&[u8]>, headers: &Headers<'_>) {
        // A response lists each record once.
        let is_key_accepted = !self.demand.key || self.accepts(index, Part::Key, key, headers);
        if is_key_accepted && self.demand.value {
            self.accepts(index, Part::Value, value, headers);
        }
    }
}

/// The first records of a batch that name no known schema. At least one.
#[derive(Debug)]
pub struct Refused(Box<[RefusedRecord]>);

impl Refused {
    pub fn records(&self) -> &[RefusedRecord] {
        &self.0
    }

    /// Whether a newer copy of the registry could change the list.
    pub fn has_unknown_id(&self) -> bool {
        self.0
            .iter()
            .any(|record| matches!(record.fault, Fault::Unknown(_) | Fault::OtherSubject(..)))
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("schema validation has rejected the batch")?;
        self.0
            .iter()
            .take(3)
            .try_for_each(|record| write!(f, "; {record}"))
    }
}

#[derive(Debug)]
pub struct RefusedRecord {
    /// Position in the batch, from 0.
    pub index: u32,
    part: Part,
    fault: Fault,
}

impl fmt::Display for RefusedRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (part, header) = (self.part.name(), self.part.header());
        write!(f, "record {}: ", self.index)?;
        match self.fault {
            Fault::NoId => write!(
                f,
                "the {part} has no schema id, neither as a prefix nor in the header {header}"
            ),
            Fault::InvalidHeader => write!(f, "the header {header} holds no schema id or guid"),
            Fault::Unknown(SchemaKey::Id(id)) => write!(f, "schema id {id} of the {part} is not registered"),
            Fault::Unknown(guid) => write!(f, "schema guid {guid} of the {part} is not registered"),
            Fault::OtherSubject(id, naming) => {
                let subject = match naming {
                    Naming::TopicKey => "this topic's subject TOPIC-key",
                    Naming::TopicValue => "this topic's subject TOPIC-value",
                    Naming::TopicRecord => "this topic's subject TOPIC-RECORD",
                    Naming::Record => "the name of its record",
                };
                write!(
                    f,
                    "schema {id} of the {part} is not registered under {subject}, as confluent.{part}.subject.name.strategy demands"
                )
            }
            Fault::RegistryOff => write!(
                f,
                "cannot check the {part}: this broker runs without ringlog.schema.registry=true"
            ),
        }?;
        write!(f, " (the topic has confluent.{part}.schema.validation=true)")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    NoId,
    InvalidHeader,
    Unknown(SchemaKey),
    /// The schema is known, but under no subject that the topic's strategy names.
    OtherSubject(SchemaKey, Naming),
    RegistryOff,
}

#[derive(Clone, Copy, Debug)]
enum Part {
    Key,
    Value,
}

impl Part {
    fn name(self) -> &'static str {
        match self {
            Part::Key => "key",
            Part::Value => "value",
        }
    }

    fn header(self) -> &'static str {
        match self {
            Part::Key => frame::KEY_HEADER,
            Part::Value => frame::VALUE_HEADER,
        }
    }
}
