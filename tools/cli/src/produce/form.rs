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

    /// Checks the first line of an input for `--json`. Several lines of one document, or several records on one line, would be
    /// written as text.
    pub fn require_json_lines(first_line: &[u8]) -> Result<(), String> {
        let line = first_line.trim_ascii();
        let is_broken = || line.starts_with(b"{\"") && serde_json::from_slice::<Value>(line).is_err();
        if matches!(line.first(), Some(b'{' | b'[')) && (is_unclosed(line) || is_broken()) {
            return Err("the first line is not one whole JSON document: put each document on a line with `jq -c .`, or pass a file, or \
                        `-`, to write all of the input as one value"
                .to_owned());
        }
        match serde_json::from_slice::<Value>(line) {
            Ok(Value::Array(items)) if items.first().is_some_and(has_record_fields) => Err(
                "the first line is an array of records: put each record on a line with `jq -c '.[]'`"
                    .to_owned(),
            ),
            _ => Ok(()),
        }
    }

    /// Reads the record of a line, or returns the reason why it is invalid.
    pub fn read<'a>(&self, line: &'a [u8]) -> Result<Entry<'a>, String> {
        match self {
            Form::Text(separator) => {
                let (key, value) = split_key(line, separator.as_deref())?;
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

pub fn resembles_record(line: &[u8]) -> bool {
    serde_json::from_slice(line).is_ok_and(|json| has_record_fields(&json))
}

/// A `value` alone says little: many events of applications have one.
fn has_record_fields(json: &Value) -> bool {
    let has_any = |names: &[&str]| names.iter().any(|name| json.get(*name).is_some());
    has_any(&["value", "value_base64"]) && has_any(&["key", "key_base64", "headers"])
}

fn split_key<'a>(line: &'a [u8], separator: Option<&[u8]>) -> Result<(Option<&'a [u8]>, &'a [u8]), String> {
    let Some((key, value)) = separator.and_then(|separator| split_at(line, separator)) else {
        return Ok((None, line));
    };
    require_closed(key)?;
    Ok((Some(key), value))
}

/// Checks a field that a separator has ended. `"Smith` is half of a field, and the whole one may be CSV, whose quotes are no part of
/// it, or JSON, whose quotes are.
pub fn require_closed(field: &[u8]) -> Result<(), String> {
    match is_unclosed(field) {
        true => Err("a separator lies inside quotes or brackets: use one that the fields lack, such as \\t, or records as JSON".to_owned()),
        false => Ok(()),
    }
}

/// Whether the text begins with a quote or a bracket, and ends before its counterpart.
fn is_unclosed(text: &[u8]) -> bool {
    let text = text.trim_ascii_start();
    if !matches!(text.first(), Some(b'"' | b'{' | b'[')) {
        return false;
    }
    let (mut is_quoted, mut depth) = (false, 0);
    let mut bytes = text.iter().peekable();
    while let Some(byte) = bytes.next() {
        match (is_quoted, byte) {
            (true, b'\\') => _ = bytes.next(),
            // CSV doubles a quote inside quotes.
            (true, b'"') if bytes.next_if_eq(&&b'"').is_some() => {}
            (_, b'"') => is_quoted = !is_quoted,
            (false, b'{' | b'[') => depth += 1,
            (false, b'}' | b']') => depth -= 1,
            _ => {}
        }
        if !is_quoted && depth == 0 {
            return false;
        }
    }
    true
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
            Ok((Some(&b"a"[..]), &b"b::c"[..]))
        );
        assert_eq!(split_key(b"plain", Some(b":")), Ok((None, &b"plain"[..])));
        assert_eq!(split_key(b":v", Some(b":")), Ok((Some(&b""[..]), &b"v"[..])));
        assert_eq!(split_key(b"a:b", None), Ok((None, &b"a:b"[..])));
    }

    /// Breaks in production: a line of CSV gives the key `"Smith` and the value ` Ann",12`.
    #[test]
    fn a_key_does_not_end_inside_quotes_or_brackets() {
        let key = |line: &'static str| split_key(line.as_bytes(), Some(b",")).map(|(key, _)| key);
        for line in [
            r#""Smith, Ann",12"#,
            r#""a ""b"", c",1"#,
            r#""a\", b",1"#,
            r#"{"a":{"b":"}"},"c":2},1"#,
            "[1,2],3",
        ] {
            assert!(key(line).is_err(), "{line}");
        }
        for whole in [
            r#""Smith""#,
            r#""""#,
            r#""a ""b""""#,
            r#"{"a":""}"#,
            "[a] (b",
            r#"5" disk"#,
        ] {
            let line = format!("{whole},\"x, y\"");
            assert_eq!(
                split_key(line.as_bytes(), Some(b",")),
                Ok((Some(whole.as_bytes()), &b"\"x, y\""[..]))
            );
        }
    }

    /// Breaks in production: each line of an indented document becomes a record.
    #[test]
    fn json_must_have_one_document_on_each_line() {
        let check = |line: &str| Form::require_json_lines(line.as_bytes());
        for line in [
            "{",
            " [",
            r#"{"id": 7,"#,
            r#"[{"id":7},"#,
            r#"{"value":"a"},"#,
            r#"{"a":1}{"a":2}"#,
            r#"[{"key":"k","value":"v"}]"#,
        ] {
            assert!(check(line).is_err(), "{line}");
        }
        for line in [
            "",
            "{}",
            "[1,2]",
            r#"{"key":"k","value":"{"}"#,
            "[INFO] a",
            "\"plain",
        ] {
            assert_eq!(check(line), Ok(()), "{line}");
        }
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
