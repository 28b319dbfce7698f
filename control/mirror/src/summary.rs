//! Short texts about many topics. A report with one line for each of 10,000 topics would hide its other lines.
//!
//! A summary names a topic only in the field `topic`, by which the status omits the topics that a user may not describe.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use crate::{Omission, Problem, TopicProblem};

/// Names that a sentence lists.
const LISTED_MAX: usize = 3;
/// Topics that are each listed with the same problem or omission.
const SAME_TOPICS_MAX: usize = 10;

impl Omission {
    pub fn of_link(what: impl Into<String>, reason: impl Into<String>) -> Omission {
        Omission {
            topic: None,
            group: None,
            what: what.into(),
            reason: reason.into(),
        }
    }

    pub fn of_topic(topic: &str, what: impl Into<String>, reason: impl Into<String>) -> Omission {
        Omission {
            topic: Some(topic.to_owned()),
            ..Omission::of_link(what, reason)
        }
    }

    /// An omission that concerns a group. Only users who may describe the group see it.
    pub fn of_group(group: &str, what: &str, reason: impl Into<String>) -> Omission {
        Omission {
            group: Some(group.to_owned()),
            ..Omission::of_link(format!("{what} of group {group}"), reason)
        }
    }
}

/// `a, b, c and 7 more`.
pub fn listed<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut items = items.into_iter();
    let first = items.by_ref().take(LISTED_MAX);
    let first: Vec<String> = first.map(|item| item.to_string()).collect();
    match items.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// Lists the first topics that share an omission. An omission of the link counts all of them, if there are more.
pub fn summarize_omissions<'a>(omissions: impl IntoIterator<Item = &'a Omission>) -> Vec<Omission> {
    let mut shared: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
    for Omission {
        topic, what, reason, ..
    } in omissions
    {
        let topics = shared.entry((what.as_str(), reason.as_str())).or_default();
        topics.extend(topic.as_deref());
    }
    let mut summary = Vec::new();
    for ((what, reason), topics) in shared {
        if topics.is_empty() {
            summary.push(Omission::of_link(what, reason));
        } else if topics.len() > SAME_TOPICS_MAX {
            summary.push(Omission::of_link(
                format!("{what}, of {} topics in all", topics.len()),
                reason,
            ));
        }
        let first = topics.into_iter().take(SAME_TOPICS_MAX);
        summary.extend(first.map(|topic| Omission::of_topic(topic, what, reason)));
    }
    summary
}

/// Lists the first topics that share a problem. A problem of the link counts all of them, if there are more.
pub fn summarize_problems(problems: impl IntoIterator<Item = TopicProblem>) -> Vec<TopicProblem> {
    let mut shared: BTreeMap<Problem, BTreeSet<Option<String>>> = BTreeMap::new();
    for TopicProblem { topic, problem } in problems {
        shared.entry(problem).or_default().insert(topic);
    }
    let mut summary = Vec::new();
    for (mut problem, topics) in shared {
        summary.extend(topics.iter().take(SAME_TOPICS_MAX).map(|topic| TopicProblem {
            topic: topic.clone(),
            problem: problem.clone(),
        }));
        if topics.len() > SAME_TOPICS_MAX {
            let count = topics.iter().flatten().count();
            problem.cause = format!("{} This concerns {count} topics in all.", problem.cause);
            summary.push(TopicProblem { topic: None, problem });
        }
    }
    summary.sort();
    summary
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProblemKind;

    fn names(count: usize) -> impl Iterator<Item = String> {
        (0..count).map(|number| format!("t{number:02}"))
    }

    /// Breaks in production: a vendor's config on every topic buries the one omission that matters, or a text reveals hidden topics.
    #[test]
    fn only_the_first_topics_of_an_omission_are_listed() {
        let common =
            Vec::from_iter(names(50).map(|topic| Omission::of_topic(&topic, "config x", "Unknown.")));
        let single = Omission::of_topic("t40", "config y", "Invalid.");
        let mut expected = vec![Omission::of_link("config x, of 50 topics in all", "Unknown.")];
        expected.extend_from_slice(&common[..SAME_TOPICS_MAX]);
        expected.push(single.clone());
        assert_eq!(summarize_omissions(common.iter().chain([&single])), expected);
        assert_eq!(summarize_omissions(&common[..2]), common[..2]);
    }

    /// Breaks in production: one missing ACL makes a status of megabytes, or a text reveals topics that the user may not describe.
    #[test]
    fn only_the_first_topics_of_a_problem_are_listed() {
        let of_topics = |count: usize| {
            summarize_problems(names(count).map(|topic| TopicProblem {
                topic: Some(topic),
                problem: Problem::new(ProblemKind::Denied, "Denied.", "Allow it."),
            }))
        };
        let (few, many) = (of_topics(SAME_TOPICS_MAX), of_topics(50));
        assert_eq!(few.len(), SAME_TOPICS_MAX);
        assert_eq!(many[1..], few);
        assert_eq!(
            (&many[0].topic, many[0].problem.cause.as_str()),
            (&None, "Denied. This concerns 50 topics in all.")
        );
    }
}
