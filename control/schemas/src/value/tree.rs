//! A JSON value and its compact text.

use std::fmt;

use super::{Number, Object, SyntaxError, parser};

/// A JSON value. `==` compares spellings: the order of members and the digits of numbers count.
/// `to_string()` gives the text without spaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    Null,
    Bool(bool),
    Number(Number),
    String(String),
    Array(Vec<Value>),
    Object(Object),
}

impl Value {
    /// Parses one value that is nested at most [`MAX_DEPTH`](super::MAX_DEPTH) deep, so callers may recurse
    /// over it. A leading byte order mark is skipped.
    pub fn parse(text: &str) -> Result<Value, SyntaxError> {
        parser::parse(text)
    }

    /// The member with this name; none if the value is not an object.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.as_object()?.get(name)
    }

    pub fn as_bool(&self) -> Option<bool> {
        if let Value::Bool(flag) = self {
            Some(*flag)
        } else {
            None
        }
    }

    pub fn as_number(&self) -> Option<&Number> {
        if let Value::Number(number) = self {
            Some(number)
        } else {
            None
        }
    }

    pub fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = self {
            Some(text)
        } else {
            None
        }
    }

    pub fn as_array(&self) -> Option<&[Value]> {
        if let Value::Array(items) = self {
            Some(items)
        } else {
            None
        }
    }

    pub fn as_object(&self) -> Option<&Object> {
        if let Value::Object(object) = self {
            Some(object)
        } else {
            None
        }
    }

    /// The kind of value, for messages: "a string", "an object", "null".
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Bool(_) => "a boolean",
            Value::Number(_) => "a number",
            Value::String(_) => "a string",
            Value::Array(_) => "an array",
            Value::Object(_) => "an object",
        }
    }

    /// Appends the text without spaces.
    pub fn write(&self, out: &mut String) {
        self.write_as(Spelling::Original, out);
    }

    /// Appends the text without spaces, with the members of every object sorted by name.
    pub fn write_sorted(&self, out: &mut String) {
        self.write_as(Spelling::Sorted, out);
    }

    /// A text that two values share exactly if they mean the same: `{"a":1.0,"b":2}` and `{"b":2,"a":1}`.
    pub fn canonical(&self) -> String {
        let mut out = String::new();
        self.write_as(Spelling::Canonical, &mut out);
        out
    }

    /// Spells every number as Java's `BigDecimal` does, which prints the numbers of Confluent's JSON Schemas.
    pub fn respell_numbers_as_java(&mut self) {
        match self {
            Value::Number(number) => number.respell_as_java(),
            Value::Array(items) => items.iter_mut().for_each(Value::respell_numbers_as_java),
            Value::Object(object) => object.values_mut().for_each(Value::respell_numbers_as_java),
            Value::Null | Value::Bool(_) | Value::String(_) => {}
        }
    }

    fn write_as(&self, spelling: Spelling, out: &mut String) {
        match self {
            Value::Null => out.push_str("null"),
            Value::Bool(flag) => out.push_str(if *flag { "true" } else { "false" }),
            Value::Number(number) if spelling == Spelling::Canonical => {
                out.push_str(&number.to_decimal().to_string());
            }
            Value::Number(number) => out.push_str(number.as_str()),
            Value::String(text) => write_string(text, out),
            Value::Array(items) => {
                out.push('[');
                for (position, item) in items.iter().enumerate() {
                    if position > 0 {
                        out.push(',');
                    }
                    item.write_as(spelling, out);
                }
                out.push(']');
            }
            Value::Object(object) if spelling == Spelling::Original => {
                write_members(&mut object.iter(), spelling, out);
            }
            Value::Object(object) => write_members(&mut object.iter_sorted(), spelling, out),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = String::new();
        self.write(&mut out);
        formatter.write_str(&out)
    }
}

/// Appends `text` in quotes. The escapes are those of Jackson, because a schema's guid is a hash of its text.
pub fn write_string(text: &str, out: &mut String) {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\0'..' ' => out.push_str(&format!("\\u{:04X}", u32::from(character))),
            _ => out.push(character),
        }
    }
    out.push('"');
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Spelling {
    Original,
    Sorted,
    Canonical,
}

fn write_members(members: &mut dyn Iterator<Item = (&str, &Value)>, spelling: Spelling, out: &mut String) {
    out.push('{');
    for (position, (name, value)) in members.enumerate() {
        if position > 0 {
            out.push(',');
        }
        write_string(name, out);
        out.push(':');
        value.write_as(spelling, out);
    }
    out.push('}');
}
