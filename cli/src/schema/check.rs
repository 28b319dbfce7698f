//! `ringlog schema check`.

use clap::Args;
use serde_json::{Value, json};

use super::candidate::Candidate;
use super::entry::{Version, items, text};
use super::registry::{Registry, escaped};
use crate::CliError;
use crate::output::{Style, View};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Check {
    #[command(flatten)]
    candidate: Candidate,
    /// Compare with this version only. By default, the subject's compatibility level chooses the versions.
    #[arg(long, value_name = "VERSION")]
    against: Option<Version>,
    #[command(flatten)]
    target: Target,
}

impl Check {
    pub fn run(self) -> Result<(), CliError> {
        let schema = self.candidate.read()?;
        let verdict = self
            .target
            .run(async |cluster| self.ask(Registry(&cluster), &schema).await)?;
        let is_compatible = verdict["compatible"] == true;
        let mut view = View::text();
        let (style, word) = match is_compatible {
            true => (Style::Good, "compatible"),
            false => (Style::Bad, "not compatible"),
        };
        let rest = format!(
            " with {} at level {}",
            self.candidate.subject,
            text(&verdict["compatibility"])
        );
        view.line(&[(style, word), (Style::Plain, &rest)]);
        for message in items(&verdict["messages"]) {
            view.line(&[(Style::Plain, "  "), (Style::Plain, text(message))]);
        }
        match self.target.json {
            true => View::json(&verdict).print(),
            false => view.print(),
        }
        if is_compatible {
            Ok(())
        } else {
            Err(CliError::Incompatible)
        }
    }

    pub async fn ask(&self, registry: Registry<'_>, schema: &str) -> Result<Value, CliError> {
        let request = self.candidate.request(registry, schema).await?;
        let (subject, query) = (&self.candidate.subject, self.candidate.query());
        let version = self
            .against
            .map(|version| format!("/{version}"))
            .unwrap_or_default();
        let target = format!(
            "/compatibility/subjects/{}/versions{version}?verbose=true&{query}",
            escaped(subject)
        );
        let verdict = registry.send("POST", &target, Some(&request)).await?;
        Ok(json!({
            "subject": subject,
            "compatible": verdict["is_compatible"] == true,
            "compatibility": registry.level(Some(subject)).await?,
            "messages": items(&verdict["messages"]),
        }))
    }
}
