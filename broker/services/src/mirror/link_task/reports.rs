//! The latest result of each link's loops. The status, the metrics, `/health` and the log show it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::sync::{Mutex, MutexGuard};

use config::MirrorLink;
use mirror::{GroupsStatus, LinkTaskStatus, Omission, ProblemKind, StrayWrite, TopicProblem, strays};
use node::metrics::Snapshot;
use reactor::Instant;
use reactor::sync::lock;
use types::printable;

use super::task::LinkView;

/// Lines that one change writes to the log. A missing ACL can hit all topics at once, and the status lists them all.
const LOGGED_MAX: usize = 10;

/// By the name of the link. Empty unless this broker is the controller.
#[derive(Default)]
pub struct LinkReports(Mutex<BTreeMap<String, LinkReport>>);

/// A loop of the link's task. Each replaces only its own findings.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subtask {
    Topics,
    Access,
    Groups,
    Promotions,
    Failovers,
}

/// The stray writes of one topic.
#[derive(Clone)]
pub(super) struct TopicStrayWrites {
    pub is_failover: bool,
    pub writes: Vec<StrayWrite>,
}

#[derive(Default)]
struct LinkReport {
    /// When the link's task began on this broker.
    began: Instant,
    is_paused: bool,
    is_promoted: bool,
    problems: BTreeMap<Subtask, Vec<TopicProblem>>,
    omissions: BTreeMap<Subtask, Vec<Omission>>,
    waits_for: BTreeMap<Subtask, Vec<(String, String)>>,
    strays: BTreeMap<String, TopicStrayWrites>,
    groups: GroupsStatus,
    /// When the last complete round of groups began.
    groups_copied_at: Option<Instant>,
    /// Since when the offsets for a failover have not advanced, because a partition lags.
    held_back_since: Option<Instant>,
}

impl LinkReports {
    pub fn status(&self, link: &str) -> LinkTaskStatus {
        let status = |report: &LinkReport| report.status(reactor::now());
        self.links().get(link).map(status).unwrap_or_default()
    }

    pub fn collect(&self, out: &mut Snapshot) {
        for (link, report) in self.links().iter() {
            let labels = [("link", link.as_str())];
            let stray_counts = report
                .strays
                .values()
                .map(|topic| strays::record_count(&topic.writes));
            for (name, help, value) in [
                (
                    "mirror_paused",
                    "1 while the link is paused.",
                    u64::from(report.is_paused),
                ),
                (
                    "mirror_problems",
                    "Problems of the link and its topics, without those of single partitions.",
                    report.problems().len() as u64,
                ),
                (
                    "mirror_stray_records",
                    "Offsets that the source has beyond the ends at which its mirrors became writable.",
                    stray_counts.fold(0, u64::saturating_add),
                ),
            ] {
                out.gauge(name, help, &labels, value as f64);
            }
            // The source of a promoted link may be gone for good.
            if !report.is_promoted {
                let age = reactor::now().saturating_since(report.groups_copied_at.unwrap_or(report.began));
                out.gauge(
                    "mirror_group_offsets_age_seconds",
                    "Time since the last complete copy of the offsets of groups began.",
                    &labels,
                    age.as_secs_f64(),
                );
                let held_back = report
                    .held_back_since
                    .map(|since| reactor::now().saturating_since(since));
                out.gauge(
                    "mirror_held_back_seconds",
                    "Time for which a partition that lags, or an open transaction, has kept the group offsets of a failover from advancing.",
                    &labels,
                    held_back.unwrap_or_default().as_secs_f64(),
                );
            }
        }
    }

    /// For each link, one line about its problems and one about its stray writes.
    pub fn warnings(&self) -> String {
        let mut lines = String::new();
        for (link, report) in self.links().iter() {
            let problems = report.problems();
            let of_problems = problems
                .first()
                .map(|first| format!("{} problem(s), such as: {}", problems.len(), first.problem.cause));
            let of_strays = report.strays.values().next().map(|first| {
                format!(
                    "stray writes in {} topic(s): {}",
                    report.strays.len(),
                    first.meaning()
                )
            });
            for line in of_problems.into_iter().chain(of_strays) {
                let _strings_take_all = writeln!(lines, "mirror link {link} has {}", printable::line(&line));
            }
        }
        lines
    }

    /// Adds the link if it is new.
    pub(super) fn follow(&self, view: &LinkView) {
        let mut links = self.links();
        let report = links.entry(view.link.name.clone()).or_insert_with(|| LinkReport {
            began: reactor::now(),
            ..LinkReport::default()
        });
        report.is_paused = view.link.is_paused;
        report.is_promoted = view.is_promoted;
    }

    pub(super) fn remove(&self, link: &str) {
        self.links().remove(link);
    }

    /// Logs the problems that are new. `omissions`: `None` if the round has not found out.
    pub(super) fn report(
        &self,
        link: &MirrorLink,
        subtask: Subtask,
        problems: Vec<TopicProblem>,
        omissions: Option<Vec<Omission>>,
    ) {
        self.change(link, |report| {
            // A cause may name an address or a time, which changes with each attempt.
            let key = |found: &TopicProblem| (found.topic.clone(), found.problem.kind);
            let known = BTreeSet::from_iter(report.problems().into_iter().map(key));
            report.problems.insert(subtask, problems);
            report
                .omissions
                .extend(omissions.map(|omissions| (subtask, omissions)));
            let new = report
                .problems()
                .into_iter()
                .filter(|found| !known.contains(&key(found)));
            for TopicProblem { topic, problem } in new.take(LOGGED_MAX) {
                let (topic, problem) = (topic.as_deref(), problem.to_string());
                tracing::warn!(link = link.name, topic, problem, "a link has a problem");
            }
        });
    }

