//! Names of partition directories.

use crate::format::NAME_BYTES_MAX;
use types::{PartitionId, TopicPartition};

/// Distinguishes our unfinished copies from Kafka's, which only Kafka can finish.
const FUTURE_MARK: &str = "ringlog-";

/// The directory name for an unfinished copy.
pub fn future_dir_name(partition: &str, id: uuid::Uuid) -> String {
    with_suffix(partition, &format!(".{FUTURE_MARK}{}-future", id.simple()))
}

/// Appends `suffix` to `topic-partition`. The topic is shortened if the name would be too long.
pub(super) fn with_suffix(partition: &str, suffix: &str) -> String {
    let (topic, number) = partition.rsplit_once('-').unwrap_or((partition, "0"));
    let suffix = format!("-{number}{suffix}");
    let room = NAME_BYTES_MAX.saturating_sub(suffix.len()).min(topic.len());
    // Topic names are ASCII. In any other name, `room` may fall inside a character; then the topic is left out.
    format!("{}{suffix}", topic.get(..room).unwrap_or_default())
}

/// The kind of a directory inside a data directory, by its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DirName {
    Partition(TopicPartition),
    /// `topic-partition.<uuid>-delete`: deleted, but its files are still on disk.
    Deleted,
    /// `topic-partition.ringlog-<uuid>-future`: an unfinished copy from another data directory.
    Future,
    /// Kafka's `-future`, `-stray`, or an unknown directory.
    Other,
}

impl DirName {
    pub fn parse(name: &str) -> DirName {
        if let Some((partition, rest)) = name.rsplit_once('.')
            && parse_partition(partition).is_some()
        {
            if rest.ends_with("-delete") {
                return DirName::Deleted;
            }
            if rest.starts_with(FUTURE_MARK) && rest.ends_with("-future") {
                return DirName::Future;
            }
        }
        match parse_partition(name) {
            Some(partition) => DirName::Partition(partition),
            None => DirName::Other,
        }
    }
}

fn parse_partition(name: &str) -> Option<TopicPartition> {
    let (topic, number) = name.rsplit_once('-')?;
    let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
    // "007" would be a second name for partition 7
    let is_canonical = number == "0" || !number.starts_with('0');
    if topic.is_empty() || !is_number || !is_canonical {
        return None;
    }
    Some(TopicPartition::new(topic, PartitionId(number.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_dash_separates_topic_and_partition() {
        // If one topic were mistaken for another, clients would read the wrong records.
        for (name, topic, partition) in [
            ("orders-0", "orders", 0),
            ("my-topic-12", "my-topic", 12),
            ("a--3", "a-", 3),
            ("x.y-1-2", "x.y-1", 2),
        ] {
            let parsed = TopicPartition::new(topic, PartitionId(partition));
            assert_eq!(parsed.to_string(), name);
            assert_eq!(DirName::parse(name), DirName::Partition(parsed));
        }
        let deleted = "my-topic-12.0123456789abcdef0123456789abcdef-delete";
        assert_eq!(DirName::parse(deleted), DirName::Deleted);
        let future = future_dir_name("my-topic-12", uuid::Uuid::from_u128(7));
        assert_eq!(DirName::parse(&future), DirName::Future);
        let kafkas = "my-topic-12.0123456789abcdef0123456789abcdef-future";
        assert_eq!(DirName::parse(kafkas), DirName::Other);
        for name in [
            "",
            "orders",
            "-0",
            "orders-",
            "orders-x",
            "orders-+1",
            "orders-01",
            "orders-99999999999",
            "x-future",
            "lost+found",
            "x-delete",
        ] {
            assert_eq!(DirName::parse(name), DirName::Other, "{name}");
        }
    }
}
