//! `ringlog schema check`.

use client::Cluster;
use serde_json::json;

use super::candidate::Candidate;
use super::entry::{Version, items, text};
use super::registry::{Registry, escaped};
use crate::{Answer, Error, FLATTEN, request};

request! {
    pub struct Check: "schema check" -> Verdict {
        candidate: Candidate => FLATTEN,
        against: Option<Version> => "against",
    }
}

pub struct Verdict {
    pub is_compatible: bool,
    /// The compatibility level of the subject.
    pub level: String,
    pub messages: Vec<String>,
}

impl Check {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Verdict>, Error> {
        let registry = Registry(cluster);
        let request = self.candidate.request(registry).await?;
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
        let (is_compatible, level) = (
            verdict["is_compatible"] == true,
            registry.level(Some(subject)).await?,
        );
        let messages = Vec::from_iter(items(&verdict["messages"]).iter().map(|one| text(one).to_owned()));
        let json = json!({"subject": subject, "compatible": is_compatible, "compatibility": level, "messages": messages});
        Ok(Answer::new(
            json,
            Verdict {
                is_compatible,
                level,
                messages,
            },
        ))
    }
}
