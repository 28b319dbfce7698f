//! Tiered storage settings of a topic: which data it keeps in the bucket, and which on the disks.

use std::fmt;

use super::layers::Overrides;
use super::read::Reader;

/// The topic property that `ringlog topic restore` sets.
pub const RESTORED: &str = "ringlog.remote.restored";
pub const REMOTE_STORAGE_ENABLE: &str = "remote.storage.enable";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteTopic {
    /// `remote.storage.enable`. Always false on a broker without `ringlog.remote.url`.
    pub is_tiered: bool,
    /// Nothing is uploaded any more, and old objects stay readable.
    pub is_copy_disabled: bool,
    /// With -2 resolved, and at most `retention.ms`. `None`: no limit.
    pub local_retention_ms: Option<u64>,
    /// With -2 resolved, and at most `retention.bytes`. `None`: no limit.
    pub local_retention_bytes: Option<u64>,
    /// Age at which a closed segment is uploaded, with -1 resolved. `None`: age alone causes no upload.
    pub copy_lag_ms: Option<u64>,
    /// Bytes after a closed segment at which it is uploaded, with -1 resolved. `None`: size alone causes no upload.
    pub copy_lag_bytes: Option<u64>,
    /// The topic is compacted, has `ringlog.remote.backup`, and the broker has a bucket. Kafka's internal topics get no
    /// backup although this is true: the config does not know the topic's name.
    pub has_backup: bool,
    pub restored: Option<Restored>,
}

/// Where a restored topic continues: `GENERATION,LEADER_EPOCH,PRODUCER_ID,PREFIX`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// Generation of the topic's manifests. 0 in a drill, which the text has as `drill`: a release without drills must not understand it.
    pub generation: u64,
    /// First leader epoch of each partition.
    pub leader_epoch: i32,
    /// The cluster gives out no smaller producer id any more.
    pub producer_id: i64,
    /// The topic's folder below the URL, without a slash at either end: `<cluster id>/topics/<name>-<topic id>`.
    pub prefix: String,
}

impl RemoteTopic {
    /// See [`Restored::is_drill`].
    pub fn is_drill(&self) -> bool {
        self.restored.as_ref().is_some_and(Restored::is_drill)
    }

    /// Reads the tiering settings that the topic asks for. The view knows whether the cluster has a bucket.
    pub(super) fn read(topic: &Reader<'_>) -> RemoteTopic {
        let local_retention_ms = local_limit(topic, "local.retention.ms", "retention.ms");
        let local_retention_bytes = local_limit(topic, "local.retention.bytes", "retention.bytes");
        RemoteTopic {
            is_tiered: topic.boolean(REMOTE_STORAGE_ENABLE),
            is_copy_disabled: topic.boolean("remote.log.copy.disable"),
            local_retention_ms,
            local_retention_bytes,
            copy_lag_ms: topic.limit("remote.copy.lag.ms").or(local_retention_ms),
            copy_lag_bytes: topic.limit("remote.copy.lag.bytes").or(local_retention_bytes),
            has_backup: wants_backup(topic),
            restored: topic.text(RESTORED).and_then(|text| Restored::parse(&text).ok()),
        }
    }
}

/// Whether a topic's overrides have `remote.storage.enable=true`. They keep the text that the client sent.
pub fn asks_for_tiering(overrides: &Overrides) -> bool {
    let value = overrides.get(REMOTE_STORAGE_ENABLE);
    value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

pub(super) fn wants_backup(topic: &Reader<'_>) -> bool {
    topic.boolean("ringlog.remote.backup") && is_compacted(topic)
}

pub(super) fn is_compacted(topic: &Reader<'_>) -> bool {
    let policies = topic.list("cleanup.policy").unwrap_or_default();
    policies.iter().any(|policy| policy == "compact")
}

/// Resolves -2 and -1 alike. A default of one broker can exceed the limit of the whole log, although the controller checks each topic.
fn local_limit(topic: &Reader<'_>, local: &'static str, whole: &'static str) -> Option<u64> {
    [topic.limit(local), topic.limit(whole)]
        .into_iter()
        .flatten()
        .min()
}

impl Restored {
    /// Elections must not exhaust the epochs, nor producers the ids: half of each range stays free.
    const LEADER_EPOCH_MAX: i32 = i32::MAX / 2;
    const PRODUCER_ID_MAX: i64 = i64::MAX / 2;
    const DRILL: &str = "drill";

    /// Whether the folder still belongs to another cluster. No broker changes it then, whatever its own settings are.
    pub fn is_drill(&self) -> bool {
        self.generation == 0
    }

    /// The error is the reason.
    pub fn parse(text: &str) -> Result<Restored, String> {
        let fields: Vec<&str> = text.trim().splitn(4, ',').collect();
        let [generation, leader_epoch, producer_id, prefix] = fields[..] else {
            return Err(
                "Expected GENERATION,LEADER_EPOCH,PRODUCER_ID,PREFIX, as ringlog topic restore sets it"
                    .to_owned(),
            );
        };
        if !is_topic_folder(prefix) {
            return Err("PREFIX must be the folder of a topic: CLUSTER_ID/topics/NAME-TOPIC_ID".to_owned());
        }
        Ok(Restored {
            generation: match generation {
                Restored::DRILL => 0,
                _ => number("GENERATION", generation, 1, u64::from(u32::MAX))?,
            },
            leader_epoch: number("LEADER_EPOCH", leader_epoch, 0, Restored::LEADER_EPOCH_MAX)?,
            producer_id: number("PRODUCER_ID", producer_id, 0, Restored::PRODUCER_ID_MAX)?,
            prefix: prefix.to_owned(),
        })
    }
}

fn number<N>(field: &str, text: &str, min: N, max: N) -> Result<N, String>
where
    N: std::str::FromStr + PartialOrd + fmt::Display,
{
    let number = text
        .parse()
        .ok()
        .filter(|number| min <= *number && *number <= max);
    number.ok_or_else(|| format!("{field} must be a number from {min} to {max}"))
}

/// The deletion of a topic empties its folder. A shorter path would take the objects of other topics with it.
fn is_topic_folder(prefix: &str) -> bool {
    let is_name =
        |name: &str| !matches!(name, "" | "." | "..") && name.bytes().all(|byte| byte.is_ascii_graphic());
    let folders: Vec<&str> = prefix.split('/').collect();
    matches!(folders[..], [_, .., "topics", _]) && folders.into_iter().all(is_name)
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Restored {
            generation,
            leader_epoch,
            producer_id,
            prefix,
        } = self;
        match self.is_drill() {
            true => f.write_str(Restored::DRILL)?,
            false => write!(f, "{generation}")?,
        }
        write!(f, ",{leader_epoch},{producer_id},{prefix}")
    }
}

#[cfg(test)]
mod tests;
