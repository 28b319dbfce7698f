//! What the loops of each link have found. The status, the metrics, `/health` and the log show it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::sync::{Mutex, MutexGuard};

use config::MirrorLink;
use mirror::{GroupsStatus, Omission, ProblemKind, StrayWrite, TopicProblem, UpkeepStatus, strays};
use node::metrics::Snapshot;
use reactor::Instant;
use reactor::sync::lock;
use types::printable;

use super::task::View;

/// Lines that one change writes to the log. A missing ACL can hit all topics at once, and the status lists them all.
const LOGGED_MAX: usize = 10;

/// By the name of the link. Empty unless this broker is the controller.
#[derive(Default)]
pub struct Board(Mutex<BTreeMap<String, Findings>>);

/// A loop of the upkeep. Each replaces only its own findings.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Topics,
    Access,
    Groups,
    Promotions,
    Failovers,
}

/// The stray writes of one topic.
#[derive(Clone)]
pub(super) struct Strays {
    pub is_failover: bool,
    pub writes: Vec<StrayWrite>,
}

#[derive(Default)]
struct Findings {
    /// When the upkeep began on this broker.
    began: Instant,
    is_paused: bool,
    is_promoted: bool,
    problems: BTreeMap<Part, Vec<TopicProblem>>,
    omissions: BTreeMap<Part, Vec<Omission>>,
    waits_for: BTreeMap<Part, Vec<(String, String)>>,
    strays: BTreeMap<String, Strays>,
    groups: GroupsStatus,
    /// When the last complete round of groups began.
    groups_copied_at: Option<Instant>,
}

impl Board {
    pub fn status(&self, link: &str) -> UpkeepStatus {
        let status = |findings: &Findings| findings.status(reactor::now());
        self.links().get(link).map(status).unwrap_or_default()
    }

    pub fn collect(&self, out: &mut Snapshot) {
        for (link, findings) in self.links().iter() {
            let labels = [("link", link.as_str())];
            let stray_counts = findings
                .strays
                .values()
                .map(|topic| strays::record_count(&topic.writes));
            for (name, help, value) in [
                (
                    "mirror_paused",
                    "1 while the link is paused.",
                    u64::from(findings.is_paused),
                ),
                (
                    "mirror_problems",
                    "Problems of the link and its topics, without those of single partitions.",
                    findings.problems().len() as u64,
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
            if !findings.is_promoted {
                let age =
                    reactor::now().saturating_since(findings.groups_copied_at.unwrap_or(findings.began));
                out.gauge(
                    "mirror_group_offsets_age_seconds",
                    "Time since the last complete copy of the offsets of groups began.",
                    &labels,
                    age.as_secs_f64(),
                );
            }
        }
    }

    /// For each link, one line about its problems and one about its stray writes.
    pub fn warnings(&self) -> String {
        let mut lines = String::new();
        for (link, findings) in self.links().iter() {
            let problems = findings.problems();
            let of_problems = problems
                .first()
                .map(|first| format!("{} problem(s), such as: {}", problems.len(), first.problem.cause));
            let of_strays = findings.strays.values().next().map(|first| {
                format!(
                    "stray writes in {} topic(s): {}",
                    findings.strays.len(),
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
    pub(super) fn follow(&self, view: &View) {
        let mut links = self.links();
        let findings = links.entry(view.link.name.clone()).or_insert_with(|| Findings {
            began: reactor::now(),
            ..Findings::default()
        });
        findings.is_paused = view.link.is_paused;
        findings.is_promoted = view.is_promoted;
    }

    pub(super) fn remove(&self, link: &str) {
        self.links().remove(link);
    }

    /// Logs the problems that are new. `omissions`: `None` if the round has not found out.
    pub(super) fn report(
        &self,
        link: &MirrorLink,
        part: Part,
        problems: Vec<TopicProblem>,
        omissions: Option<Vec<Omission>>,
    ) {
        self.change(link, |findings| {
            // A cause may name an address or a time, which changes with each attempt.
            let key = |found: &TopicProblem| (found.topic.clone(), found.problem.kind);
            let known = BTreeSet::from_iter(findings.problems().into_iter().map(key));
            findings.problems.insert(part, problems);
            findings
                .omissions
                .extend(omissions.map(|omissions| (part, omissions)));
            let new = findings
                .problems()
                .into_iter()
                .filter(|found| !known.contains(&key(found)));
            for TopicProblem { topic, problem } in new.take(LOGGED_MAX) {
                let (topic, problem) = (topic.as_deref(), problem.to_string());
                tracing::warn!(link = link.name, topic, problem, "a link has a problem");
            }
        });
    }

    pub(super) fn set_waits(&self, link: &MirrorLink, part: Part, waits_for: Vec<(String, String)>) {
        self.change(link, |findings| drop(findings.waits_for.insert(part, waits_for)));
    }

    /// `complete_since`: when the round began, if it has copied everything.
    pub(super) fn set_groups(
        &self,
        link: &MirrorLink,
        groups: GroupsStatus,
        complete_since: Option<Instant>,
    ) {
        self.change(link, |findings| {
            findings.groups = groups;
            findings.groups_copied_at = complete_since.or(findings.groups_copied_at);
        });
    }

    pub(super) fn strays(&self, link: &MirrorLink) -> BTreeMap<String, Strays> {
        let strays = |findings: &Findings| findings.strays.clone();
        self.links().get(&link.name).map(strays).unwrap_or_default()
    }

    /// Logs the topics whose alarm is new.
    pub(super) fn set_strays(&self, link: &MirrorLink, found: BTreeMap<String, Strays>) {
        self.change(link, |findings| {
            let new = found
                .iter()
                .filter(|(topic, _)| !findings.strays.contains_key(*topic));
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
            findings.strays = found;
        });
    }

    fn change(&self, link: &MirrorLink, change: impl FnOnce(&mut Findings)) {
        if let Some(findings) = self.links().get_mut(&link.name) {
            change(findings);
        }
    }

    fn links(&self) -> MutexGuard<'_, BTreeMap<String, Findings>> {
        lock(&self.0)
    }
}

impl Strays {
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

impl Findings {
    fn status(&self, now: Instant) -> UpkeepStatus {
        let stray_writes = self
            .strays
            .iter()
            .flat_map(|(topic, strays)| strays.writes.iter().map(move |write| (topic.clone(), *write)));
        UpkeepStatus {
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

    /// Those of the link come first.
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
        let mut findings = Findings {
            problems: BTreeMap::from([
                (Part::Topics, vec![found(ProblemKind::Unreachable, "Refused.")]),
                (Part::Access, vec![denied.clone()]),
                (
                    Part::Groups,
                    vec![found(ProblemKind::Unreachable, "Timeout."), denied.clone()],
                ),
            ]),
            ..Findings::default()
        };
        assert_eq!(findings.problems().len(), 2);
        findings.is_promoted = true;
        assert_eq!(findings.problems(), [&denied]);
    }
}
