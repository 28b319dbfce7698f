//! The new cluster, and the check that it uses the bucket from which it is restored.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Cluster, DeletedTopic, Resource};
use config::{REMOTE_READ_ONLY, REMOTE_URL, RemoteUrl};
use tiered::bucket::Bucket;
use tiered::owner::Owner;
use types::{ErrorCode, LeanCollect};

use super::plan::Mode;
use super::source::get;
use crate::{CliError, output};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub struct Destination {
    pub cluster_id: String,
    pub broker_count: usize,
    /// Numbers of partitions, by topic.
    pub topics: BTreeMap<String, usize>,
    /// The deleted topics that the bucket still has. For the restore of a single topic, only those of its name.
    pub deleted: Vec<DeletedTopic>,
}

impl Destination {
    /// The brokers read the records from their own URL. At another place they would find no manifest, and start empty logs.
    pub async fn check(
        cluster: &Cluster,
        bucket: &Bucket,
        url: &str,
        mode: Mode,
        topic: Option<&str>,
    ) -> Result<Destination, CliError> {
        let url = RemoteUrl::parse(url).map_err(|error| CliError::Usage(error.to_string()))?;
        let metadata = cluster.metadata(Some(&[])).await?;
        let cluster_id = metadata.cluster_id.map(|id| id.to_string()).unwrap_or_default();
        let brokers = cluster.brokers();
        for broker in brokers.keys() {
            let configs = cluster.configs(&Resource::Broker(Some(*broker))).await?;
            let is_true = |value: &String| value.trim().eq_ignore_ascii_case("true");
            let read_only = configs.iter().find(|config| config.name == REMOTE_READ_ONLY);
            let is_read_only = read_only.is_some_and(|config| config.value.as_ref().is_some_and(is_true));
            match (mode, is_read_only) {
                (Mode::Real, false) | (Mode::Drill, true) => {}
                (Mode::Real, true) => {
                    return Err(CliError::Restore(format!(
                        "broker {broker} has {REMOTE_READ_ONLY}=true: pass --drill, or start all brokers without it"
                    )));
                }
                (Mode::Drill, false) => {
                    return Err(CliError::Restore(format!(
                        "broker {broker} may write to the bucket: for --drill, start all brokers with {REMOTE_READ_ONLY}=true"
                    )));
                }
            }
            let own = configs.into_iter().find(|config| config.name == REMOTE_URL);
            let own = own.and_then(|config| RemoteUrl::parse(&config.value?).ok());
            match (own, &url) {
                (None, _) => {
                    return Err(CliError::Restore(format!(
                        "broker {broker} has no {REMOTE_URL}: start all brokers with {REMOTE_URL}={url}"
                    )));
                }
                // A directory can have another path on this machine. The owner's file decides.
                (Some(RemoteUrl::File(_)), RemoteUrl::File(_)) => {}
                (Some(own), url) if own == *url => {}
                (Some(own), _) => {
                    return Err(CliError::Restore(format!(
                        "broker {broker} has {REMOTE_URL}={own}, but must have {url}: restored topics keep their objects there"
                    )));
                }
            }
        }
        // Two servers can have buckets of the same name. The brokers of a drill write nothing, so it compares the ends of its logs instead.
        let key = Owner::key(&cluster_id);
        if mode == Mode::Real && !appears(bucket, &key, cluster.timeout()).await? {
            return Err(CliError::Restore(format!(
                "{url} lacks {key}, which the brokers of the new cluster write: their {REMOTE_URL} is another place, or they \
                 cannot write there (see `ringlog cluster health`)"
            )));
        }
        let topics = cluster.topics(None).await?.into_iter();
        let deleted = match cluster.deleted_topics(topic).await {
            _ if mode == Mode::Drill => Vec::new(),
            Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => Vec::new(),
            deleted => deleted?,
        };
        Ok(Destination {
            deleted,
            cluster_id,
            broker_count: brokers.len(),
            topics: topics
                .map(|topic| (topic.name, topic.partitions.len()))
                .lean_collect(),
        })
    }
}

/// Brokers serve clients before they have checked their bucket, so a restore right after their start has to wait.
async fn appears(bucket: &Bucket, key: &str, timeout: Duration) -> Result<bool, CliError> {
    let exists = async || get(bucket, key).await.map(|object| object.is_some());
    if exists().await? {
        return Ok(true);
    }
    let (url, seconds) = (bucket.url(), timeout.as_secs_f64().ceil());
    output::note(&format!(
        "ringlog: waiting up to {seconds} s for the brokers to write {url}/{key}"
    ));
    let polling = async {
        while !exists().await? {
            reactor::sleep(POLL_INTERVAL).await;
        }
        Ok(true)
    };
    reactor::timeout(timeout, polling).await.unwrap_or(Ok(false))
}
