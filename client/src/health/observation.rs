//! Collects the facts from which a [`Verdict`](super::Verdict) follows.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::{
    DescribeConfigsRequest, DescribeLogDirsRequest, DescribeQuorumRequest, TopicName,
};
use net::client::ClientError;

use super::MetadataLog;
use super::summary::{controller, metadata_log};
use crate::{AskError, Cluster, Partition, Resource, Topic, refused, retry, text};

/// Healthy voters fetch from the leader several times a second.
const VOTER_SILENCE_MS: i64 = 2_000;
const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

#[derive(Debug, Clone, Default)]
pub struct Observation {
    pub controller: Option<i32>,
    pub metadata_log: MetadataLog,
    pub live_brokers: Vec<i32>,
    /// Empty for an older cluster, which does not name them.
    pub fenced_brokers: Vec<i32>,
    /// Live brokers that do not answer this client, with the error.
    pub unreachable_brokers: Vec<(i32, String)>,
    /// Voters of the metadata quorum that do not fetch from its leader.
    pub silent_voters: Vec<i32>,
    pub directories: Vec<Directory>,
    pub topics: Vec<Topic>,
    /// `min.insync.replicas` of the topics that have an under-replicated partition.
    pub min_insync_replicas: BTreeMap<String, usize>,
    /// The client may not describe the cluster or the configs of a topic, so some of the above is missing.
    pub lacks_permission: bool,
}

#[derive(Debug, Clone)]
pub struct Directory {
    pub broker: i32,
    pub path: String,
    pub is_online: bool,
    /// Free and total bytes of its file system, if the broker tells them.
    pub space: Option<(u64, u64)>,
}

impl Cluster {
    pub async fn observe(&self) -> Result<Observation, AskError> {
        retry(self.timeout(), async || observe_now(self).await).await
    }
}

async fn observe_now(cluster: &Cluster) -> Result<Observation, AskError> {
    let mut seen = Observation::default();
    let registered = cluster.registered_brokers().await?;
    // A broker that is about to fail, or has just restarted, shows in the partitions later than here. So they come last.
    cluster.metadata(Some(&[])).await?;
    seen.live_brokers = cluster.brokers().into_keys().collect();
    let fenced = registered.brokers.iter().map(|broker| broker.broker_id.0);
    seen.fenced_brokers = fenced.filter(|id| !seen.live_brokers.contains(id)).collect();
    seen.ask_brokers(cluster).await;
    let control = cluster.control_state().await?;
    seen.controller = controller(control.as_ref(), registered.controller_id.0);
    seen.metadata_log = metadata_log(control);
    seen.ask_quorum(cluster).await?;
    seen.topics = cluster.topics(None).await?;
    seen.ask_configs(cluster).await?;
    Ok(seen)
}

impl Observation {
    async fn ask_brokers(&mut self, cluster: &Cluster) {
        // An empty list of topics: only the directories.
        let request = DescribeLogDirsRequest::default().with_topics(Some(Vec::new()));
        let ask = async |broker| {
            let answer = cluster.ask_broker_briefly(broker, &request).await?;
            refused("log directories", answer.error_code, None)?;
            Ok::<_, AskError>(answer.results)
        };
        let answers = join_all(self.live_brokers.iter().copied().map(ask)).await;
        for (broker, answer) in self.live_brokers.iter().copied().zip(answers) {
            match answer {
                Ok(directories) => self.directories.extend(directories.iter().map(|dir| {
                    Directory {
                        broker,
                        path: dir.log_dir.to_string(),
                        is_online: dir.error_code == 0,
                        space: u64::try_from(dir.usable_bytes)
                            .ok()
                            .zip(u64::try_from(dir.total_bytes).ok()),
                    }
                })),
                Err(error) if error.is_forbidden() => self.lacks_permission = true,
                Err(error) => self.unreachable_brokers.push((broker, error.to_string())),
            }
        }
    }

    async fn ask_quorum(&mut self, cluster: &Cluster) -> Result<(), AskError> {
        let topic = TopicData::default()
            .with_topic_name(TopicName(text("__cluster_metadata")))
            .with_partitions(vec![PartitionData::default()]);
        let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
        let answer = match cluster.ask_any(&request).await {
            // etcd or ZooKeeper has the metadata.
            Err(AskError::Connection(ClientError::NotServed { .. })) => return Ok(()),
            answer => answer?,
        };
        // Other errors mean that the quorum has no leader, which the control state tells.
        self.lacks_permission |=
            refused("quorum", answer.error_code, None).is_err_and(|error| error.is_forbidden());
        let logs = answer.topics.iter().flat_map(|topic| &topic.partitions);
        let voters = logs.flat_map(|log| &log.current_voters);
        // The leader reports its own last fetch as now, by its own clock.
        let now_ms = voters.clone().map(|voter| voter.last_fetch_timestamp).max();
        let silent =
            voters.filter(|voter| Some(voter.last_fetch_timestamp.saturating_add(VOTER_SILENCE_MS)) < now_ms);
        self.silent_voters = silent.map(|voter| voter.replica_id.0).collect();
        Ok(())
    }

    async fn ask_configs(&mut self, cluster: &Cluster) -> Result<(), AskError> {
        let topics = self.topics.iter();
        let topics = topics.filter(|topic| topic.partitions.iter().any(Partition::is_under_replicated));
        let resources = topics.map(|topic| {
            DescribeConfigsResource::default()
                .with_resource_type(Resource::Topic(String::new()).type_code())
                .with_resource_name(text(&topic.name))
                .with_configuration_keys(Some(vec![text(MIN_INSYNC_REPLICAS)]))
        });
        let request = DescribeConfigsRequest::default().with_resources(resources.collect());
        if request.resources.is_empty() {
            return Ok(());
        }
        for result in cluster.ask_any(&request).await?.results {
            let topic = result.resource_name.to_string();
            match refused(format!("topic {topic}"), result.error_code, None) {
                Err(error) if error.is_forbidden() => self.lacks_permission = true,
                other => other?,
            }
            let config = result
                .configs
                .iter()
                .find(|config| &*config.name == MIN_INSYNC_REPLICAS);
            if let Some(minimum) = config.and_then(|config| config.value.as_ref()?.parse().ok()) {
                self.min_insync_replicas.insert(topic, minimum);
            }
        }
        Ok(())
    }
}
