//! `ringlog schema delete`.

use clap::Args;
use serde_json::{Value, json};

use super::entry::{Deleted, Version, items};
use super::registry::{Registry, escaped, unless_missing};
use crate::confirm::Confirm;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_name = "SUBJECT")]
    subject: String,
    /// A number, or latest [default: all versions].
    #[arg(value_name = "VERSION")]
    number: Option<Version>,
    /// Also remove the schemas from their ids, unless other subjects have them. Their records cannot be decoded any more.
    #[arg(long)]
    permanent: bool,
    /// Succeed if the subject or the version does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        let subject = &self.subject;
        let how = if self.permanent { " permanently" } else { "" };
        let done = self.target.run(async |cluster| {
            let change = match self.number {
                Some(version) => format!("Delete version {version} of subject {subject}{how}"),
                None => format!("Delete subject {subject} with all versions{how}"),
            };
            self.confirm.ask(&cluster, &change)?;
            self.ask(Registry(&cluster)).await
        })?;
        let versions = Vec::from_iter(items(&done["deleted"]).iter().map(Value::to_string));
        match &versions[..] {
            _ if self.target.json => output::View::json(&done).print(),
            [] => {}
            [version] => output::line(&format!("deleted version {version} of {subject}{how}")),
            _ => output::line(&format!(
                "deleted versions {} of {subject}{how}",
                versions.join(", ")
            )),
        }
        Ok(())
    }

    pub async fn ask(&self, registry: Registry<'_>) -> Result<Value, CliError> {
        let deleted = match self.if_exists {
            true => unless_missing(self.delete(registry).await)?.unwrap_or(json!([])),
            false => self.delete(registry).await?,
        };
        let versions = if deleted.is_array() {
            deleted
        } else {
            json!([deleted])
        };
        Ok(json!({"subject": self.subject, "deleted": versions, "permanent": self.permanent}))
    }

    async fn delete(&self, registry: Registry<'_>) -> Result<Value, CliError> {
        let mut path = format!("/subjects/{}", escaped(&self.subject));
        let number = match self.number {
            // After the soft deletion, `latest` would name another version.
            Some(Version::Latest) => Some(
                registry
                    .version(&self.subject, Version::Latest, Deleted::Hidden)
                    .await?
                    .version,
            ),
            Some(Version::Number(number)) => Some(number),
            None => None,
        };
        path.extend(number.map(|number| format!("/versions/{number}")));
        let soft = registry.send("DELETE", &path, None).await;
        if !self.permanent {
            return soft;
        }
        // The registry demands the soft deletion first. An earlier command may have made it.
        unless_missing(soft)?;
        registry
            .send("DELETE", &format!("{path}?permanent=true"), None)
            .await
    }
}
