//! `ringlog schema compatibility`.

use client::Cluster;
use serde_json::json;

use super::entry::text;
use super::registry::{Registry, escaped, unless_missing};
use crate::{Answer, Error, OPERAND, request};

pub const COMPATIBILITY_LEVELS: [&str; 7] = [
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
];

request! {
    #[derive(Default)]
    pub struct Compatibility: "schema compatibility" -> String {
        subject: Option<String> => OPERAND,
        set: Option<String> => "set",
        unset: bool => "unset",
    }
}

impl Compatibility {
    /// Returns the level that applies afterwards.
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<String>, Error> {
        let registry = Registry(cluster);
        let subject = self.subject.as_deref();
        if let Some(level) = &self.set {
            let request = json!({"compatibility": level.to_ascii_uppercase()});
            registry.send("PUT", &path(subject), Some(&request)).await?;
        }
        if self.unset {
            unless_missing(registry.send("DELETE", &path(subject), None).await)?;
        }
        let level = registry.level(subject).await?;
        Ok(Answer::new(
            json!({"subject": subject, "compatibility": level}),
            level,
        ))
    }
}

impl Registry<'_> {
    /// The level that applies to a subject, or the default.
    pub(super) async fn level(self, subject: Option<&str>) -> Result<String, Error> {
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
