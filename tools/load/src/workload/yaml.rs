//! The syntax of the OpenMessaging Benchmark's files: a YAML mapping of keys to single values.

use std::collections::BTreeMap;

use yaml_rust2::parser::{Event, Parser};

/// Far more than a driver file with certificates needs.
pub const FILE_BYTES_MAX: u64 = 1 << 20;

pub fn mapping(text: &str) -> Result<BTreeMap<String, String>, String> {
    let (mut parser, mut keys) = (Parser::new_from_str(text), BTreeMap::new());
    let (mut key, mut has_begun) = (None::<String>, false);
    loop {
        let (event, place) = parser.next_token().map_err(|error| error.to_string())?;
        match (event, key.take()) {
            (Event::StreamEnd, _) => return Ok(keys),
            (Event::StreamStart | Event::DocumentStart | Event::DocumentEnd | Event::MappingEnd, _) => {}
            (Event::MappingStart(..), None) if !has_begun => has_begun = true,
            // Any other key is a property that has lost its indentation. The error must not repeat it, because it may be a password.
            (Event::Scalar(name, ..), None) if has_begun && is_key(&name) => key = Some(name),
            (Event::Scalar(..), Some(key)) if keys.contains_key(&key) => {
                return Err(format!("{key}: it is there twice"));
            }
            (Event::Scalar(value, ..), Some(key)) => drop(keys.insert(key, value)),
            (_, Some(key)) => return Err(format!("{key}: expected a single value")),
            (_, None) => {
                return Err(format!(
                    "line {}: expected `key: value`, in one document",
                    place.line()
                ));
            }
        }
    }
}

pub fn is_null(value: &str) -> bool {
    ["", "~", "null"].contains(&value)
}

fn is_key(name: &str) -> bool {
    name.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}
