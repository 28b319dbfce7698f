//! The arguments that `schema register` and `schema check` share: a schema for a subject.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use schemas::Format;
use serde_json::{Value, json};

use super::entry::{Deleted, Reference, Version};
use super::file;
use super::registry::Registry;
use crate::CliError;

#[derive(Debug, Args)]
pub struct Candidate {
    /// Serializers use TOPIC-value and TOPIC-key by default.
    #[arg(value_name = "SUBJECT")]
    pub subject: String,
    /// The file of the schema, in UTF-8 or UTF-16. - is the standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The format of the schema [default: by the ending .avsc, .proto or .schema.json, else by the content].
    #[arg(long, value_enum, ignore_case = true)]
    format: Option<FormatArg>,
    /// A registered schema that this one uses; may be repeated. NAME is Avro's full name, the path of an import, or the text of a
    /// $ref. The default version is the latest.
    #[arg(long = "reference", short, value_name = "NAME=SUBJECT[:VERSION]", value_parser = parse_reference)]
    references: Vec<(String, String, Version)>,
    /// Normalize the schema first, so that the order of its properties or imports makes no new version.
    #[arg(long)]
    normalize: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum FormatArg {
    Avro,
    Json,
    #[value(alias = "proto")]
    Protobuf,
}

/// A subject may contain colons, so only a valid version after the last one is split off.
fn parse_reference(text: &str) -> Result<(String, String, Version), &'static str> {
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
    pub fn read(&self) -> Result<String, CliError> {
        file::read(&self.file)
    }

    /// Without the flag, the subject's configuration decides.
    pub fn query(&self) -> &'static str {
        if self.normalize { "normalize=true" } else { "" }
    }

    /// The body of a request with the schema `text`.
    pub async fn request(&self, registry: Registry<'_>, text: &str) -> Result<Value, CliError> {
        if text.trim().is_empty() {
            return Err(CliError::Usage("the schema is empty".to_owned()));
        }
        let format = match self.format {
            Some(FormatArg::Avro) => Format::Avro,
            Some(FormatArg::Json) => Format::Json,
            Some(FormatArg::Protobuf) => Format::Protobuf,
            None => file::format(&self.file, text)?,
        };
        let mut references = Vec::new();
        for (name, subject, version) in self.references.iter().cloned() {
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
