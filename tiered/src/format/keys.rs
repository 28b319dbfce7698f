//! The keys of objects, below the bucket's URL.

use std::fmt;

use serde::{Deserialize, Serialize};
use types::{LeaderEpoch, Offset, PartitionId, UuidText};
use uuid::Uuid;

/// A leader as the bucket knows it. A greater writer fences all smaller ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Writer {
    /// 0, until a restore raises it.
    pub generation: u64,
    pub leader_epoch: LeaderEpoch,
}

impl fmt::Display for Writer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "generation {}, leader epoch {}",
            self.generation, self.leader_epoch
        )
    }
}

/// 64 random bits. They are written as 16 hexadecimal digits, because many JSON tools round large numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct RandomId(pub u64);

impl From<RandomId> for String {
    fn from(id: RandomId) -> String {
        format!("{:016x}", id.0)
    }
}

impl TryFrom<String> for RandomId {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let id = u64::from_str_radix(&text, 16);
        id.map(RandomId)
            .or(Err("invalid id: expected 16 hexadecimal digits"))
    }
}

/// The name of an uploaded segment or of a page. It is parsed, so a manifest cannot name a key outside its folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct ObjectName {
    pub base_offset: Offset,
    pub writer: Writer,
    pub random: RandomId,
}

impl ObjectName {
    /// Sorts before all names with this base offset.
    pub(crate) fn least(base_offset: Offset) -> ObjectName {
        let writer = Writer {
            generation: 0,
            leader_epoch: LeaderEpoch::NONE,
        };
        ObjectName {
            base_offset,
            writer,
            random: RandomId(0),
        }
    }

    /// Accepts only the text that `Display` writes.
    pub fn parse(text: &str) -> Option<ObjectName> {
        let mut parts = text.split('-');
        let name = ObjectName {
            base_offset: Offset(parts.next()?.parse().ok()?),
            writer: Writer {
                generation: parts.next()?.parse().ok()?,
                leader_epoch: LeaderEpoch(parts.next()?.parse().ok()?),
            },
            random: RandomId(u64::from_str_radix(parts.next()?, 16).ok()?),
        };
        (name.to_string() == text).then_some(name)
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (generation, epoch) = (self.writer.generation, self.writer.leader_epoch);
        write!(
            f,
            "{:020}-{generation}-{epoch}-{:016x}",
            self.base_offset.0, self.random.0
        )
    }
}

impl From<ObjectName> for String {
    fn from(name: ObjectName) -> String {
        name.to_string()
    }
}

impl TryFrom<String> for ObjectName {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        ObjectName::parse(&text).ok_or("invalid object name: expected OFFSET-GENERATION-EPOCH-RANDOM")
    }
}

/// Something that a manifest can name: a segment with its two keys, or a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Object {
    Segment(ObjectName),
    Page(ObjectName),
}

impl Object {
    pub fn name(self) -> ObjectName {
        match self {
            Object::Segment(name) | Object::Page(name) => name,
        }
    }
}

/// The folder of a topic. Its text has no slash at either end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicFolder(String);

impl TopicFolder {
    /// The folder of a topic that this cluster has created.
    pub fn new(cluster_id: &str, name: &str, topic_id: Uuid) -> TopicFolder {
        TopicFolder(format!(
            "{}{name}-{}",
            Self::parent(cluster_id),
            UuidText(topic_id)
        ))
    }

    /// A folder that is known by its path, such as that of a restored topic.
    pub fn at(path: &str) -> TopicFolder {
        TopicFolder(path.trim_matches('/').to_owned())
    }

    /// The prefix of the folders of a cluster's topics, with a slash at its end.
    pub fn parent(cluster_id: &str) -> String {
        format!("{cluster_id}/topics/")
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The prefix of all keys of the topic, with a slash at its end.
    pub fn prefix(&self) -> String {
        format!("{}/", self.0)
    }

    /// The name and the id of the topic for which the folder was created.
    pub fn topic(&self) -> Option<(&str, Uuid)> {
        let last = self.0.rsplit('/').next()?;
        // The text of an id has 22 characters, and may contain dashes.
        let (name, id) = last.split_at_checked(last.len().checked_sub(22)?)?;
        Some((name.strip_suffix('-')?, UuidText::parse(id)?))
    }

    pub fn partition(&self, partition: PartitionId) -> PartitionFolder {
        PartitionFolder(format!("{}/{partition}", self.0))
    }
}

impl fmt::Display for TopicFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The folder of a partition. Its text has no slash at either end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionFolder(String);

impl PartitionFolder {
    /// The file name of the manifest.
    pub const MANIFEST: &str = "manifest.json";

    /// A folder that is known by its path.
    pub fn at(path: &str) -> PartitionFolder {
        PartitionFolder(path.trim_matches('/').to_owned())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The prefix of all keys of the partition, with a slash at its end.
    pub fn prefix(&self) -> String {
        self.key(format_args!(""))
    }

    pub fn manifest(&self) -> String {
        self.key(format_args!("{}", Self::MANIFEST))
    }

    pub fn page(&self, name: ObjectName) -> String {
        self.key(format_args!("pages/{name}.json"))
    }

    /// The key of a segment's batches. Its last part is the file name that Kafka's tools expect.
    pub fn segment(&self, name: ObjectName) -> String {
        self.key(format_args!("{name}/{:020}.log", name.base_offset.0))
    }

    pub fn indexes(&self, name: ObjectName) -> String {
        self.key(format_args!("{name}/indexes"))
    }

    /// All keys of an object.
    pub fn keys_of(&self, object: Object) -> Vec<String> {
        match object {
            Object::Segment(name) => vec![self.segment(name), self.indexes(name)],
            Object::Page(name) => vec![self.page(name)],
        }
    }

    /// The object to which a key belongs. `None` for the manifest, and for keys that ringlog never writes.
    pub fn object_of(&self, key: &str) -> Option<Object> {
        let object = match key.strip_prefix(&self.prefix())?.split_once('/')? {
            ("pages", file) => Object::Page(ObjectName::parse(file.strip_suffix(".json")?)?),
            (folder, _) => Object::Segment(ObjectName::parse(folder)?),
        };
        self.keys_of(object)
            .iter()
            .any(|own| own == key)
            .then_some(object)
    }

    fn key(&self, rest: fmt::Arguments<'_>) -> String {
        // The folder is empty if the bucket's URL names the partition itself.
        let slash = if self.0.is_empty() { "" } else { "/" };
        format!("{}{slash}{rest}", self.0)
    }
}

impl fmt::Display for PartitionFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
