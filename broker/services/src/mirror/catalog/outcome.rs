//! The results of a pass over the source's catalog.

use std::collections::{BTreeMap, BTreeSet};

use client::AskError;
use mirror::{Omission, Problem, TopicProblem, summarize_omissions, summarize_problems};
use types::LeanCollect;

use crate::mirror::source::{lacks_api, problem_of};

/// The result of [`super::sync_topics`].
#[derive(Debug, Default)]
pub struct TopicsOutcome {
    /// Each selected topic has a mirror, and each change has been made. A mirror without a source does not count.
    pub is_complete: bool,
    /// The selected topics of the source that had no mirror when the pass began.
    pub unmirrored: BTreeSet<String>,
    /// The mirrors whose configs this pass has read, and which now have the source's configs and partitions.
    pub current: BTreeSet<String>,
    /// A request to the source has failed as a whole, so the caller connects anew.
    pub has_lost_source: bool,
    pub(super) problems: Vec<TopicProblem>,
    /// By topic. `None`: this pass has not read the topic's configs.
    pub(super) findings: BTreeMap<String, Option<ConfigFindings>>,
}

/// The problem and the omissions of one topic. A pass finds them only if it reads the topic's configs.
#[derive(Clone, Debug, Default)]
pub(super) struct ConfigFindings {
    pub problem: Option<Problem>,
    pub omissions: Vec<Omission>,
}

/// The result of [`super::sync_access`].
#[derive(Debug, Default)]
pub struct AccessOutcome {
    /// Problems that concern the whole link.
    pub problems: Vec<TopicProblem>,
    pub omissions: Vec<Omission>,
    /// The ACLs and quotas that can be copied are those of the source.
    pub is_complete: bool,
    /// The ACLs are unknown, or another request has failed as a whole. The caller connects anew, and a promotion waits.
    pub has_lost_source: bool,
}

impl TopicsOutcome {
    /// Keeps what the previous pass knew about the configs that this one has not read. Otherwise the status would flicker.
    pub fn inherit(&mut self, earlier: &TopicsOutcome) {
        for (name, findings) in &mut self.findings {
            if findings.is_none() {
                *findings = earlier.findings.get(name).cloned().flatten();
            }
        }
    }

    /// Only the first topics that share a problem are listed.
    pub fn problems(&self) -> Vec<TopicProblem> {
        let of_configs = self.findings.iter().filter_map(|(name, findings)| {
            Some(TopicProblem {
                topic: Some(name.clone()),
                problem: findings.as_ref()?.problem.clone()?,
            })
        });
        summarize_problems(self.problems.iter().cloned().chain(of_configs))
    }

    /// One problem of each topic.
    pub(super) fn problems_by_topic(&self) -> BTreeMap<&str, &Problem> {
        let of_configs = self.findings.iter();
        let of_configs =
            of_configs.filter_map(|(name, found)| Some((name.as_str(), found.as_ref()?.problem.as_ref()?)));
        let others = self.problems.iter();
        of_configs
            .chain(others.filter_map(|found| Some((found.topic.as_deref()?, &found.problem))))
            .lean_collect()
    }

    /// Only the first topics that share an omission are listed.
    pub fn omissions(&self) -> Vec<Omission> {
        let findings = self.findings.values().flatten();
        summarize_omissions(findings.flat_map(|findings| &findings.omissions))
    }

    pub(super) fn report(&mut self, topic: Option<&str>, problem: Problem) {
        let topic = topic.map(str::to_owned);
        self.problems.push(TopicProblem { topic, problem });
    }

    /// Records a problem that leaves work undone.
    pub(super) fn fail(&mut self, topic: Option<&str>, problem: Problem) {
        self.is_complete = false;
        self.report(topic, problem);
    }

    /// Records a problem that stays until the topic's configs are read again.
    pub(super) fn fail_configs(&mut self, topic: &str, problem: Problem) {
        self.is_complete = false;
        self.current.remove(topic);
        self.findings_of(topic).problem = Some(problem);
    }

    pub(super) fn lose_source(&mut self, error: &AskError) {
        self.has_lost_source = true;
        self.fail(None, problem_of(error));
    }

    pub(super) fn findings_of(&mut self, topic: &str) -> &mut ConfigFindings {
        let findings = self.findings.entry(topic.to_owned()).or_default();
        findings.get_or_insert_default()
    }
}

impl AccessOutcome {
    pub(super) fn fail(&mut self, problem: Problem) {
        self.is_complete = false;
        self.problems.push(TopicProblem { topic: None, problem });
    }

    /// Records why the source has not listed its quotas. The copies here stay as they are.
    pub(super) fn fail_to_list_quotas(&mut self, error: &AskError) {
        if lacks_api(error) {
            let reason = "The source has no API that lists them. Set them here.";
            self.omissions.push(Omission::of_link("quotas", reason));
        } else {
            self.has_lost_source |= error.code().is_none();
            self.fail(problem_of(error));
        }
    }
}
