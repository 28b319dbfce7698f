//! `ringlog schema register`.

use clap::Args;
use serde_json::{Value, json};

use super::candidate::Candidate;
use super::registry::{Registry, escaped, unless_missing};
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Register {
    #[command(flatten)]
    candidate: Candidate,
    #[command(flatten)]
    target: Target,
}

impl Register {
    pub fn run(self) -> Result<(), CliError> {
        let text = self.candidate.read()?;
        let done = self
            .target
            .run(async |cluster| self.ask(Registry(&cluster), &text).await)?;
        let (subject, version, id) = (&self.candidate.subject, &done["version"], &done["id"]);
        match (self.target.json, done["created"] == true) {
            (true, _) => output::View::json(&done).print(),
            (false, true) => output::line(&format!("registered version {version} of {subject} with id {id}")),
            (false, false) => output::line(&format!(
                "{subject} has this schema already: version {version}, id {id}"
            )),
        }
        Ok(())
    }

    pub async fn ask(&self, registry: Registry<'_>, text: &str) -> Result<Value, CliError> {
        let request = self.candidate.request(registry, text).await?;
        let (subject, query) = (&self.candidate.subject, self.candidate.query());
        let path = format!("/subjects/{}", escaped(subject));
        let before = unless_missing(
            registry
                .send("POST", &format!("{path}?{query}"), Some(&request))
                .await,
        )?;
        let entry = registry
            .send("POST", &format!("{path}/versions?{query}"), Some(&request))
            .await?;
        let is_new = before.is_none_or(|before| before["id"] != entry["id"]);
        Ok(json!({"subject": subject, "version": entry["version"], "id": entry["id"], "created": is_new}))
    }
}
