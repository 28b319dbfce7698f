//! The format of the input lines: text, with or without a key, or JSON.

use std::borrow::Cow;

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
}
