//! The outcome of a check. It follows from the [`Facts`] alone.

use config::{Check, Finding};
use serde_json::{Value, json};

use super::facts::Facts;
use super::{findings, unknowns};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckOutcome {
    pub check: Check,
    pub findings: Vec<Finding>,
    /// The facts that the check lacks, with the way to get them.
    pub unknowns: Vec<Finding>,
    /// Why the check does not apply to this cluster.
    pub exemption: Option<&'static str>,
}

/// From the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckStatus {
    /// The check does not apply to this cluster.
    Skipped,
    Passed,
    /// The check has found no problem, but lacks some of its facts.
    Unknown,
    Failed,
}

impl CheckStatus {
    pub fn name(self) -> &'static str {
        match self {
            CheckStatus::Skipped => "skipped",
            CheckStatus::Passed => "passed",
            CheckStatus::Unknown => "unknown",
            CheckStatus::Failed => "failed",
        }
    }
}

impl CheckOutcome {
    pub(super) fn all(facts: &Facts) -> Vec<CheckOutcome> {
        let findings = findings::all(facts);
        let outcome = |check: Check| {
            let own = findings.iter().filter(|finding| finding.check == check);
            CheckOutcome {
                check,
                findings: merged(own.cloned()),
                unknowns: merged(unknowns::of(check, facts)),
                exemption: exemption(check, facts),
            }
        };
        Check::ALL.into_iter().map(outcome).collect()
    }

    pub fn status(&self) -> CheckStatus {
        if !self.findings.is_empty() {
            CheckStatus::Failed
        } else if !self.unknowns.is_empty() {
            CheckStatus::Unknown
        } else if self.exemption.is_some() {
            CheckStatus::Skipped
        } else {
            CheckStatus::Passed
        }
    }

    pub fn to_json(&self) -> Value {
        let object = |finding: &Finding| {
            json!({
                "code": finding.code,
                "problem": finding.problem,
                "subjects": finding.subjects,
                "action": finding.action,
            })
        };
        json!({
            "check": self.check.name(),
            "status": self.status().name(),
            "findings": Value::from_iter(self.findings.iter().map(object)),
            "unknowns": Value::from_iter(self.unknowns.iter().map(object)),
        })
    }
}

fn exemption(check: Check, facts: &Facts) -> Option<&'static str> {
    match check {
        Check::Quorum if matches!(facts.seen.store.as_deref(), Some("etcd" | "zookeeper")) => {
            Some("etcd or ZooKeeper has the metadata; check it with its own tools")
        }
        Check::Backup
            if facts
                .known_setups()
                .all(|(_, setup)| setup.local_topics.is_none()) =>
        {
            Some("the brokers have no ringlog.remote.url")
        }
        _ => None,
    }
}

/// Joins the subjects of findings that are otherwise equal, so that a problem of many brokers or topics is told once.
fn merged(findings: impl IntoIterator<Item = Finding>) -> Vec<Finding> {
    let mut all: Vec<Finding> = Vec::new();
    for finding in findings {
        let is_same = |other: &Finding| other.problem == finding.problem && other.action == finding.action;
        match all.iter().position(is_same) {
            Some(at) => all[at].subjects.extend(finding.subjects),
            None => all.push(finding),
        }
    }
    all
}
