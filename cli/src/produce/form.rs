//! The format of the input lines: text, with or without a key, or JSON.

use std::borrow::Cow;

use serde_json::Value;

use crate::json_record::{Header, JsonRecord};

/// All lines of an input have the same format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Form {
    /// With the separator between key and value.
    Text(Option<String>),
    Json {
        keeps_partition: bool,
    },
}

/// A record from a line of the input.
#[derive(Debug)]
pub struct Entry<'a> {
    /// `None`: the key decides.
    pub partition: Option<i32>,
    /// `None`: the current time.
    pub timestamp_ms: Option<i64>,
    pub key: Option<Cow<'a, [u8]>>,
    pub value: Option<Cow<'a, [u8]>>,
    pub headers: Vec<Header>,
}

impl Form {
    /// The format of an input for `--json`, by its first line that is not blank.
    ///
    /// # Errors
    /// The line has the fields of a record, but is invalid. As text, all records would lose their keys and headers.
    pub fn detect(first_line: &[u8], keeps_partition: bool) -> Result<Form, String> {
        match JsonRecord::parse(first_line) {
            Ok(_) => Ok(Form::Json { keeps_partition }),
            Err(why) if resembles_record(first_line) => Err(why),
            Err(_) => Ok(Form::Text(None)),
        }
    }

    /// Reads the record of a line, or returns the reason why it is invalid.
    pub fn read<'a>(&self, line: &'a [u8]) -> Result<Entry<'a>, String> {
        match self {
            Form::Text(separator) => {
                let (key, value) = split_key(line, separator.as_deref());
                Ok(Entry::text(key, value))
            }
            Form::Json { keeps_partition } => {
                let record = JsonRecord::parse(line)?;
                Ok(Entry {
                    partition: record.partition.filter(|_| *keeps_partition),
                    timestamp_ms: record.timestamp_ms,
                    key: record.key.map(Cow::Owned),
                    value: record.value.map(Cow::Owned),
                    headers: record.headers,
                })
            }
        }
    }
}

impl<'a> Entry<'a> {
    pub fn text(key: Option<&'a [u8]>, value: &'a [u8]) -> Entry<'a> {
        Entry {
            partition: None,
            timestamp_ms: None,
            key: key.map(Cow::Borrowed),
            value: Some(Cow::Borrowed(value)),
            headers: Vec::new(),
        }
    }
}

/// A `value` alone says little: many events of applications have one.
fn resembles_record(line: &[u8]) -> bool {
    let Ok(Value::Object(object)) = serde_json::from_slice(line) else {
        return false;
    };
    let has_any = |names: &[&str]| names.iter().any(|name| object.contains_key(*name));
    has_any(&["value", "value_base64"]) && has_any(&["key", "key_base64", "headers"])
}

fn split_key<'a>(line: &'a [u8], separator: Option<&str>) -> (Option<&'a [u8]>, &'a [u8]) {
    let Some(separator) = separator
        .map(str::as_bytes)
        .filter(|separator| !separator.is_empty())
    else {
        return (None, line);
    };
    let Some(at) = line
        .windows(separator.len())
        .position(|window| window == separator)
    else {
        return (None, line);
    };
    let (key, rest) = line.split_at(at);
    (Some(key), rest.get(separator.len()..).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_end_at_the_first_separator() {
        assert_eq!(split_key(b"a::b::c", Some("::")), (Some(&b"a"[..]), &b"b::c"[..]));
        assert_eq!(split_key(b"plain", Some(":")), (None, &b"plain"[..]));
        assert_eq!(split_key(b":v", Some(":")), (Some(&b""[..]), &b"v"[..]));
        assert_eq!(split_key(b"a:b", None), (None, &b"a:b"[..]));
    }

    /// Breaks in production: one more field in a file of records makes its JSON the values, and all keys are lost.
    #[test]
    fn an_invalid_record_is_not_text() {
        let detect = |line: &str| Form::detect(line.as_bytes(), true);
        assert_eq!(
            detect(r#"{"key":"k","value":"v"}"#),
            Ok(Form::Json {
                keeps_partition: true
            })
        );
        assert_eq!(
            detect(r#"{"key":"k","value":"v","note":1}"#),
            Err("unknown field `note`".to_owned())
        );
        assert_eq!(
            detect(r#"{"key":"k","value":{}}"#),
            Err("`value` is not a string".to_owned())
        );
        for text in ["plain", "7", r#"{"sensor":"a","value":21.5}"#] {
            assert_eq!(detect(text), Ok(Form::Text(None)), "{text}");
        }
    }
}
