//! Checkpoint files with one offset per partition: a line is `topic partition offset`.

use std::collections::BTreeMap;

use crate::format::{CheckpointError, encode_lines, parse_lines};
use types::{Offset, PartitionId, TopicPartition};

const VERSION: i32 = 0;

/// Offsets by partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OffsetCheckpoint(pub BTreeMap<TopicPartition, Offset>);

impl OffsetCheckpoint {
    pub fn get(&self, partition: &TopicPartition) -> Option<Offset> {
        self.0.get(partition).copied()
    }

    pub fn encode(&self) -> Vec<u8> {
        let lines = self
            .0
            .iter()
            .map(|(partition, offset)| format!("{} {} {}", partition.topic, partition.partition, offset));
        encode_lines(VERSION, lines)
    }

    pub fn parse(bytes: &[u8]) -> Result<Self, CheckpointError> {
        let entries = parse_lines(bytes, VERSION, parse_line)?;
        Ok(OffsetCheckpoint(entries.into_iter().collect()))
    }
}

fn parse_line(line: &str) -> Option<(TopicPartition, Offset)> {
    let mut words = line.split_ascii_whitespace();
    let (topic, partition, offset) = (words.next()?, words.next()?, words.next()?);
    let offset = Offset(offset.parse().ok()?);
    let partition = TopicPartition::new(topic, PartitionId(partition.parse().ok()?));
    (words.next().is_none() && offset.is_some()).then_some((partition, offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_kafkas() {
        let bytes = b"0\n2\na-b 0 15\nc 3 0\n";
        let checkpoint = OffsetCheckpoint::parse(bytes).unwrap();
        assert_eq!(
            checkpoint.get(&TopicPartition::new("a-b", PartitionId(0))),
            Some(Offset(15))
        );
        assert_eq!(checkpoint.get(&TopicPartition::new("a-b", PartitionId(1))), None);
        assert_eq!(checkpoint.encode(), bytes);
        for bytes in [
            "0\n1\na 0\n",
            "0\n1\na 0 -1\n",
            "0\n1\na 0 1 2\n",
            "0\n1\na x 1\n",
        ] {
            assert!(OffsetCheckpoint::parse(bytes.as_bytes()).is_err(), "{bytes}");
        }
    }
}
