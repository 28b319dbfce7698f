//! The names of records, enums and fixed types.

use std::sync::Arc;

use super::path::shown;
use super::types::Kind;
use crate::Strictness;

/// A full name, a field's name or a symbol. Nested types repeat their namespace in memory, and records repeat
/// their names in JSON. Generated names reach about 200 bytes.
const NAME_BYTES_MAX: usize = 512;

/// A full name. It has no dot if its namespace is empty.
#[derive(Clone)]
pub(super) struct Name(pub Arc<str>);

impl Name {
    /// A name with a dot is complete; any other name belongs to `namespace`.
    pub fn resolve(written: &str, namespace: &str) -> Self {
        Self(match written.rsplit_once('.').unwrap_or((namespace, written)) {
            ("", simple) => simple.into(),
            (namespace, simple) => [namespace, simple].join(".").into(),
        })
    }

    pub fn namespace(&self) -> &str {
        self.0.rsplit_once('.').map_or("", |(namespace, _)| namespace)
    }

    pub fn simple(&self) -> &str {
        self.0.rsplit_once('.').map_or(&self.0, |(_, simple)| simple)
    }

    /// The shortest spelling inside `namespace`. A name without a namespace gets a leading dot there.
    pub fn relative_to(&self, namespace: &str) -> String {
        let simple = self.simple();
        let is_keyword = Kind::primitive(simple).is_some()
            || matches!(simple, "record" | "enum" | "fixed" | "array" | "map" | "union");
        match self.namespace() {
            own if own == namespace && !is_keyword => simple.to_owned(),
            "" if !namespace.is_empty() => format!(".{simple}"),
            _ => self.0.to_string(),
        }
    }

    pub fn check(&self, strictness: Strictness) -> Result<(), String> {
        check_length(&self.0)?;
        check_simple(self.simple(), strictness)?;
        if Kind::primitive(&self.0).is_some() {
            return Err(format!("invalid name \"{}\": it is a primitive type", self.0));
        }
        // Kafka Connect makes namespaces from topic names, so they may have dashes and leading digits.
        let allowed = |found: char| found.is_alphanumeric() || matches!(found, '_' | '-' | '.');
        if strictness == Strictness::New && !self.namespace().chars().all(allowed) {
            return Err(format!(
                "invalid namespace \"{}\": expected letters, digits, '_', '-' and '.'",
                shown(self.namespace())
            ));
        }
        Ok(())
    }
}

/// Checks a name without a namespace: of a type, a field or a symbol.
pub(super) fn check_simple(name: &str, strictness: Strictness) -> Result<(), String> {
    check_length(name)?;
    let is_valid = name.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && name.chars().all(|found| found.is_alphanumeric() || found == '_');
    if is_valid || (strictness == Strictness::Stored && !name.is_empty()) {
        return Ok(());
    }
    Err(format!(
        "invalid name \"{}\": expected a letter or '_', then letters, digits and '_'",
        shown(name)
    ))
}

pub(super) fn check_length(name: &str) -> Result<(), String> {
    if name.len() > NAME_BYTES_MAX {
        return Err(format!(
            "the name \"{}\" is longer than {NAME_BYTES_MAX} bytes",
            shown(name)
        ));
    }
    Ok(())
}
