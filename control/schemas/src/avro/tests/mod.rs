mod bad_input;
mod compatibility;
mod data;
mod text;

use crate::{Format, Referenced, Schema, SchemaError, Strictness};

/// The tests write JSON with single quotes.
fn json(text: &str) -> String {
    text.replace('\'', "\"")
}

fn parse(text: &str, references: &[&str], strictness: Strictness) -> Result<Schema, SchemaError> {
    let texts: Vec<String> = references.iter().map(|text| json(text)).collect();
    let references: Vec<_> = texts
        .iter()
        .map(|text| Referenced { name: "other", text })
        .collect();
    Schema::parse(Format::Avro, &json(text), &references, strictness)
}

fn schema(text: &str) -> Schema {
    parse(text, &[], Strictness::New).unwrap_or_else(|why| panic!("{text}: {why}"))
}

/// A record named `R`.
fn record(fields: &str) -> String {
    format!("{{'type':'record','name':'R','fields':[{fields}]}}")
}

/// `count` texts with commas between them.
fn joined(count: usize, text: impl Fn(usize) -> String) -> String {
    (0..count).map(text).collect::<Vec<_>>().join(",")
}

const LIST: &str = "{'type':'record','name':'List','fields':[{'name':'next','type':['null','List']}]}";
