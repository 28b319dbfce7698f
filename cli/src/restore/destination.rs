//! The new cluster, and the check that it uses the bucket from which it is restored.

use std::collections::BTreeMap;

use client::{Cluster, Resource};
use config::{REMOTE_URL, RemoteUrl};
use tiered::bucket::Bucket;
use tiered::owner::Owner;

use crate::CliError;

pub struct Destination {
    pub cluster_id: String,
    pub broker_count: usize,
    /// Numbers of partitions, by topic.
    pub topics: BTreeMap<String, usize>,
}

impl Destination {
    /// The brokers read the records from their own URL. At another place they would find no manifest, and start empty logs.
    pub async fn check(cluster: &Cluster, bucket: &Bucket, url: &str) -> Result<Destination, CliError> {
        let url = RemoteUrl::parse(url).map_err(|error| CliError::Usage(error.to_string()))?;
        let metadata = cluster.metadata(Some(&[])).await?;
        let cluster_id = metadata.cluster_id.map(|id| id.to_string()).unwrap_or_default();
        let brokers = cluster.brokers();
        for broker in brokers.keys() {
            let configs = cluster.configs(&Resource::Broker(Some(*broker))).await?;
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
        // Two servers can have buckets of the same name.
        let key = Owner::key(&cluster_id);
        if super::source::get(bucket, &key).await?.is_none() {
            return Err(CliError::Restore(format!(
                "{url} lacks {key}, which the brokers of the new cluster write: their {REMOTE_URL} is another place, or they \
                 cannot write there (see `ringlog cluster health`)"
            )));
        }
        let topics = cluster.topics(None).await?.into_iter();
        Ok(Destination {
            cluster_id,
            broker_count: brokers.len(),
            topics: topics.map(|topic| (topic.name, topic.partitions.len())).collect(),
        })
    }
}
