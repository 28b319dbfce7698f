//! `ringlog schema compatibility`.

use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::{Value, json};

use super::entry::text;
use super::registry::{Registry, escaped, unless_missing};
use crate::target::Target;
use crate::{CliError, output};

pub const COMPATIBILITY_LEVELS: [&str; 7] = [
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
];

#[derive(Debug, Args)]
pub struct Compatibility {
    /// Without a subject: the default of all subjects.
    #[arg(value_name = "SUBJECT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    subject: Option<String>,
    /// BACKWARD: a new version reads the records of the latest one. FORWARD: the reverse. FULL: both. _TRANSITIVE: of all versions.
    #[arg(long, value_name = "LEVEL", ignore_case = true, value_parser = PossibleValuesParser::new(COMPATIBILITY_LEVELS))]
    set: Option<String>,
    /// Remove the subject's own configuration, so that the default applies again.
    #[arg(long, conflicts_with = "set", requires = "subject")]
    unset: bool,
    #[command(flatten)]
    target: Target,
}

impl Compatibility {
    pub fn run(self) -> Result<(), CliError> {
        let level = self
            .target
            .run(async |cluster| self.ask(Registry(&cluster)).await)?;
        output::emit(
            self.target.json,
            || level.clone(),
            || text(&level["compatibility"]).to_owned(),
        );
        Ok(())
    }

    pub async fn ask(&self, registry: Registry<'_>) -> Result<Value, CliError> {
        let subject = self.subject.as_deref();
        if let Some(level) = &self.set {
            let request = json!({"compatibility": level.to_ascii_uppercase()});
            registry.send("PUT", &path(subject), Some(&request)).await?;
        }
        if self.unset {
            unless_missing(registry.send("DELETE", &path(subject), None).await)?;
        }
        Ok(json!({"subject": subject, "compatibility": registry.level(subject).await?}))
    }
}

impl Registry<'_> {
    /// The level that applies to a subject, or the default.
    pub(super) async fn level(self, subject: Option<&str>) -> Result<String, CliError> {
        let config = self
            .get(&format!("{}?defaultToGlobal=true", path(subject)))
            .await?;
        Ok(text(&config["compatibilityLevel"]).to_owned())
    }
}

fn path(subject: Option<&str>) -> String {
    subject.map_or_else(
        || "/config".to_owned(),
        |subject| format!("/config/{}", escaped(subject)),
    )
}