    pub(super) fn set_waits(&self, link: &MirrorLink, subtask: Subtask, waits_for: Vec<(String, String)>) {
        self.change(link, |report| drop(report.waits_for.insert(subtask, waits_for)));
    }

    /// `complete_since`: when the round began, if it has copied everything.
    pub(super) fn set_groups(
        &self,
        link: &MirrorLink,
        groups: GroupsStatus,
        complete_since: Option<Instant>,
    ) {
        self.change(link, |report| {
            let since = report.held_back_since.unwrap_or_else(reactor::now);
            report.held_back_since = groups.held_back_by.is_some().then_some(since);
            report.groups = groups;
            report.groups_copied_at = complete_since.or(report.groups_copied_at);
        });
    }

    pub(super) fn strays(&self, link: &MirrorLink) -> BTreeMap<String, TopicStrayWrites> {
        let strays = |report: &LinkReport| report.strays.clone();
        self.links().get(&link.name).map(strays).unwrap_or_default()
    }

    /// Logs the topics whose alarm is new.
    pub(super) fn set_strays(&self, link: &MirrorLink, found: BTreeMap<String, TopicStrayWrites>) {
        self.change(link, |report| {
            let new = found
                .iter()
                .filter(|(topic, _)| !report.strays.contains_key(*topic));
            for (topic, topic_strays) in new.take(LOGGED_MAX) {
                let record_count = strays::record_count(&topic_strays.writes);
                let meaning = topic_strays.meaning();
                tracing::warn!(
                    link = link.name,
                    topic = topic.as_str(),
                    record_count,
                    "stray writes: {meaning}"
                );
            }
            report.strays = found;
        });
    }

    fn change(&self, link: &MirrorLink, change: impl FnOnce(&mut LinkReport)) {
        if let Some(report) = self.links().get_mut(&link.name) {
            change(report);
        }
    }

    fn links(&self) -> MutexGuard<'_, BTreeMap<String, LinkReport>> {
        lock(&self.0)
    }
}

impl TopicStrayWrites {
    fn meaning(&self) -> &'static str {
        match self.is_failover {
            true => {
                "the source has records that never arrived here before the failover, or that were written there since"
            }
            false => {
                "a producer has written to the source after the promotion, and this cluster lacks those records"
            }
        }
    }
}

impl LinkReport {
    fn status(&self, now: Instant) -> LinkTaskStatus {
        let stray_writes = self
            .strays
            .iter()
            .flat_map(|(topic, strays)| strays.writes.iter().map(move |write| (topic.clone(), *write)));
        LinkTaskStatus {
            problems: self.problems().into_iter().cloned().collect(),
            waits_for: self.waits_for.values().flatten().cloned().collect(),
            stray_writes: stray_writes.collect(),
            groups: GroupsStatus {
                age_seconds: self
                    .groups_copied_at
                    .map(|at| now.saturating_since(at).as_secs_f64()),
                ..self.groups.clone()
            },
            omissions: self.omissions.values().flatten().cloned().collect(),
        }
    }

    /// The problems of the whole link come first.
    fn problems(&self) -> Vec<&TopicProblem> {
        use ProblemKind::{Authentication, ConfigFile, NoLeader, OtherCluster, SameCluster, Unreachable};
        let mut problems = Vec::from_iter(self.problems.values().flatten());
        // A paused link does not find out when a problem ends. The source of a promoted one may be switched off.
        problems.retain(|found| !(self.is_paused && found.topic.is_none()));
        problems.retain(|found| !(self.is_promoted && matches!(found.problem.kind, Unreachable | NoLeader)));
        problems.sort_unstable();
        // Each loop has its own connections, and they all fail for the same reason.
        problems.dedup_by(|next, first| {
            let kind = first.problem.kind;
            let is_of_connections = matches!(
                kind,
                ConfigFile | Unreachable | Authentication | SameCluster | OtherCluster
            );
            next == first || (is_of_connections && next.topic == first.topic && next.problem.kind == kind)
        });
        problems
    }
}

#[cfg(test)]
mod tests {
    use mirror::Problem;

    use super::*;

    /// Breaks in production: one outage counts as three problems, or the old cluster cannot be switched off without an alert.
    #[test]
    fn an_outage_is_one_problem_until_the_link_is_promoted() {
        let found = |kind, cause: &str| TopicProblem {
            topic: None,
            problem: Problem::new(kind, cause, "Repair it."),
        };
        let denied = found(ProblemKind::Denied, "No ACL.");
        let mut report = LinkReport {
            problems: BTreeMap::from([
                (Subtask::Topics, vec![found(ProblemKind::Unreachable, "Refused.")]),
                (Subtask::Access, vec![denied.clone()]),
                (
                    Subtask::Groups,
                    vec![found(ProblemKind::Unreachable, "Timeout."), denied.clone()],
                ),
            ]),
            ..LinkReport::default()
        };
        assert_eq!(report.problems().len(), 2);
        report.is_promoted = true;
        assert_eq!(report.problems(), [&denied]);
    }
}
