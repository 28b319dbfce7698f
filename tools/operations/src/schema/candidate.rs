//! The arguments that `schema register` and `schema check` share: a schema for a subject.

use std::path::PathBuf;

use schemas::Format;
use serde_json::{Value, json};

use super::entry::{Deleted, Reference, Version};
use super::registry::Registry;
use crate::{Error, FLATTEN, Input, OPERAND, Parsed, request};

request! {
    #[derive(Default)]
    pub struct Candidate {
        subject: String => OPERAND,
        /// Only the name of the file counts: it may tell the format.
        file: PathBuf => OPERAND,
        format: Option<Format> => "format",
        references: Vec<Parsed<(String, String, Version)>> => "reference",
        normalize: bool => "normalize",
        text: Input => FLATTEN,
    }
}

/// A subject may contain colons, so only a valid version after the last one is split off.
pub fn parse_reference(text: &str) -> Result<(String, String, Version), &'static str> {
    let parts = text
        .split_once('=')
        .filter(|(name, subject)| !name.is_empty() && !subject.is_empty());
    let (name, place) = parts.ok_or("expected NAME=SUBJECT or NAME=SUBJECT:VERSION")?;
    let versioned = place
        .rsplit_once(':')
        .and_then(|(subject, version)| Some((subject, version.parse().ok()?)));
    let (subject, version) = versioned.unwrap_or((place, Version::Latest));
    Ok((name.to_owned(), subject.to_owned(), version))
}

impl Candidate {
    /// Without the flag, the subject's configuration decides.
    pub(super) fn query(&self) -> &'static str {
        if self.normalize { "normalize=true" } else { "" }
    }

    /// The body of a request with the schema.
    pub(super) async fn request(&self, registry: Registry<'_>) -> Result<Value, Error> {
        let text = &self.text.0;
        if text.trim().is_empty() {
            return Err(Error::Usage("the schema is empty".to_owned()));
        }
        let format = match self.format {
            Some(format) => format,
            None => super::format::format(&self.file, text)?,
        };
        let mut references = Vec::new();
        for (name, subject, version) in self.references.iter().map(|parsed| parsed.value.clone()) {
            let mut reference = Reference {
                name,
                subject,
                version: 0,
            };
            reference.version = match version {
                Version::Number(number) => number,
                Version::Latest => {
                    let subject = reference.subject_below(&self.subject);
                    registry
                        .version(&subject, version, Deleted::Hidden)
                        .await?
                        .version
                }
            };
            references.push(reference.to_json());
        }
        Ok(json!({"schema": text, "schemaType": format.name(), "references": references}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_keeps_its_colons() {
        let parsed = |text| parse_reference(text).map(|(_, subject, version)| (subject, version));
        assert_eq!(
            parsed("a=:.eu:s:2"),
            Ok((":.eu:s".to_owned(), Version::Number(2)))
        );
        assert_eq!(
            parsed("http://a/b=:.eu:s"),
            Ok((":.eu:s".to_owned(), Version::Latest))
        );
        assert!(parsed("a").is_err() && parsed("=s").is_err());
    }
}
