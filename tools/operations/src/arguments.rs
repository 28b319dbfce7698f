//! Parsers of the values that several operations take.

pub use crate::typed_time::{parse_any_time, parse_time};

/// Parses `KEY=VALUE`. The value may be empty, and may contain `=`.
pub fn parse_pair(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE".to_owned()),
    }
}

/// A partition of a topic on the command line: `TOPIC` for all of its partitions, `TOPIC:0,1` for some.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicPartitions {
    pub topic: String,
    /// `None`: all partitions.
    pub partitions: Option<Vec<i32>>,
}

pub fn parse_topic_partitions(text: &str) -> Result<TopicPartitions, String> {
    let (topic, partitions) = match text.split_once(':') {
        None => (text, None),
        Some((topic, list)) => {
            let parsed: Result<Vec<i32>, _> =
                list.split(',').map(|part| part.trim().parse::<i32>()).collect();
            let parsed = parsed.map_err(|_| "expected TOPIC or TOPIC:PARTITION,PARTITION".to_owned())?;
            (topic, Some(parsed))
        }
    };
    if topic.is_empty() {
        return Err("expected TOPIC or TOPIC:PARTITION,PARTITION".to_owned());
    }
    Ok(TopicPartitions {
        topic: topic.to_owned(),
        partitions,
    })
}

/// The replicas of each partition, in the format of Kafka's tools: `1:2,2:3` puts partition 0 on brokers 1
/// and 2, and partition 1 on brokers 2 and 3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaAssignment(pub Vec<Vec<i32>>);

pub fn parse_replica_assignment(text: &str) -> Result<ReplicaAssignment, String> {
    let wrong =
        || "expected BROKER:BROKER,BROKER:BROKER with a list of brokers for each partition".to_owned();
    let broker = |id: &str| id.trim().parse::<i32>().ok().filter(|id| *id >= 0);
    let partition = |brokers: &str| brokers.split(':').map(broker).collect::<Option<Vec<i32>>>();
    let partitions: Option<Vec<Vec<i32>>> = text.split(',').map(partition).collect();
    partitions.map(ReplicaAssignment).ok_or_else(wrong)
}

pub fn parse_offset(text: &str) -> Result<i64, String> {
    match text.parse() {
        Ok(offset @ 0..) => Ok(offset),
        Ok(offset) => Err(format!("{offset} is not in 0..{}", i64::MAX)),
        Err(error) => Err(format!("{error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_keep_everything_after_the_first_equals_sign() {
        assert_eq!(parse_pair("a=b=c"), Ok(("a".to_owned(), "b=c".to_owned())));
        assert_eq!(
            parse_pair("cleanup.policy="),
            Ok(("cleanup.policy".to_owned(), String::new()))
        );
        assert!(parse_pair("=x").is_err() && parse_pair("x").is_err());
    }

    #[test]
    fn partitions_are_all_or_listed() {
        let of = |text: &str| parse_topic_partitions(text).map(|found| (found.topic, found.partitions));
        assert_eq!(of("orders"), Ok(("orders".to_owned(), None)));
        assert_eq!(of("orders:0, 2"), Ok(("orders".to_owned(), Some(vec![0, 2]))));
        assert!(of("orders:").is_err() && of("orders:x").is_err() && of("").is_err() && of(":1").is_err());
    }

    #[test]
    fn replicas_are_listed_per_partition() {
        let parsed = |text: &str| parse_replica_assignment(text).map(|assignment| assignment.0);
        assert_eq!(parsed("1:2, 2:3"), Ok(vec![vec![1, 2], vec![2, 3]]));
        assert_eq!(parsed("4"), Ok(vec![vec![4]]));
        for wrong in ["", "1,", "1::2", "1:x", "-1"] {
            assert!(parsed(wrong).is_err(), "{wrong}");
        }
    }
}
