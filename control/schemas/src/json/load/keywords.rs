//! Reads one keyword. A value of the wrong kind is a fault of the schema, and counts as absent.

use std::collections::BTreeSet;

use super::loader::{Loader, Source};
use crate::json::graph::{Additional, Counts, NodeId};
use crate::json::pattern;
use crate::value::{Decimal, Value};

impl<'a> Source<'a> {
    pub fn get(self, keyword: &str) -> Option<&'a Value> {
        self.value.get(keyword).filter(|_| self.draft.knows(keyword))
    }
}

impl<'a> Loader<'a> {
    pub fn text(&mut self, source: Source<'a>, keyword: &str) -> Option<&'a str> {
        let value = source.get(keyword)?;
        self.expect(value, value.as_str(), "a string")
    }

    pub fn flag(&mut self, source: Source<'a>, keyword: &str) -> bool {
        source
            .get(keyword)
            .and_then(|value| self.expect(value, value.as_bool(), "a boolean"))
            == Some(true)
    }

    pub fn number(&mut self, source: Source<'a>, keyword: &str) -> Option<Decimal> {
        let value = source.get(keyword)?;
        Some(self.expect(value, value.as_number(), "a number")?.to_decimal())
    }

    pub fn counts(&mut self, source: Source<'a>, min: &str, max: &str) -> Counts {
        let [min, max] = [min, max].map(|keyword| {
            let value = source.get(keyword)?;
            let whole = value.as_number().filter(|number| number.to_decimal().is_whole());
            // The cast saturates. Confluent accepts negative counts, so they are no fault.
            Some(self.expect(value, whole, "an integer")?.as_f64() as u64)
        });
        Counts { min, max }
    }

    pub fn list(&mut self, source: Source<'a>, keyword: &str) -> Option<&'a [Value]> {
        let value = source.get(keyword)?;
        self.expect(value, value.as_array(), "an array")
    }

    pub fn members(&mut self, source: Source<'a>, keyword: &str) -> Vec<(&'a str, &'a Value)> {
        let object = source
            .get(keyword)
            .and_then(|value| self.expect(value, value.as_object(), "an object"));
        object.map(|object| object.iter().collect()).unwrap_or_default()
    }

    pub fn names(&mut self, list: &'a Value) -> BTreeSet<String> {
        let items = self
            .expect(list, list.as_array(), "an array of names")
            .unwrap_or_default();
        items
            .iter()
            .filter_map(|item| self.expect(item, item.as_str(), "a string"))
            .map(str::to_owned)
            .collect()
    }

    pub fn subschema(&mut self, source: Source<'a>, keyword: &str) -> Option<NodeId> {
        Some(self.schema(source.get(keyword)?, source.draft))
    }

    pub fn subschemas(&mut self, source: Source<'a>, keyword: &str) -> Vec<NodeId> {
        let items = self.list(source, keyword).unwrap_or_default();
        items.iter().map(|item| self.schema(item, source.draft)).collect()
    }

    pub fn named_subschemas(&mut self, source: Source<'a>, keyword: &str) -> Vec<(String, NodeId)> {
        let members = self.members(source, keyword).into_iter();
        members
            .map(|(name, value)| (name.to_owned(), self.schema(value, source.draft)))
            .collect()
    }

    pub fn additional(&mut self, source: Source<'a>, keyword: &str) -> Additional {
        match source.get(keyword) {
            None => Additional::Absent,
            Some(Value::Bool(true)) => Additional::Allowed,
            Some(Value::Bool(false)) => Additional::Forbidden,
            Some(value) => Additional::Schema(self.schema(value, source.draft)),
        }
    }

    pub fn check_pattern(&mut self, place: &Value, pattern: &str) {
        if let Some(fault) = pattern::fault(pattern) {
            self.reject(place, format_args!("invalid regular expression: {fault}"));
        }
    }

    pub fn expect<T>(&mut self, value: &Value, found: Option<T>, wanted: &str) -> Option<T> {
        if found.is_none() {
            self.reject(value, format_args!("expected {wanted}, found {}", value.kind()));
        }
        found
    }
}
