//! The mirrors' part of a cluster's health.
//!
//! Subjects hold no lag or offset. They would change all the time, and `cluster health --watch` prints each change.

use mirror::{Lag, LinkStatus, State, TopicStatus};
use serde_json::{Value, json};

use crate::is_lasting_stop;

/// Far above the lag of a link that keeps up, and the limit of the alert `RinglogMirrorBehind`.
const LAG_SECONDS_MAX: f64 = 300.0;

/// How far a link is behind its source.
#[derive(Debug, Clone, PartialEq)]
pub struct MirrorLag {
    pub link: String,
    pub state: State,
    pub lag: Lag,
}

impl MirrorLag {
    pub fn of(status: &LinkStatus) -> MirrorLag {
        MirrorLag {
            link: status.link.name.clone(),
            state: status.state,
            lag: status.lag(),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let mut json = json!({"link": self.link, "state": self.state});
        self.lag.write_to(&mut json);
        json
    }
}

pub(super) fn stopped(links: &[LinkStatus]) -> impl Iterator<Item = String> {
    topics(links, has_lasting_stop)
}

pub(super) fn stray_writes(links: &[LinkStatus]) -> impl Iterator<Item = String> {
    topics(links, |topic| !topic.stray_writes.is_empty())
}

/// The links with problems that their copy retries by itself, with the kinds.
pub(super) fn troubled(links: &[LinkStatus]) -> impl Iterator<Item = String> {
    links.iter().filter_map(|status| {
        let of_topics = status.topics.iter().filter_map(|topic| topic.problem.as_ref());
        let all = status
            .problems
            .iter()
            .map(|found| &found.problem)
            .chain(of_topics);
        let mut kinds = Vec::from_iter(
            all.map(|problem| problem.kind)
                .filter(|kind| !is_lasting_stop(*kind)),
        );
        kinds.sort_unstable();
        kinds.dedup();
        let names = Vec::from_iter(kinds.into_iter().map(crate::problem_name));
        (!names.is_empty()).then(|| format!("{} ({})", status.link.name, names.join(", ")))
    })
}

pub(super) fn behind(links: &[LinkStatus]) -> impl Iterator<Item = String> {
    let late = links.iter().filter(|status| status.lag_seconds > LAG_SECONDS_MAX);
    late.map(|status| match status.link.is_paused {
        true => format!("{} (paused)", status.link.name),
        false => status.link.name.clone(),
    })
}

fn has_lasting_stop(topic: &TopicStatus) -> bool {
    topic
        .problem
        .as_ref()
        .is_some_and(|problem| is_lasting_stop(problem.kind))
}

fn topics(links: &[LinkStatus], is_meant: fn(&TopicStatus) -> bool) -> impl Iterator<Item = String> {
    links.iter().flat_map(move |status| {
        let found = status.topics.iter().filter(move |topic| is_meant(topic));
        found.map(move |topic| format!("{} of link {}", topic.name, status.link.name))
    })
}
