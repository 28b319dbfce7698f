//! The comparison of a new schema with earlier versions, by the compatibility level of its subject.

use serde_json::json;

use super::access::Act;
use super::call::{Answer, Call, Reply, version_not_found};
use super::candidate::Candidate;
use crate::content::{Extras, LATEST};
use crate::error::{Code, Refusal};
use crate::limits::MAX_INCOMPATIBILITIES;
use crate::route::Draft;
use crate::state::Version;

impl Call<'_> {
    /// Compares with one version, or without a number as a registration would.
    pub fn check(&self, subject: &str, draft: &Draft, number: Option<i32>, verbose: bool) -> Answer {
        self.authorize(Act::Read, subject)?;
        let versions = match number {
            None => self.state.live_versions(subject).collect(),
            Some(LATEST) => self.state.version(subject, LATEST).into_iter().collect(),
            Some(number) => {
                let version = self
                    .state
                    .version(subject, number)
                    .filter(|version| !version.is_deleted);
                vec![version.ok_or_else(|| version_not_found(number))?]
            }
        };
        let compared = self.candidate(subject, draft).and_then(|candidate| {
            self.parsed_as_new(&candidate)?;
            self.incompatibilities(&candidate, &self.completed_extras(&candidate), versions)
        });
        let reasons = match compared {
            Err(refusal) if verbose && refusal.code == Code::InvalidSchema => vec![refusal.message],
            other => other?,
        };
        let mut answer = json!({ "is_compatible": reasons.is_empty() });
        if verbose {
            answer["messages"] = reasons.into();
        }
        Ok(Reply::json(&answer))
    }

    /// The reasons against the newest of `versions`, which are ascending, that does not fit.
    pub fn incompatibilities(
        &self,
        candidate: &Candidate<'_>,
        extras: &Extras,
        mut versions: Vec<Version>,
    ) -> Result<Vec<String>, Refusal> {
        let (level, policy) = (candidate.config.level(), candidate.config.policy());
        if level == "NONE" {
            return Ok(Vec::new());
        }
        if let Some(group) = candidate.config.text("compatibilityGroup") {
            versions.retain(|old| {
                self.state.content(old.schema).extras().property(group) == extras.property(group)
            });
        }
        let new = self.parsed(candidate)?;
        let count = if level.ends_with("_TRANSITIVE") {
            usize::MAX
        } else {
            1
        };
        for Version { number, schema, .. } in versions.into_iter().rev().take(count) {
            self.parser.charge(new.text.len())?;
            let old = self.parser.stored(schema).map_err(|refusal| {
                refusal.code.because(format!(
                    "Version {number} cannot be compared: {}",
                    refusal.message
                ))
            })?;
            let mut reasons = Vec::new();
            if !level.starts_with("FORWARD") {
                let found = new.schema.reads(&old, policy).into_iter();
                reasons.extend(
                    found.map(|why| format!("the new schema cannot read records of version {number}: {why}")),
                );
            }
            if !level.starts_with("BACKWARD") {
                let found = old.reads(&new.schema, policy).into_iter();
                reasons.extend(
                    found.map(|why| format!("version {number} cannot read records of the new schema: {why}")),
                );
            }
            if !reasons.is_empty() {
                let shortened = |reason| Code::Incompatible.because(reason).message;
                return Ok(reasons
                    .into_iter()
                    .take(MAX_INCOMPATIBILITIES)
                    .map(shortened)
                    .collect());
            }
        }
        Ok(Vec::new())
    }
}
