//! `ringlog schema register`.

use client::Cluster;
use serde_json::json;

use super::candidate::Candidate;
use super::entry::number;
use super::registry::{Registry, escaped, unless_missing};
use crate::{Answer, Error, FLATTEN, request};

request! {
    pub struct Register: "schema register" -> Registered {
        candidate: Candidate => FLATTEN,
    }
}

pub struct Registered {
    pub version: i32,
    pub id: i32,
    /// False if the subject had the schema already.
    pub is_new: bool,
}

impl Register {
    /// Registers the schema. It asks no question and reports no step, so it needs no [`Context`](crate::Context).
    pub async fn ask(&self, cluster: &Cluster) -> Result<Answer<Registered>, Error> {
        let registry = Registry(cluster);
        let request = self.candidate.request(registry).await?;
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
        let (version, id) = (number(&entry["version"]), number(&entry["id"]));
        let json = json!({"subject": subject, "version": version, "id": id, "created": is_new});
        Ok(Answer::new(json, Registered { version, id, is_new }))
    }
}
