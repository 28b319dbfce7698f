mod bad_input;
mod pairs;
mod recorded;
mod records;
mod texts;

use super::wire::Raw;
use crate::{Format, Referenced, Schema, Strictness};

/// `shop.proto` uses every part of proto3. protoc's descriptor of it,
/// as Python's serializer sends it, is beside it.
const SHOP: &str = include_str!("shop.proto");
const SHOP_DESCRIPTOR: &str = include_str!("shop.base64");
/// `legacy.proto` uses what only proto2 has.
const LEGACY: &str = include_str!("legacy.proto");
const LEGACY_DESCRIPTOR: &str = include_str!("legacy.base64");

fn try_parse(text: &str, references: &[(&str, &str)], strictness: Strictness) -> Result<Schema, String> {
    let references: Vec<_> = references
        .iter()
        .map(|&(name, text)| Referenced { name, text })
        .collect();
    Schema::parse(Format::Protobuf, text, &references, strictness).map_err(|error| error.0)
}

fn parse(text: &str) -> Schema {
    try_parse(text, &[], Strictness::New).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn proto3(body: &str) -> String {
    format!("syntax = \"proto3\";\n{body}")
}

fn field(number: u32, bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    Raw::Bytes(bytes).write_field(number, &mut out);
    out
}

#[track_caller]
fn assert_fails<T: std::fmt::Debug>(result: Result<T, impl ToString>, expected: &str) {
    let error = result.expect_err(expected).to_string();
    assert!(error.contains(expected) && error.len() < 2_000, "{error}");
}
