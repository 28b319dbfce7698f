//! The result of a comparison.

use serde_json::{Value, json};

#[derive(Debug, Default)]
pub struct Report {
    /// The first ones.
    pub differences: Vec<Difference>,
    pub difference_count: usize,
    pub partition_count: usize,
    /// The length of the compared ranges.
    pub offset_count: u64,
    pub group_offset_count: usize,
    pub acl_count: usize,
    /// Sentences about everything that was not compared.
    pub not_compared: Vec<String>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Difference {
    /// The manual lists the kinds.
    pub kind: &'static str,
    pub topic: Option<String>,
    pub partition: Option<i32>,
    pub group: Option<String>,
    /// A description of the difference, which names the topic, the partition and the group.
    pub text: String,
}

/// More than a person reads.
const LISTED_MAX: usize = 1_000;

impl Difference {
    pub(super) fn new(kind: &'static str, text: String) -> Difference {
        Difference {
            kind,
            topic: None,
            partition: None,
            group: None,
            text,
        }
    }

    pub(super) fn of_topic(kind: &'static str, topic: &str, text: &str) -> Difference {
        Difference {
            topic: Some(topic.to_owned()),
            ..Difference::new(kind, format!("{topic}: {text}"))
        }
    }

    pub(super) fn of_partition(kind: &'static str, topic: &str, partition: i32, text: &str) -> Difference {
        Difference {
            topic: Some(topic.to_owned()),
            partition: Some(partition),
            ..Difference::new(kind, format!("{topic}-{partition}: {text}"))
        }
    }
}

impl Report {
    pub(super) fn add(&mut self, difference: Difference) {
        self.difference_count += 1;
        if self.differences.len() < LISTED_MAX {
            self.differences.push(difference);
        }
    }

    pub fn to_json(&self) -> Value {
        let differences = self.differences.iter().map(|one| {
            json!({"kind": one.kind, "topic": one.topic, "partition": one.partition, "group": one.group, "text": one.text})
        });
        json!({
            "difference_count": self.difference_count,
            "differences": Vec::from_iter(differences),
            "compared": {
                "partitions": self.partition_count,
                "offsets": self.offset_count,
                "group_offsets": self.group_offset_count,
                "acls": self.acl_count,
            },
            "not_compared": self.not_compared,
        })
    }
}
