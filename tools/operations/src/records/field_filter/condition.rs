//! One condition of a filter: it finds the values that its path names in a record, and compares them.

use engine::batch::Record;

use super::comparison::{Comparison, Word};
use crate::records::json_path::{Leaf, Step, any_leaf, is_container};
use crate::schema::DecodedRecord;

#[derive(Debug, Clone)]
pub struct Condition {
    /// Never empty.
    path: Vec<Step>,
    /// The part of the record that the first step names, unless the value has a field of that name.
    part: Option<Part>,
    comparison: Comparison,
    sense: Sense,
}

#[derive(Debug, Clone)]
enum Part {
    Key,
    Value,
    /// With its name, which may have dots.
    Header(String),
}

/// How many of the values at the path must pass the comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sense {
    Any,
    None,
}

impl Condition {
    pub fn new(path: Vec<Word>, comparison: Comparison, sense: Sense) -> Condition {
        let names = Vec::from_iter(path.iter().map(|word| word.text.as_str()));
        let part = match &names[..] {
            _ if path[0].is_quoted => None,
            ["key", ..] => Some(Part::Key),
            ["value", ..] => Some(Part::Value),
            ["header" | "headers", name @ ..] if !name.is_empty() => Some(Part::Header(name.join("."))),
            _ => None,
        };
        Condition {
            path: path.into_iter().map(|word| Step::new(word.text)).collect(),
            part,
            comparison,
            sense,
        }
    }

    pub fn holds_for(&self, record: &Record<'_>, decoded: &DecodedRecord) -> bool {
        let test = |leaf: Leaf<'_>| self.comparison.holds_for(leaf);
        let raw = |bytes: Option<&[u8]>| test(bytes.map_or(Leaf::Null, |bytes| Leaf::Text(bytes.into())));
        // `None`: the path needs fields, and the bytes have none. Such a record meets no condition, and no negated one.
        let within = |bytes: Option<&[u8]>, json: Option<&[u8]>, path: &[Step]| match json {
            Some(json) => Some(any_leaf(json, path, &test)),
            None if path.is_empty() => Some(raw(bytes)),
            None => bytes
                .filter(|bytes| is_container(bytes))
                .map(|json| any_leaf(json, path, &test)),
        };
        let [key, value] = decoded.texts();
        let is_field = || {
            let json = value.or(record.value).unwrap_or_default();
            self.path[0].fields_of(json).next().is_some()
        };
        let has_passed = match self.part.as_ref().filter(|_| !is_field()) {
            None => within(record.value, value, &self.path),
            Some(Part::Key) => within(record.key, key, &self.path[1..]),
            Some(Part::Value) => within(record.value, value, &self.path[1..]),
            Some(Part::Header(name)) => {
                let headers = record.headers.iter();
                let mut named = headers
                    .filter(|header| header.key.eq_ignore_ascii_case(name.as_bytes()))
                    .peekable();
                Some(if named.peek().is_some() {
                    named.any(|header| raw(header.value))
                } else {
                    raw(None)
                })
            }
        };
        has_passed == Some(self.sense == Sense::Any)
    }

    /// False if no record among these bytes can meet the condition without a schema.
    pub fn may_hold_in(&self, records: &[u8]) -> bool {
        self.sense == Sense::None || self.comparison.may_hold_in(records)
    }
}
