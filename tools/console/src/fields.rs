//! The fields of a query or of a form.

use std::fmt::Display;
use std::str::FromStr;

use operations::Parsed;

use crate::failure::Failure;

/// A field whose value is a query itself. Browsers change the line feeds of a hidden field, and the script drops an empty one.
pub const ENCODED: &str = "encoded";

#[derive(Debug, Clone, Default)]
pub struct Fields(Vec<(String, String)>);

impl Fields {
    /// Reads `application/x-www-form-urlencoded`.
    pub fn decode(encoded: &[u8]) -> Fields {
        let mut fields = Vec::new();
        for (name, value) in form_urlencoded::parse(encoded).into_owned() {
            match name == ENCODED {
                true => fields.extend(form_urlencoded::parse(value.as_bytes()).into_owned()),
                false => fields.push((name, value)),
            }
        }
        Fields(fields)
    }

    /// A copy with one value for this field.
    pub fn with(&self, name: &str, value: &str) -> Fields {
        let others = self.0.iter().filter(|(field, _)| field != name).cloned();
        Fields(others.chain([(name.to_owned(), value.to_owned())]).collect())
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// All values of a field, also empty ones.
    pub fn all(&self, name: &str) -> Vec<&str> {
        let found = self.iter().filter(|(field, _)| *field == name);
        found.map(|(_, value)| value).collect()
    }

    /// The first value as it was sent, also an empty one.
    pub fn exact(&self, name: &str) -> Option<&str> {
        self.iter()
            .find(|(field, _)| *field == name)
            .map(|(_, value)| value)
    }

    /// The first value. A browser sends a field that was left blank as an empty one, which counts as missing.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.exact(name).filter(|value| !value.is_empty())
    }

    /// Whether a check box is ticked.
    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    pub fn required(&self, name: &str) -> Result<&str, Failure> {
        self.get(name)
            .ok_or_else(|| Failure::usage(format!("the field \"{name}\" is missing")))
    }

    pub fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, Failure> {
        let wrong = |value| Failure::usage(format!("invalid {name} \"{value}\": expected a number"));
        let parse = |value: &str| value.trim().parse().map_err(|_| wrong(value.to_owned()));
        self.get(name).map(parse).transpose()
    }
}

/// Parses the text of a command's argument, and rejects it in the words of that command.
pub fn parsed<T, E: Display>(
    argument: &str,
    text: &str,
    parse: fn(&str) -> Result<T, E>,
) -> Result<Parsed<T>, Failure> {
    Parsed::by(parse)(text)
        .map_err(|why| Failure::usage(format!("invalid value '{text}' for '{argument}': {why}")))
}

/// Like [`parsed`], for a value that displays as it was typed.
pub fn argument<T, E: Display>(
    argument: &str,
    text: &str,
    parse: fn(&str) -> Result<T, E>,
) -> Result<T, Failure> {
    parsed(argument, text, parse).map(|parsed| parsed.value)
}
