//! Backups of everything but records: the cluster's metadata, and the offsets of its groups.
//!
//! ```text
//! <cluster id>/cluster/metadata/<time>.json                      written by the active broker with the lowest id
//! <cluster id>/cluster/offsets/<topic>-<partition>/<time>.json   written by the coordinator of that partition
//! <cluster id>/cluster/uploads/<broker id>/<time>.json           written by that broker
//! <cluster id>/cluster/ends/<broker id>/<time>.json              written by that broker
//! ```
//! `<time>` is in milliseconds since 1970, with 13 digits, so the last key of a folder is the newest. No object is ever changed.
//! No object contains a password, a SCRAM key or a delegation token.
//!
//! The last field is `"crc32c"`, which covers all bytes before its comma. Backups of releases before 0.4.0 lack it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use engine::batch::crc::crc32c;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const VERSION: u32 = 1;
const BEFORE_CRC: &str = ",\"crc32c\":\"";

pub type Configs = BTreeMap<String, String>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MetadataBackup {
    pub next_producer_id: i64,
    /// Sorted by name, without internal topics.
    pub topics: Vec<SavedTopic>,
    /// Folders of deleted topics that may still have objects.
    pub deleted_folders: Vec<String>,
    /// The deleted topics whose objects are kept for a restore. Their folders are among `deleted_folders`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_topics: Vec<SavedTopic>,
    /// Dynamic configs of all resources but topics.
    pub configs: Vec<SavedConfigs>,
    pub acls: Vec<SavedAcl>,
    /// An authorizer without any ACL admits only the super users. Backups of 0.7.0 and earlier do not tell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_authorizer: bool,
    pub quotas: Vec<SavedQuota>,
    /// Users that had a password.
    pub users: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedTopic {
    pub name: String,
    /// Below the bucket's URL. The folder of a restored topic is in the folder of an earlier cluster.
    pub folder: String,
    pub records: SavedRecords,
    pub partition_count: i32,
    pub replication_factor: i16,
    pub configs: Configs,
    /// Limits of retention that the topic inherited from the brokers. Another cluster's defaults could delete its records.
    pub inherited: Configs,
}

/// The reason why the bucket has records of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SavedRecords {
    Tiered,
    Compacted,
    None,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedConfigs {
    /// Kafka's `ConfigResource.Type`.
    pub resource_type: i8,
    pub resource_name: String,
    pub values: Configs,
    /// Names of the configs whose values may be secrets.
    pub omitted: Vec<String>,
}

/// An access control entry, in the numbers and texts of Kafka's requests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SavedAcl {
    pub resource_type: i8,
    pub resource_name: String,
    pub pattern_type: i8,
    pub principal: String,
    pub host: String,
    pub operation: i8,
    pub permission_type: i8,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedQuota {
    /// Names by entity type. `None` is the default entity of the type.
    pub entity: BTreeMap<String, Option<String>>,
    pub key: String,
    pub value: f64,
}

/// The offsets that one coordinator has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OffsetsBackup {
    /// The offsets are start offsets of share groups.
    pub is_of_share_groups: bool,
    /// By group, then by topic.
    pub groups: BTreeMap<String, BTreeMap<String, Vec<SavedOffset>>>,
    /// The folder of each topic in `groups`, which tells it from a later topic of that name. Empty before release 0.4.0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub folders: BTreeMap<String, String>,
}

/// The log ends that one broker has read after it had listed the backups of offsets. See [`crate::safe_offsets`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndsBackup {
    /// The time of the newest listed backup, by coordinator.
    pub offsets: BTreeMap<String, i64>,
    /// All topics of the cluster, by folder, with the end of each partition. 0 for an empty log. `None`: another broker leads, or the end
    /// is unknown.
    pub ends: BTreeMap<String, Vec<Option<i64>>>,
}

/// The partitions for which one broker has seen uploads. It tells a lost folder from one that never existed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadsBackup {
    /// Partition indexes, by the folder of their topic.
    pub partitions: BTreeMap<String, BTreeSet<i32>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedOffset {
    pub partition: i32,
    pub offset: i64,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub metadata: String,
}

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    #[error("invalid backup: {0}")]
    Json(#[from] serde_json::Error),
    #[error("the backup has version {0}, but this ringlog reads version {VERSION}")]
    Version(u32),
    #[error("invalid backup: its CRC is wrong")]
    Crc,
}

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    version: u32,
    #[serde(flatten)]
    content: T,
}

#[derive(Deserialize)]
struct Header {
    version: u32,
}

impl OffsetsBackup {
    pub fn add(&mut self, group: &str, topic: &str, offset: SavedOffset) {
        entry(entry(&mut self.groups, group), topic).push(offset);
    }
}

impl UploadsBackup {
    pub fn merge(&mut self, other: UploadsBackup) {
        for (folder, partitions) in other.partitions {
            self.partitions.entry(folder).or_default().extend(partitions);
        }
    }

    /// The partitions of a topic that had uploads.
    pub fn of(&self, folder: &str) -> impl Iterator<Item = i32> {
        self.partitions.get(folder).into_iter().flatten().copied()
    }
}

/// Like [`BTreeMap::entry`], but allocates only for a new name.
fn entry<'a, T: Default>(map: &'a mut BTreeMap<String, T>, name: &str) -> &'a mut T {
    match map.contains_key(name) {
        true => map.get_mut(name).expect("the map contains the name"),
        false => map.entry(name.to_owned()).or_default(),
    }
}

/// Equal backups give equal bytes.
pub fn encode(content: &impl Serialize) -> Result<Bytes, BackupError> {
    let version = VERSION;
    let mut bytes = serde_json::to_vec(&Versioned { version, content })?;
    // The closing brace.
    bytes.pop();
    bytes.extend(last_field(crc32c(&bytes)).bytes());
    Ok(bytes.into())
}

