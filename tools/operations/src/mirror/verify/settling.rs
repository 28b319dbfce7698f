//! Tells the link's delay from a difference.
//!
//! Under load, the two clusters may never show the same value at once. So a value of the mirror is accepted when it lies between the
//! lowest and the highest that the source has shown since the first snapshot. Subjects that appear later are not compared.

use std::collections::{BTreeMap, BTreeSet};

use super::{Difference, MIRROR, SOURCE};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    PartitionCount(String),
    LogStart(String, i32),
    LogEnd(String, i32),
    StableOffset(String, i32),
    GroupOffset {
        group: String,
        topic: String,
        partition: i32,
    },
    /// An ACL, whose value is 1 if the cluster has it.
    Acl(String),
    /// A config that differs. Only the source has this subject, and only while both values stay.
    Config {
        topic: String,
        name: String,
        values: [String; 2],
    },
}

/// The values of both clusters. `None`: the cluster lacks the subject.
pub type Values = BTreeMap<Subject, [Option<i64>; 2]>;

/// The subjects that have differed in each snapshot so far.
pub struct Unsettled(Vec<Watched>);

struct Watched {
    subject: Subject,
    last: [Option<i64>; 2],
    source_min: Option<i64>,
    source_max: Option<i64>,
}

impl Unsettled {
    pub fn new(first_look: Values) -> Unsettled {
        let different = first_look
            .into_iter()
            .filter(|(_, both)| both[SOURCE] != both[MIRROR]);
        let watched = different.map(|(subject, last)| Watched {
            subject,
            last,
            source_min: last[SOURCE],
            source_max: last[SOURCE],
        });
        Unsettled(watched.collect())
    }

    pub fn handle_look(&mut self, look: &Values) {
        self.0.retain_mut(|one| {
            let before = one.last[MIRROR];
            one.last = look.get(&one.subject).copied().unwrap_or_default();
            one.source_min = one.source_min.min(one.last[SOURCE]);
            one.source_max = one.source_max.max(one.last[SOURCE]);
            // A first copy may take days, so it is enough that a log grows.
            let is_catching_up = matches!(one.subject, Subject::LogEnd(..)) && one.last[MIRROR] > before;
            !is_catching_up && !(one.source_min..=one.source_max).contains(&one.last[MIRROR])
        });
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The topics whose configs the next snapshot needs.
    pub fn topics_with_configs(&self) -> BTreeSet<String> {
        let topics = self.0.iter().filter_map(|one| match &one.subject {
            Subject::Config { topic, .. } => Some(topic.clone()),
            _ => None,
        });
        BTreeSet::from_iter(topics)
    }

    pub fn differences(&self) -> impl Iterator<Item = Difference> {
        self.0.iter().map(Watched::difference)
    }
}

impl Watched {
    fn difference(&self) -> Difference {
        let [source, mirror] = self
            .last
            .map(|value| value.map_or("missing".to_owned(), |value| value.to_string()));
        let values = |what: &str| format!("{what} is {source} on the source, and {mirror} here");
        match &self.subject {
            Subject::PartitionCount(topic) => match self.last {
                [_, None] => Difference::of_topic("topic", topic, "the source's topic has no mirror here"),
                [None, _] => Difference::of_topic(
                    "topic",
                    topic,
                    "the source lacks the topic, or hides it from this user",
                ),
                _ => Difference::of_topic("partitions", topic, &values("the number of partitions")),
            },
            Subject::LogStart(topic, index) => {
                Difference::of_partition("log_start", topic, *index, &values("the log start"))
            }
            Subject::LogEnd(topic, index) => {
                Difference::of_partition("log_end", topic, *index, &values("the log end"))
            }
            Subject::StableOffset(topic, index) => {
                Difference::of_partition("transaction", topic, *index, &values("the last stable offset"))
            }
            Subject::GroupOffset {
                group,
                topic,
                partition,
            } => Difference {
                group: Some(group.clone()),
                ..Difference::of_partition(
                    "group_offset",
                    topic,
                    *partition,
                    &values(&format!("the offset of group {group}")),
                )
            },
            Subject::Config {
                topic,
                name,
                values: [source, mirror],
            } => Difference::of_topic(
                "config",
                topic,
                &format!("{name} is {source:?} on the source, and {mirror:?} here"),
            ),
            Subject::Acl(acl) => {
                let place = self.last[SOURCE].map_or("here", |_| "on the source");
                Difference::new("acl", format!("{acl} exists only {place}"))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a mirror that copies nothing passes the verification.
    #[test]
    fn a_shorter_log_must_grow() {
        let look = |end| Values::from([(Subject::LogEnd("t".to_owned(), 0), [Some(100), Some(end)])]);
        let mut unsettled = Unsettled::new(look(5));
        for (end, count) in [(5, 1), (6, 0)] {
            unsettled.handle_look(&look(end));
            assert_eq!(unsettled.count(), count);
        }
    }

    /// Breaks in production: a busy group fails each verification, or one whose offsets are no longer copied passes it.
    #[test]
    fn a_value_that_follows_is_no_difference() {
        let look =
            |source, mirror| Values::from([(Subject::LogStart("t".to_owned(), 0), [Some(source), mirror])]);
        for (later, count) in [
            (Some(10), 0),
            (Some(15), 0),
            (Some(9), 1),
            (Some(21), 1),
            (None, 1),
        ] {
            let mut unsettled = Unsettled::new(look(10, Some(5)));
            unsettled.handle_look(&look(20, later));
            assert_eq!(unsettled.differences().count(), count, "{later:?}");
            unsettled.handle_look(&Values::new());
            assert_eq!(unsettled.count(), 0);
        }
    }
}
