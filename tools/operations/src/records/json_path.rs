//! Finds the values at a path in JSON. It builds no tree and validates nothing, and numbers keep their digits.

use std::borrow::Cow;

/// Levels of objects and arrays that a search enters. Each reads its part of the JSON once more.
pub const DEPTH_MAX: usize = 32;

/// The name of a field, or the position in an array.
#[derive(Debug, Clone)]
pub struct Step {
    pub name: String,
    /// Without its inner underscores: Protobuf's JSON has `orderId` for the field `order_id`.
    joined: String,
    position: Option<usize>,
}

/// A value at the end of a path.
pub enum Leaf<'a> {
    Missing,
    Null,
    /// The content of a string, or bytes that are not JSON.
    Text(Cow<'a, [u8]>),
    /// A number, a boolean or an object, as it is written.
    Token(&'a [u8]),
}

impl Step {
    pub fn new(name: String) -> Step {
        let (leading, rest) = name.split_at(name.len() - name.trim_start_matches('_').len());
        Step {
            joined: format!("{leading}{}", rest.replace('_', "")),
            position: name.parse().ok(),
            name,
        }
    }

    /// The rest of a field's name behind this step. Upper and lower case are equal.
    fn strip_from<'a>(&self, name: &'a [u8]) -> Option<&'a [u8]> {
        [&self.name, &self.joined].into_iter().find_map(|known| {
            let (start, rest) = name.split_at_checked(known.len())?;
            (matches!(rest, [] | [b'.', ..]) && start.eq_ignore_ascii_case(known.as_bytes())).then_some(rest)
        })
    }
}

/// The values of the fields with which the path begins, each with the rest of the path. A flat name like `log.level` takes several steps.
pub fn fields<'a>(json: &'a [u8], path: &'a [Step]) -> impl Iterator<Item = (&'a [u8], &'a [Step])> {
    members(json).filter_map(move |(name, value)| {
        let name = content(name);
        let mut rest = &*name;
        for (at, step) in path.iter().enumerate() {
            match step.strip_from(rest)? {
                [] => return Some((value, &path[at + 1..])),
                [_dot, more @ ..] => rest = more,
            }
        }
        None
    })
}

/// The quoted names and the values, if `json` is an object.
fn members(json: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let json = json.trim_ascii_start();
    let mut items = items(if json.starts_with(b"{") { json } else { b"" });
    std::iter::from_fn(move || items.next().zip(items.next()))
}

/// Kafka Connect's `JsonConverter` wraps each row as `{"schema": ..., "payload": ROW}`.
fn connect_payload(json: &[u8]) -> Option<&[u8]> {
    let mut members = members(json);
    members.next().filter(|(name, _)| *name == br#""schema""#)?;
    members
        .next()
        .filter(|(name, _)| *name == br#""payload""#)
        .map(|(_, row)| row)
}

/// Whether the bytes begin as an object or an array does.
pub fn is_container(bytes: &[u8]) -> bool {
    matches!(bytes.trim_ascii_start().first(), Some(b'{' | b'['))
}

/// Whether a value at the path passes the test. An array stands for each of its elements, unless the path names a position.
pub fn any_leaf(json: &[u8], path: &[Step], test: &dyn Fn(Leaf<'_>) -> bool) -> bool {
    descend(json.trim_ascii(), path, test, 0)
}

fn descend(json: &[u8], path: &[Step], test: &dyn Fn(Leaf<'_>) -> bool, depth: usize) -> bool {
    let enter = |json, path| depth < DEPTH_MAX && descend(json, path, test, depth + 1);
    match (json.first(), path) {
        (
            Some(b'['),
            [
                Step {
                    position: Some(at), ..
                },
                rest @ ..,
            ],
        ) => match items(json).nth(*at) {
            Some(element) => enter(element, rest),
            None => test(Leaf::Missing),
        },
        (Some(b'['), _) => items(json).any(|element| enter(element, path)),
        (_, [_, ..]) => {
            let mut values = fields(json, path).peekable();
            match values.peek() {
                Some(_) => values.any(|(value, rest)| enter(value, rest)),
                None => match connect_payload(json).filter(|_| depth == 0) {
                    Some(payload) => enter(payload, path),
                    None => test(Leaf::Missing),
                },
            }
        }
        (Some(b'"'), []) => test(Leaf::Text(content(json))),
        (_, []) if json == b"null" => test(Leaf::Null),
        (_, []) => test(Leaf::Token(json)),
    }
}

/// The elements of an array, or the names and values of an object in turn.
fn items(container: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = container.get(1..).unwrap_or_default();
    std::iter::from_fn(move || {
        rest = &rest[rest.iter().position(|byte| !is_separator(*byte))?..];
        let item;
        (item, rest) = rest.split_at(length(rest)?);
        Some(item)
    })
}

fn is_separator(byte: u8) -> bool {
    matches!(byte, b',' | b':' | b' ' | b'\t' | b'\n' | b'\r')
}

/// The length of the value at the start. `None` at a closing bracket, and if the value does not end.
fn length(json: &[u8]) -> Option<usize> {
    let (mut at, mut depth) = (0, 0_usize);
    loop {
        match *json.get(at)? {
            b'"' => at += string_length(&json[at..])? - 1,
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth = depth.checked_sub(1)?,
            _ if depth == 0 => {
                return json
                    .iter()
                    .position(|byte| is_separator(*byte) || matches!(byte, b'}' | b']'));
            }
            _ => {}
        }
        at += 1;
        if depth == 0 {
            return Some(at);
        }
    }
}

/// The length of the string at the start, with its quotes.
pub fn string_length(json: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        at += memchr::memchr2(b'"', b'\\', json.get(at..)?)?;
        if json[at] == b'"' {
            return Some(at + 1);
        }
        at += 2;
    }
}

/// A string without its quotes, and with its escapes resolved.
fn content(string: &[u8]) -> Cow<'_, [u8]> {
    let inner = string.get(1..string.len().saturating_sub(1)).unwrap_or_default();
    let resolved = inner
        .contains(&b'\\')
        .then(|| serde_json::from_slice::<String>(string).ok());
    resolved
        .flatten()
        .map_or(Cow::Borrowed(inner), |text| Cow::Owned(text.into_bytes()))
}
