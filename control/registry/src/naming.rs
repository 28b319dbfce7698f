//! The ways in which serializers name subjects: Confluent's subject name strategies.

use std::hash::{DefaultHasher, Hash, Hasher};

use schemas::outline::has_record_name;

use crate::content::Content;
use crate::subject;

/// The form of a subject's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Naming {
    /// `TOPIC-key`
    TopicKey,
    /// `TOPIC-value`
    TopicValue,
    /// `TOPIC-RECORD`, where the schema has a record of that name.
    TopicRecord,
    /// The name of a record of the schema.
    Record,
}

/// A hash that stands for all subjects of one [`Naming`] and one topic, in all contexts. It is never stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SubjectGroup(u64);

impl Naming {
    /// The subjects that serializers use for `topic` if they name them in this way.
    pub fn group(self, topic: &str) -> SubjectGroup {
        let mut hasher = DefaultHasher::new();
        (self, if self == Naming::Record { "" } else { topic }).hash(&mut hasher);
        SubjectGroup(hasher.finish())
    }

    /// `None` if no serializer would register this schema under this subject.
    pub(crate) fn of(subject: &str, content: &Content) -> Option<Naming> {
        let has = |name| has_record_name(content.format, &content.text, name);
        match subject::split_topic(subject) {
            Some((_, "key")) => Some(Naming::TopicKey),
            Some((_, "value")) => Some(Naming::TopicValue),
            Some((_, record)) if has(record) => Some(Naming::TopicRecord),
            _ => has(subject::split(subject).1).then_some(Naming::Record),
        }
    }
}
