mod bad_input;
mod parsing;
mod patterns;
mod records;
mod verdicts;

use super::JsonSchema;
use crate::{Policy, Referenced, Strictness};

/// The tests write `'` for `"`, and `@4`, `@2019` or `@2020` for the member `$schema`.
fn json(short: &str) -> String {
    short
        .replace("@4", "'$schema':'http://json-schema.org/draft-04/schema#'")
        .replace(
            "@2019",
            "'$schema':'https://json-schema.org/draft/2019-09/schema'",
        )
        .replace(
            "@2020",
            "'$schema':'https://json-schema.org/draft/2020-12/schema'",
        )
        .replace('\'', "\"")
}

fn parse_with(text: &str, references: &[(&str, &str)], strictness: Strictness) -> Result<JsonSchema, String> {
    let texts: Vec<_> = references
        .iter()
        .map(|(name, text)| (*name, json(text)))
        .collect();
    let references: Vec<_> = texts
        .iter()
        .map(|(name, text)| Referenced { name, text })
        .collect();
    JsonSchema::parse(&json(text), &references, strictness).map_err(|error| error.0)
}

fn schema(text: &str) -> JsonSchema {
    parse_with(text, &[], Strictness::New).unwrap_or_else(|error| panic!("{error}: {text:.300}"))
}

fn refusal(text: &str) -> String {
    parse_with(text, &[], Strictness::New)
        .err()
        .unwrap_or_else(|| panic!("accepted: {text:.300}"))
}

fn reasons(reader: &JsonSchema, writer: &JsonSchema) -> Vec<String> {
    reader
        .reads(writer, Policy::Strict)
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn encode(schema: &JsonSchema, record: &str) -> Result<String, String> {
    schema
        .encode(&json(record))
        .map(|bytes| String::from_utf8(bytes).unwrap())
        .map_err(|error| error.0)
}

/// The rows of a table, split at " | ".
fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = table
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split(" | ").map(str::trim).collect())
}
