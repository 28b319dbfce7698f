//! The format of the input lines: text, with or without a key, fields by `--format`, or JSON.

use std::borrow::Cow;

use client::TransactionOutcome;
use operations::records::{Header, JsonRecord};
use serde_json::Value;

use super::template::Template;

/// All lines of an input have the same format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Form {
    /// With the separator between key and value.
    Text(Option<Vec<u8>>),
    Fields(Template),
    Json,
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
    /// See [`JsonRecord::uncommitted`].
    pub uncommitted: Option<TransactionOutcome>,
}

impl Form {
    /// The format of an input for `--json`, by its first line that is not blank.
    ///
    /// # Errors
    /// The line has the fields of a record, but is invalid. As text, all records would lose their keys and headers.
    pub fn detect(first_line: &[u8]) -> Result<Form, String> {
        match JsonRecord::parse(first_line) {
            // An application's own event may have the fields `transaction` and `value`.
            Ok(record) if record.uncommitted.is_some() && !resembles_record(first_line) => {
                Ok(Form::Text(None))
            }
            Ok(_) => Ok(Form::Json),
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
            Form::Fields(template) => template.read(line),
            Form::Json => Form::read_json(line),
        }
    }

    pub fn read_json(line: &[u8]) -> Result<Entry<'static>, String> {
        let record = JsonRecord::parse(line)?;
        Ok(Entry {
            partition: record.partition,
            timestamp_ms: record.timestamp_ms,
            key: record.key.map(Cow::Owned),
            value: record.value.map(Cow::Owned),
            headers: record.headers,
            uncommitted: record.uncommitted,
        })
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
            uncommitted: None,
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

fn split_key<'a>(line: &'a [u8], separator: Option<&[u8]>) -> (Option<&'a [u8]>, &'a [u8]) {
    let parts = separator.and_then(|separator| split_at(line, separator));
    parts.map_or((None, line), |(key, value)| (Some(key), value))
}

/// The bytes before and after the first separator. An empty one occurs nowhere.
pub fn split_at<'a>(line: &'a [u8], separator: &[u8]) -> Option<(&'a [u8], &'a [u8])> {
    let at = line
        .windows(separator.len().max(1))
        .position(|window| window == separator)?;
    Some((&line[..at], &line[at + separator.len()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_end_at_the_first_separator() {
        assert_eq!(
            split_key(b"a::b::c", Some(b"::")),
            (Some(&b"a"[..]), &b"b::c"[..])
        );
        assert_eq!(split_key(b"plain", Some(b":")), (None, &b"plain"[..]));
        assert_eq!(split_key(b":v", Some(b":")), (Some(&b""[..]), &b"v"[..]));
        assert_eq!(split_key(b"a:b", None), (None, &b"a:b"[..]));
    }

    /// Breaks in production: one more field in a file of records makes its JSON the values, and all keys are lost.
    #[test]
    fn an_invalid_record_is_not_text() {
        let detect = |line: &str| Form::detect(line.as_bytes());
        assert_eq!(detect(r#"{"key":"k","value":"v"}"#), Ok(Form::Json));
        assert_eq!(
            detect(r#"{"key":"k","value":"v","note":1}"#),
            Err("unknown field `note`".to_owned())
        );
        assert_eq!(
            detect(r#"{"key":"k","value":{}}"#),
            Err("`value` is not a string".to_owned())
        );
        for text in [
            "plain",
            "7",
            r#"{"sensor":"a","value":21.5}"#,
            r#"{"transaction":"aborted","value":"5"}"#,
        ] {
            assert_eq!(detect(text), Ok(Form::Text(None)), "{text}");
        }
    }
}
