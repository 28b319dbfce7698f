//! `partition.metadata`: the id of the topic that a partition directory belongs to.
//!
//! ```text
//! version: 0
//! topic_id: 8S_Xd4rDQzq4bBAFfyV9pA
//! ```
//! The id distinguishes a topic from a later one with the same name. Their records must never be mixed.

use thiserror::Error;
use uuid::Uuid;

use types::UuidText;

/// Replaces the topic id in a directory that is no replica any more, if the disk is too full to rename it. No topic has this id.
pub const DISOWNED: Uuid = Uuid::max();

/// Why bytes are not a valid partition metadata file.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PartitionMetadataError {
    #[error("no line `{0}: ...`")]
    Missing(&'static str),
    #[error("version {0:?}, expected 0")]
    Version(String),
    #[error("topic id {0:?} is not a base64 uuid")]
    TopicId(String),
}

pub fn encode(topic_id: Uuid) -> String {
    format!("version: 0\ntopic_id: {}", to_base64(topic_id))
}

pub fn parse(bytes: &[u8]) -> Result<Uuid, PartitionMetadataError> {
    let text = String::from_utf8_lossy(bytes);
    let field = |name: &'static str| {
        text.lines()
            .find_map(|line| line.split_once(':').filter(|(key, _)| key.trim() == name))
            .map(|(_, value)| value.trim().to_owned())
            .ok_or(PartitionMetadataError::Missing(name))
    };
    let version = field("version")?;
    if version != "0" {
        return Err(PartitionMetadataError::Version(version));
    }
    let topic_id = field("topic_id")?;
    from_base64(&topic_id).ok_or(PartitionMetadataError::TopicId(topic_id))
}

/// The topic id of a partition's directory. `None` if its file is missing, unreadable or invalid. Blocking.
pub(crate) fn read(dir: &std::path::Path) -> Option<Uuid> {
    parse(&reactor::disk::read(&dir.join(crate::format::PARTITION_METADATA)).ok()?).ok()
}

/// A uuid as Kafka writes it: URL-safe base64 without padding, 22 characters.
pub fn to_base64(id: Uuid) -> String {
    UuidText(id).to_string()
}

/// The inverse of [`to_base64`]; `None` for anything else.
pub fn from_base64(text: &str) -> Option<Uuid> {
    UuidText::parse(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_written_as_kafka_writes_them() {
        // If a topic id were read back differently, the broker would take the partition for a stray and delete it.
        let one = Uuid::from_u128(1);
        assert_eq!(to_base64(one), "AAAAAAAAAAAAAAAAAAAAAQ");
        let kafkas = Uuid::from_u128(0xf12f_d777_8ac3_433a_b86c_1005_7f25_7da4);
        for id in [Uuid::nil(), one, Uuid::max(), kafkas] {
            assert_eq!(from_base64(&to_base64(id)), Some(id));
            assert_eq!(parse(encode(id).as_bytes()), Ok(id));
        }
        assert_eq!(to_base64(kafkas), "8S_Xd4rDQzq4bBAFfyV9pA");
    }

    #[test]
    fn damage_is_named() {
        use PartitionMetadataError::{Missing, TopicId, Version};
        assert_eq!(parse(b"version: 0\n"), Err(Missing("topic_id")));
        assert!(matches!(parse(b"version: 1\ntopic_id: x"), Err(Version(_))));
        assert!(matches!(parse(b"version: 0\ntopic_id: x"), Err(TopicId(_))));
        assert_eq!(from_base64("AAAAAAAAAAAAAAAAAAAAA_"), None);
    }
}
