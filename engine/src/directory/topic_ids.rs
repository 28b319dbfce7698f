//! `ringlog-checkpoint-topic-ids`: the topic ids that the entries of the checkpoint files belong to. A line is `topic
//! id`.
//!
//! Timeline of the loss that it prevents: topic `t` is deleted and created again, and the broker dies before
//! the next checkpoint. The start would then apply the old log start offset, far beyond the new log's end,
//! and empty the log. So an entry counts only for the topic id in this file, which is written last.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use thiserror::Error;
use types::{Offset, TopicIdPartition, TopicPartition};
use uuid::Uuid;

use super::data_directory::{DataDirectory, DirectoryError, PartitionCheckpoint, write};
use crate::format::{from_base64, to_base64};
use crate::segment::is_disk_full;

pub const TOPIC_IDS: &str = "ringlog-checkpoint-topic-ids";

impl DataDirectory {
    /// Whether the checkpoints for this topic name refer to this topic id.
    pub fn has_checkpoints_of(&self, topic: &str, topic_id: Uuid) -> bool {
        self.topic_ids.get(topic) == Some(&topic_id)
    }

    /// Adds a partition to the checkpoints, and records the id of its topic.
    pub fn add_checkpoint_of(
        &mut self,
        checkpoint: &PartitionCheckpoint,
        topic_id: Uuid,
    ) -> Result<(), DirectoryError> {
        let topic = &checkpoint.partition.topic;
        if !self.has_checkpoints_of(topic, topic_id) {
            // The new id must not validate the entries of a deleted topic with the same name.
            self.forget(|partition| partition.topic == *topic)?;
        }
        self.add_checkpoint(checkpoint)?;
        let mut topic_ids = self.topic_ids.clone();
        topic_ids.insert(topic.clone(), topic_id);
        self.write_topic_ids(topic_ids)
    }

    /// Stores the recovery point of a log that lacks durable records, for [`Owners`](crate::recovery::Owners).
    pub fn store_recovery_point(
        &mut self,
        topic: &str,
        key: TopicIdPartition,
        offset: Offset,
    ) -> io::Result<()> {
        let checkpoint = PartitionCheckpoint {
            partition: TopicPartition::new(topic, key.partition),
            recovery_point: Some(offset),
            log_start: None,
            high_watermark: None,
            cleaned: None,
        };
        self.add_checkpoint_of(&checkpoint, key.topic_id)
            .map_err(|error| match &error {
                DirectoryError::Io { source, .. } if is_disk_full(source) => {
                    io::ErrorKind::StorageFull.into()
                }
                _ => io::Error::other(error),
            })
    }

    /// Call it after writing the checkpoints that these ids belong to.
    pub fn write_topic_ids(&mut self, topic_ids: BTreeMap<String, Uuid>) -> Result<(), DirectoryError> {
        if self.topic_ids == topic_ids {
            return Ok(());
        }
        let path = self.path().join(TOPIC_IDS);
        let bytes = encode_topic_ids(topic_ids.iter().map(|(topic, id)| (topic.as_str(), *id)));
        write(&path, &bytes)?;
        self.topic_ids = topic_ids;
        Ok(())
    }
}

/// An unreadable file counts as empty. Its topics are then recovered without checkpoints: slower, but correct.
pub(super) fn read(directory: &Path) -> BTreeMap<String, Uuid> {
    let bytes = reactor::disk::read(&directory.join(TOPIC_IDS)).unwrap_or_default();
    parse_topic_ids(&bytes).into_iter().flatten().collect()
}

/// A line that is not a topic and its id.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {number} is {line:?}, expected a topic and its id")]
pub struct TopicIdLine {
    number: usize,
    line: String,
}

pub fn encode_topic_ids<'a>(ids: impl IntoIterator<Item = (&'a str, Uuid)>) -> Vec<u8> {
    let lines = ids
        .into_iter()
        .map(|(topic, id)| format!("{topic} {}\n", to_base64(id)));
    lines.collect::<String>().into_bytes()
}

/// Returns one result per line, so that the caller decides whether to use the valid lines beside an invalid one.
pub fn parse_topic_ids(bytes: &[u8]) -> Vec<Result<(String, Uuid), TopicIdLine>> {
    let text = String::from_utf8_lossy(bytes);
    let lines = text.lines().zip(1..).map(|(line, number)| {
        line.split_once(' ')
            .and_then(|(topic, id)| Some((topic.to_owned(), from_base64(id)?)))
            .ok_or_else(|| TopicIdLine {
                number,
                line: line.to_owned(),
            })
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_of_topic_ids_is_unchanged() {
        // If it could not be read, every start would recover all logs from their first segment.
        let golden = include_str!("../../tests/golden/data/directory-1/ringlog-checkpoint-topic-ids");
        let ids = BTreeMap::from([
            (
                "my-topic".to_owned(),
                Uuid::from_u128(0xf12f_d777_8ac3_433a_b86c_1005_7f25_7da4),
            ),
            ("orders".to_owned(), Uuid::from_u128(5)),
        ]);
        let temp = tempfile::tempdir().unwrap();
        let mut directory = DataDirectory::open(temp.path()).unwrap();
        directory.write_topic_ids(ids.clone()).unwrap();
        let path = temp.path().join(TOPIC_IDS);
        assert_eq!(std::fs::read_to_string(&path).unwrap(), golden);
        assert_eq!(read(temp.path()), ids);
    }

    #[test]
    fn topic_ids_round_trip_and_invalid_lines_are_reported() {
        // If an invalid line gave an id, an old topic's checkpoint would count for a new one.
        let id = Uuid::from_u128(77);
        let bytes = encode_topic_ids([("a", id), ("b.c", Uuid::from_u128(78))]);
        let parsed: Result<Vec<_>, _> = parse_topic_ids(&bytes).into_iter().collect();
        let expected = [("a".to_owned(), id), ("b.c".to_owned(), Uuid::from_u128(78))];
        assert_eq!(parsed.as_deref(), Ok(expected.as_slice()));
        for line in ["a", "a 7", "", "a AAAAAAAAAAAAAAAAAAAATQ x"] {
            let mut damaged = bytes.clone();
            damaged.extend(format!("{line}\n").bytes());
            let found = parse_topic_ids(&damaged);
            assert!(found[..2].iter().all(Result::is_ok));
            let expected = TopicIdLine {
                number: 3,
                line: line.to_owned(),
            };
            assert_eq!(found[2], Err(expected));
        }
    }
}
