//! Members whose JSON has another type than it should. Scripts and templates quote numbers, and Confluent's server converts them.

use std::collections::BTreeMap;

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// Clients write `null` for members that they leave out.
pub(crate) fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    input: D,
) -> Result<T, D::Error> {
    Ok(Option::deserialize(input)?.unwrap_or_default())
}

/// `1`, `1.0` or `"1"`. An empty string counts as `null`.
pub(crate) fn optional_integer<'de, D: Deserializer<'de>>(input: D) -> Result<Option<i32>, D::Error> {
    let number = match Value::deserialize(input)? {
        Value::Null => return Ok(None),
        Value::String(text) if matches!(text.trim(), "" | "null") => return Ok(None),
        Value::String(text) => text.trim().parse().ok(),
        // The first cast drops the fraction, as Confluent's server does.
        other => other
            .as_f64()
            .and_then(|number| i32::try_from(number as i64).ok()),
    };
    number
        .map(Some)
        .ok_or_else(|| Error::custom("expected an integer of 32 bits"))
}

pub(crate) fn integer<'de, D: Deserializer<'de>>(input: D) -> Result<i32, D::Error> {
    Ok(optional_integer(input)?.unwrap_or_default())
}

/// `true`, `"true"`, `"True"` or `1`.
pub(crate) fn optional_boolean<'de, D: Deserializer<'de>>(input: D) -> Result<Option<bool>, D::Error> {
    let flag = match Value::deserialize(input)? {
        Value::Null => return Ok(None),
        Value::String(text) if matches!(text.trim(), "" | "null") => return Ok(None),
        Value::String(text) => text.trim().to_ascii_lowercase().parse().ok(),
        other => other.as_bool().or(other.as_i64().map(|number| number != 0)),
    };
    flag.map(Some)
        .ok_or_else(|| Error::custom("expected true or false"))
}

pub(crate) fn boolean<'de, D: Deserializer<'de>>(input: D) -> Result<bool, D::Error> {
    Ok(optional_boolean(input)?.unwrap_or_default())
}

/// Numbers and booleans count as their text.
pub(crate) fn optional_text<'de, D: Deserializer<'de>>(input: D) -> Result<Option<String>, D::Error> {
    match Value::deserialize(input)? {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text)),
        plain @ (Value::Number(_) | Value::Bool(_)) => Ok(Some(plain.to_string())),
        Value::Array(_) | Value::Object(_) => Err(Error::custom("expected a string")),
    }
}

pub(crate) fn text<'de, D: Deserializer<'de>, T: From<String>>(input: D) -> Result<T, D::Error> {
    Ok(optional_text(input)?.unwrap_or_default().into())
}

pub(crate) fn string_map<'de, D: Deserializer<'de>>(input: D) -> Result<BTreeMap<String, String>, D::Error> {
    let members: BTreeMap<String, Value> = or_default(input)?;
    let as_text = |(name, value): (String, Value)| match optional_text(value) {
        Ok(Some(text)) => Ok((name, text)),
        _ => Err(Error::custom(format!("the value of \"{name}\" is not a string"))),
    };
    members.into_iter().map(as_text).collect()
}
