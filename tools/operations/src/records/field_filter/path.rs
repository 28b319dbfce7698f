//! The path of a field in a record's value, key or headers. Conditions compare its values, and the console shows them as a column.

use std::cell::RefCell;

use engine::batch::Record;

use super::comparison::Word;
use crate::records::json_path::{Leaf, Step, any_leaf, fields, is_container};
use crate::schema::DecodedRecord;

#[derive(Debug, Clone)]
pub struct FieldPath {
    /// Never empty.
    path: Vec<Step>,
    /// The part of the record that the first step names, unless the value has a field of that name.
    part: Option<Part>,
}

#[derive(Debug, Clone)]
enum Part {
    Key,
    Value,
    /// A header, with its name, which may have dots.
    Header(String),
}

impl FieldPath {
    pub(super) fn new(path: Vec<Word>) -> FieldPath {
        let names = Vec::from_iter(path.iter().map(|word| word.text.as_str()));
        let part = match &names[..] {
            _ if path[0].is_quoted => None,
            ["key", ..] => Some(Part::Key),
            ["value", ..] => Some(Part::Value),
            ["header" | "headers", name @ ..] if !name.is_empty() => Some(Part::Header(name.join("."))),
            _ => None,
        };
        FieldPath {
            path: path.into_iter().map(|word| Step::new(word.text)).collect(),
            part,
        }
    }

    pub fn name(&self) -> String {
        Vec::from_iter(self.path.iter().map(|step| step.name.as_str())).join(".")
    }

    /// The first bytes of the values at the path, with commas between them. `None` if the record has none.
    pub fn values(&self, record: &Record<'_>, decoded: &DecodedRecord, bytes_max: usize) -> Option<Vec<u8>> {
        let joined = RefCell::new(None::<Vec<u8>>);
        self.any(record, decoded, &|leaf| {
            let bytes: &[u8] = match &leaf {
                Leaf::Missing => return false,
                Leaf::Null => b"null",
                Leaf::Text(text) => text,
                Leaf::Token(token) => token,
            };
            let mut joined = joined.borrow_mut();
            let comma: &[u8] = if joined.is_some() { b", " } else { b"" };
            let joined = joined.get_or_insert_default();
            let room = bytes_max - joined.len();
            joined.extend(comma.iter().chain(bytes).take(room));
            joined.len() == bytes_max
        });
        joined.into_inner()
    }

    /// Null and an empty array count as present.
    pub(in crate::records) fn is_in(&self, record: &Record<'_>, decoded: &DecodedRecord) -> bool {
        self.any(record, decoded, &|leaf| !matches!(leaf, Leaf::Missing)) == Some(true)
            || self.any(record, decoded, &|_| true) == Some(false)
    }

    /// Whether a value at the path passes the test. `None`: the path needs fields, and the bytes have none.
    pub(super) fn any(
        &self,
        record: &Record<'_>,
        decoded: &DecodedRecord,
        test: &dyn Fn(Leaf<'_>) -> bool,
    ) -> Option<bool> {
        let raw = |bytes: Option<&[u8]>| test(bytes.map_or(Leaf::Null, |bytes| Leaf::Text(bytes.into())));
        let within = |bytes: Option<&[u8]>, json: Option<&[u8]>, path: &[Step]| match json {
            Some(json) => Some(any_leaf(json, path, test)),
            None if path.is_empty() => Some(raw(bytes)),
            None => bytes
                .filter(|bytes| is_container(bytes))
                .map(|json| any_leaf(json, path, test)),
        };
        let [key, value] = decoded.texts();
        let is_field = || {
            let json = value.or(record.value).unwrap_or_default();
            fields(json, &self.path).next().is_some()
        };
        match self.part.as_ref().filter(|_| !is_field()) {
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
                    test(Leaf::Missing)
                })
            }
        }
    }
}
