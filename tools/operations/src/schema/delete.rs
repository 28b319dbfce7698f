//! `ringlog schema delete`.

use serde_json::{Value, json};

use super::entry::{Deleted, Version, items, number};
use super::registry::{Registry, escaped, unless_missing};
use crate::{Answer, Context, Error, OPERAND, request};

request! {
    pub struct Delete: "schema delete" -> Vec<i32> {
        subject: String => OPERAND,
        /// `None`: all versions.
        number: Option<Version> => OPERAND,
        permanent: bool => "permanent",
        if_exists: bool => "if-exists",
    }
}

impl Delete {
    /// Returns the deleted versions.
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<Vec<i32>>, Error> {
        let (registry, subject) = (Registry(cluster), &self.subject);
        let how = if self.permanent { " permanently" } else { "" };
        (cluster.confirm)(&match self.number {
            Some(version) => format!("Delete version {version} of subject {subject}{how}"),
            None => format!("Delete subject {subject} with all versions{how}"),
        })?;
        let deleted = match self.if_exists {
            true => unless_missing(self.delete(registry).await)?.unwrap_or(json!([])),
            false => self.delete(registry).await?,
        };
        let versions = match deleted.is_array() {
            true => items(&deleted).iter().map(number).collect(),
            false => vec![number(&deleted)],
        };
        let json = json!({"subject": subject, "deleted": versions, "permanent": self.permanent});
        Ok(Answer::new(json, versions))
    }

    async fn delete(&self, registry: Registry<'_>) -> Result<Value, Error> {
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
