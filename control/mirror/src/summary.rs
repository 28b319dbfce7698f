//! Short texts about many topics. A report with one line for each of 10,000 topics would hide its other lines.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use crate::{Omission, Problem, TopicProblem};

/// Names that a sentence lists.
const LISTED_MAX: usize = 3;
/// Topics that are each listed with the same problem.
const SAME_PROBLEMS_MAX: usize = 10;

impl Omission {
    pub fn of_link(what: impl Into<String>, reason: impl Into<String>) -> Omission {
        Omission {
            topic: None,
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

/// Lists an omission that several topics share once.
pub fn summarize_omissions<'a>(omissions: impl IntoIterator<Item = &'a Omission>) -> Vec<Omission> {
    let mut shared: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
    for Omission { topic, what, reason } in omissions {
        let topics = shared.entry((what.as_str(), reason.as_str())).or_default();
        topics.extend(topic.as_deref());
    }
    let summary = shared
        .into_iter()
        .map(|((what, reason), topics)| match topics.first() {
            None => Omission::of_link(what, reason),
            Some(topic) if topics.len() == 1 => Omission::of_topic(topic, what, reason),
            Some(_) => Omission::of_link(format!("{what} of the topics {}", listed(&topics)), reason),
        });
    summary.collect()
}

/// Lists a problem that many topics share once, as a problem of the link.
pub fn summarize_problems(problems: impl IntoIterator<Item = TopicProblem>) -> Vec<TopicProblem> {
    let mut shared: BTreeMap<Problem, BTreeSet<Option<String>>> = BTreeMap::new();
    for TopicProblem { topic, problem } in problems {
        shared.entry(problem).or_default().insert(topic);
    }
    let mut summary = Vec::new();
    for (mut problem, topics) in shared {
        if topics.len() > SAME_PROBLEMS_MAX {
            let topics = listed(topics.iter().flatten());
            problem.cause = format!("{} This concerns the topics {topics}.", problem.cause);
            summary.push(TopicProblem { topic: None, problem });
        } else {
            summary.extend(topics.into_iter().map(|topic| TopicProblem {
                topic,
                problem: problem.clone(),
            }));
        }
    }
    summary.sort();
    summary
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProblemKind;

    /// Breaks in production: a vendor's config on every topic buries the one omission that matters.
    #[test]
    fn shared_omissions_are_listed_once() {
        let common = ["a", "b", "c", "d", "e"].map(|topic| Omission::of_topic(topic, "config x", "Unknown."));
        let single = Omission::of_topic("b", "config y", "Invalid.");
        let expected = [
            Omission::of_link("config x of the topics a, b, c and 2 more", "Unknown."),
            single.clone(),
        ];
        assert_eq!(summarize_omissions(common.iter().chain([&single])), expected);
    }

    /// Breaks in production: one missing ACL makes a status of megabytes, or a few topics lose their problem.
    #[test]
    fn only_problems_of_many_topics_become_one() {
        let of_topics = |count: usize| {
            summarize_problems((0..count).map(|number| TopicProblem {
                topic: Some(format!("t{number:02}")),
                problem: Problem::new(ProblemKind::Denied, "Denied.", "Allow it."),
            }))
        };
        assert_eq!(of_topics(SAME_PROBLEMS_MAX).len(), SAME_PROBLEMS_MAX);
        let many = of_topics(50);
        assert_eq!((many.len(), &many[0].topic), (1, &None));
        assert_eq!(
            many[0].problem.cause,
            "Denied. This concerns the topics t00, t01, t02 and 47 more."
        );
    }
}