fn last_field(crc: u32) -> String {
    format!("{BEFORE_CRC}{crc:08x}\"}}")
}

pub fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, BackupError> {
    let (covered, last) = bytes.split_at(bytes.len().saturating_sub(last_field(0).len()));
    if last.starts_with(BEFORE_CRC.as_bytes()) && last != last_field(crc32c(covered)).as_bytes() {
        return Err(BackupError::Crc);
    }
    match serde_json::from_slice::<Header>(bytes)?.version {
        VERSION => Ok(serde_json::from_slice(bytes)?),
        other => Err(BackupError::Version(other)),
    }
}

pub fn metadata_folder(cluster_id: &str) -> String {
    format!("{cluster_id}/cluster/metadata")
}

/// Has a folder for each coordinator.
pub fn offsets_folder(cluster_id: &str) -> String {
    format!("{cluster_id}/cluster/offsets")
}

/// Has a folder for each broker.
pub fn uploads_folder(cluster_id: &str) -> String {
    format!("{cluster_id}/cluster/uploads")
}

/// Has a folder for each broker.
pub fn ends_folder(cluster_id: &str) -> String {
    format!("{cluster_id}/cluster/ends")
}

pub fn key(folder: &str, saved_ms: i64) -> String {
    format!("{folder}/{saved_ms:013}.json")
}

/// The folder and the time of a backup. `None` for any other key.
pub fn parse_key(key: &str) -> Option<(&str, i64)> {
    let (folder, name) = key.rsplit_once('/')?;
    let digits = name.strip_suffix(".json")?;
    let is_time = digits.len() == 13 && digits.bytes().all(|byte| byte.is_ascii_digit());
    Some((folder, digits.parse().ok().filter(|_| is_time)?))
}

/// The coordinator and the time of a backup of offsets.
pub fn parse_offsets_key(key: &str) -> Option<(&str, i64)> {
    let (folder, saved_ms) = parse_key(key)?;
    Some((folder.rsplit_once('/')?.1, saved_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_crc(text: &str) -> String {
        let covered = text.strip_suffix('}').unwrap();
        format!("{covered},\"crc32c\":\"{:08x}\"}}", crc32c(covered.as_bytes()))
    }

    /// Breaks in production: one changed bit restores a topic under another name, or a group at another offset.
    #[test]
    fn a_changed_byte_is_noticed() {
        let sound = with_crc(r#"{"version":1,"partitions":{"c/topics/t-x":[0,2]}}"#);
        let read: UploadsBackup = parse(sound.as_bytes()).unwrap();
        assert_eq!(encode(&read).unwrap(), sound);
        for changed in [sound.replace("[0,", "[1,"), sound.replace(":1,", ":3,")] {
            assert!(matches!(
                parse::<UploadsBackup>(changed.as_bytes()),
                Err(BackupError::Crc)
            ));
        }
    }

    /// Breaks in production: a new release cannot restore from the backups of an earlier one.
    #[test]
    fn version_1_is_read_and_written() {
        let offsets = r#"{"version":1,"is_of_share_groups":false,"groups":{"g":{"t":[{"partition":0,"offset":7},{"partition":1,"offset":9,"metadata":"m"}]}}}"#;
        let read: OffsetsBackup = parse(offsets.as_bytes()).unwrap();
        assert_eq!(encode(&read).unwrap(), with_crc(offsets));
        let ends = r#"{"version":1,"offsets":{"__consumer_offsets-0":5},"ends":{"c/topics/t-x":[7,null]}}"#;
        let read: EndsBackup = parse(ends.as_bytes()).unwrap();
        assert_eq!(encode(&read).unwrap(), with_crc(ends));
        let metadata = concat!(
            r#"{"version":1,"next_producer_id":1000,"topics":[{"name":"t","folder":"c/topics/t-x","records":"tiered","#,
            r#""partition_count":2,"replication_factor":3,"configs":{"a":"b"},"inherited":{"retention.ms":"-1"}}],"#,
            r#""deleted_folders":["c/topics/u-y"],"configs":[{"resource_type":4,"resource_name":"","values":{},"omitted":["p"]}],"#,
            r#""acls":[{"resource_type":2,"resource_name":"t","pattern_type":3,"principal":"User:a","host":"*","operation":3,"permission_type":3}],"#,
            r#""quotas":[{"entity":{"user":null},"key":"producer_byte_rate","value":1.5}],"users":["a"]}"#
        );
        let read: MetadataBackup = parse(metadata.as_bytes()).unwrap();
        assert_eq!(encode(&read).unwrap(), with_crc(metadata));
    }

    /// Breaks in production: a restore takes half of a backup, or misreads a later format.
    #[test]
    fn other_content_is_rejected() {
        let read = |text: &str| parse::<OffsetsBackup>(text.as_bytes());
        assert!(matches!(read(r#"{"version":2}"#), Err(BackupError::Version(2))));
        assert!(matches!(read(r#"{"version":1}"#), Err(BackupError::Json(_))));
        assert!(matches!(read(r#"{"version":1,"gro"#), Err(BackupError::Json(_))));
    }

    /// Breaks in production: a broker deletes a file that the operator has put beside the backups.
    #[test]
    fn only_keys_with_a_time_are_backups() {
        assert_eq!(parse_key(&key("a/b", 12)), Some(("a/b", 12)));
        for other in [
            "a/12.json",
            "a/notes.json",
            "a/+000000000012.json",
            "0000000000012.json",
        ] {
            assert_eq!(parse_key(other), None, "{other}");
        }
    }
}
