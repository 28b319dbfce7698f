//! The result of one round.

use std::collections::BTreeSet;
use std::fmt::Display;

use client::AskError;
use mirror::{LaggingPartition, Omission, Problem, ProblemKind};
use types::ErrorCode;

use crate::mirror::source::problem_of;

/// One cause can hit thousands of groups.
pub(super) const OMISSIONS_MAX: usize = 20;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupsOutcome {
    /// Every group that has not moved has the offsets that the source had when the round began, except for `lacking_topics`.
    pub is_complete: bool,
    /// The topics of single groups that have failed. Other topics can be promoted.
    pub lacking_topics: BTreeSet<String>,
    /// Groups whose offsets follow the source.
    pub copied_count: u32,
    /// Groups that have run on this cluster, by id.
    pub moved: Vec<String>,
    /// Groups with members in both clusters, by id.
    pub in_both_clusters: Vec<String>,
    /// A partition that keeps the failover offsets from advancing.
    pub held_back_by: Option<LaggingPartition>,
    /// Why the round is not complete, with one example for each remedy. An election is not reported unless it lasts.
    pub problems: Vec<Problem>,
    /// Group configs and metadata strings that this cluster does not accept.
    pub omissions: Vec<Omission>,
    /// A connection to the source has failed, so the caller connects anew.
    pub has_lost_source: bool,
    /// Some group of this cluster has members.
    pub(super) has_local_members: bool,
    /// A group that follows had no commit that is marked as copied.
    pub(super) has_unmarked_copies: bool,
    /// Problems that usually end by themselves.
    pub(super) delays: Vec<Problem>,
}

impl GroupsOutcome {
    pub fn has_all_topics(&self) -> bool {
        self.is_complete && self.lacking_topics.is_empty()
    }

    /// Records the failure of one group, which has offsets only for these topics.
    pub(super) fn confine<'a>(
        &mut self,
        group: &str,
        topics: impl Iterator<Item = &'a String>,
        fail: impl FnOnce(&mut GroupsOutcome),
    ) {
        let is_complete = self.is_complete;
        self.for_group(group, fail);
        self.is_complete = is_complete;
        self.lacking_topics.extend(topics.cloned());
    }

    /// Marks the problems that `fail` adds, so that only users who may describe the group see its name.
    pub(super) fn for_group(&mut self, group: &str, fail: impl FnOnce(&mut GroupsOutcome)) {
        let (problem_count, delay_count) = (self.problems.len(), self.delays.len());
        fail(self);
        let problems = self.problems.iter_mut().skip(problem_count);
        for problem in problems.chain(self.delays.iter_mut().skip(delay_count)) {
            problem.group = Some(group.to_owned());
        }
    }

    pub(super) fn fail(&mut self, problem: Problem) {
        self.is_complete = false;
        add(&mut self.problems, problem);
    }

    pub(super) fn delay(&mut self, problem: Problem) {
        self.is_complete = false;
        add(&mut self.delays, problem);
    }

    pub(super) fn fail_at_source(&mut self, error: &AskError) {
        self.has_lost_source |= error.code().is_none();
        match error.is_retriable() {
            true => self.delay(problem_of(error)),
            false => self.fail(problem_of(error)),
        }
    }

    /// Records a failure in this cluster. `group` is given if the failure concerns one group; only users who may describe that
    /// group then see its name.
    pub(super) fn fail_here(&mut self, group: Option<&str>, error: &AskError) {
        let problem = match (group, error) {
            // The error's text can name a topic, which a user who may describe the group need not see.
            (Some(group), AskError::Refused { code, .. }) => local_problem(&format!("group {group}: {code}")),
            _ => local_problem(error),
        };
        let problem = Problem {
            group: group.map(str::to_owned),
            ..problem
        };
        match error.code() {
            // A member has just joined. The next round finds that the group has moved.
            Some(ErrorCode::NonEmptyGroup) => self.is_complete = false,
            Some(ErrorCode::GroupIdNotFound) => self.fail(Problem {
                remedy: "Only one of the clusters has a share group of this name. Delete the group here with `ringlog group delete`."
                    .to_owned(),
                ..problem
            }),
            _ if error.is_retriable() => self.delay(problem),
            _ => self.fail(problem),
        }
    }

    pub(super) fn omit(&mut self, omission: Omission) {
        if self.omissions.len() < OMISSIONS_MAX && !self.omissions.contains(&omission) {
            self.omissions.push(omission);
        }
    }
}

pub(super) fn local_problem(error: &impl Display) -> Problem {
    let error = error.to_string();
    Problem::new(
        ProblemKind::Other,
        format!(
            "This cluster cannot read or store the offsets of groups: {}.",
            error.trim_end_matches('.')
        ),
        "The link retries by itself. If the problem stays, run `ringlog cluster health`.",
    )
}

fn add(problems: &mut Vec<Problem>, problem: Problem) {
    if problems.iter().all(|known| known.remedy != problem.remedy) {
        problems.push(problem);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the status names a group to a user who may not describe it, or hides a problem of the whole link.
    #[test]
    fn only_the_problems_of_a_group_are_marked_with_it() {
        let problem = |remedy: &str| Problem::new(ProblemKind::Other, "Broken.", remedy);
        let mut outcome = GroupsOutcome::default();
        outcome.fail(problem("Restart."));
        outcome.for_group("a", |outcome| outcome.fail(problem("Delete.")));
        outcome.confine("b", std::iter::empty(), |outcome| outcome.delay(problem("Wait.")));
        let all = outcome.problems.iter().chain(&outcome.delays);
        let groups = Vec::from_iter(all.map(|problem| problem.group.as_deref()));
        assert_eq!(groups, [None, Some("a"), Some("b")]);
    }

    #[test]
    fn a_refusal_in_this_cluster_names_no_topic() {
        let mut outcome = GroupsOutcome::default();
        let refusal = client::refused(
            "group a, b, salaries-0",
            ErrorCode::OffsetMetadataTooLarge.code(),
            None,
        );
        outcome.fail_here(Some("a, b"), &refusal.unwrap_err());
        assert_eq!(outcome.problems[0].group.as_deref(), Some("a, b"));
        let cause = &outcome.problems[0].cause;
        assert!(
            cause.contains("group a, b: OFFSET_METADATA_TOO_LARGE") && !cause.contains("salaries"),
            "{cause}"
        );
    }

    /// Breaks in production: a missing ACL fills the status with thousands of lines, or each election raises an alert.
    #[test]
    fn one_cause_is_one_problem_and_an_election_is_none() {
        let refusal = |group: usize, code: ErrorCode| {
            client::refused(format!("group {group}"), code.code(), None).unwrap_err()
        };
        let mut outcome = GroupsOutcome {
            is_complete: true,
            ..GroupsOutcome::default()
        };
        outcome.fail_here(Some("0"), &refusal(0, ErrorCode::NotCoordinator));
        outcome.fail_here(Some("0"), &refusal(0, ErrorCode::NonEmptyGroup));
        assert!(!outcome.is_complete && outcome.problems.is_empty());
        for group in 0..100 {
            outcome.fail_at_source(&refusal(group, ErrorCode::GroupAuthorizationFailed));
        }
        let kinds: Vec<ProblemKind> = outcome.problems.iter().map(|problem| problem.kind).collect();
        assert_eq!(kinds, [ProblemKind::Denied]);
        assert!(!outcome.has_lost_source);
    }
}
