//! A text that differs from Confluent's stops producers after a takeover of `_schemas`, or after a return to that registry.
//!
//! `recorded.jsonl` has a schema on each line: `text`, and perhaps `references`. `stored` and `normalized` are the texts that
//! Confluent's kafka-protobuf-provider 8.3.1 has printed. `former` and `former_normalized` are those of ringlog 0.3.0, if it
//! accepted the schema.

use super::try_parse;
use crate::value::Value;
use crate::{Schema, Strictness};

struct Case(Value);

impl Case {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).and_then(Value::as_str)
    }

    #[track_caller]
    fn parse(&self, text: &str, strictness: Strictness) -> Schema {
        let references = self.0.get("references").and_then(Value::as_object);
        let references: Vec<_> = (references.into_iter().flat_map(|object| object.iter()))
            .map(|(name, text)| (name, text.as_str().unwrap()))
            .collect();
        try_parse(text, &references, strictness).unwrap_or_else(|error| panic!("{error}\n{text}"))
    }

    fn request(&self) -> Schema {
        self.parse(self.get("text").unwrap(), Strictness::New)
    }
}

fn cases() -> impl Iterator<Item = Case> {
    include_str!("recorded.jsonl")
        .lines()
        .map(|line| Case(Value::parse(line).unwrap()))
}

#[test]
fn texts_are_those_of_confluent() {
    for case in cases() {
        let schema = case.request();
        assert_eq!(schema.stored_text(), case.get("stored").unwrap());
        assert_eq!(schema.normalized_text(), case.get("normalized").unwrap());
    }
}

#[test]
fn what_confluent_has_stored_prints_alike_and_has_a_descriptor() {
    for case in cases() {
        let [stored, normalized] = ["stored", "normalized"].map(|key| case.get(key).unwrap());
        let inherited = case.parse(stored, Strictness::Stored);
        assert_eq!(inherited.stored_text(), stored);
        assert_eq!(inherited.normalized_text(), normalized);
        assert_eq!(
            case.parse(normalized, Strictness::Stored).normalized_text(),
            normalized
        );
        case.parse(&inherited.serialized().unwrap(), Strictness::New);
    }
}

#[test]
fn a_request_finds_what_the_former_release_has_stored() {
    for case in cases() {
        let (Some(stored), Some(normalized)) = (case.get("former"), case.get("former_normalized")) else {
            continue;
        };
        let schema = case.request();
        let former = schema.former_text().unwrap_or_else(|| schema.stored_text());
        assert_eq!(former, case.parse(stored, Strictness::Stored).stored_text());
        assert_eq!(
            case.parse(&former, Strictness::Stored).normalized_text(),
            case.parse(normalized, Strictness::Stored).normalized_text()
        );
    }
}
