//! A cluster in numbers: its controller, its brokers, and the partitions that lack a leader or replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use config::host_and_port;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse, MetadataResponse};
use net::activity::{self, Question, TAG};
use net::control_state::ControlState;
use net::hidden_topics::HiddenTopics;
use types::AclOperation;

use crate::{AskError, Cluster, Partition, Topic, refused, retry};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    pub cluster_id: Option<String>,
    pub controller: Option<i32>,
    /// See [`ControlState::controller_epoch`].
    pub controller_epoch: Option<i32>,
    pub store: Option<String>,
    pub metadata_log: MetadataLog,
    /// Without fenced brokers.
    pub broker_count: usize,
    pub topic_count: usize,
    pub partition_count: usize,
    pub leaderless_partition_count: usize,
    /// Replicas that a reassignment is adding do not count, if the client may list reassignments.
    pub under_replicated_partition_count: usize,
}

/// Whether the metadata log takes writes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum MetadataLog {
    /// The brokers do not tell: they are no ringlog, or an earlier version.
    #[default]
    Unknown,
    Writable,
    Refusing {
        reason: String,
        since: Duration,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broker {
    pub id: i32,
    /// `HOST:PORT`
    pub address: String,
    pub rack: Option<String>,
    /// Partitions that the broker leads.
    pub leader_count: usize,
    /// Partitions with a replica on the broker.
    pub replica_count: usize,
    pub is_fenced: bool,
    pub is_controller: bool,
}

impl Cluster {
    #[reactor::boxed(?Send)]
    pub async fn health(&self) -> Result<Health, AskError> {
        let metadata = self.metadata(None).await?;
        let mut found = health(&metadata, self.control_state().await?);
        if found.under_replicated_partition_count > 0 {
            let topics = metadata.topics.into_iter().map(Topic::from_metadata);
            let mut topics: Vec<Topic> = topics.filter_map(Result::ok).collect();
            let added = self.added_replicas(&mut topics).await;
            let short = |topic: &Topic| count(&topic.partitions, |one| added.lacks_replica(topic, one));
            found.under_replicated_partition_count = topics.iter().map(short).sum();
        }
        Ok(found)
    }

    /// All registered brokers. Older clusters leave the fenced ones out.
    #[reactor::boxed(?Send)]
    pub async fn describe_brokers(&self) -> Result<Vec<Broker>, AskError> {
        let answer = self.registered_brokers().await?;
        let control = self.control_state().await?;
        let controller = controller(control.as_ref(), answer.controller_id.0);
        let partitions = partitions(&self.metadata(None).await?);
        Ok(brokers(&answer, partitions.iter(), controller))
    }

    /// Whether this client has DESCRIBE on the cluster. Unlike a request that needs it, the question leaves no denial in
    /// the broker's log.
    #[reactor::boxed(?Send)]
    pub async fn may_describe(&self) -> Result<bool, AskError> {
        Ok(may_describe(&self.registered_brokers().await?))
    }

    /// Whether the metadata lacks topics because this client may not describe them. Without DESCRIBE on the cluster it may, and so it
    /// may if the question fails. Kafka and earlier versions do not tell.
    #[reactor::boxed(?Send)]
    pub async fn may_lack_topics(&self) -> Result<bool, AskError> {
        if !self.may_describe().await? {
            return Ok(true);
        }
        let request = DescribeClusterRequest::default()
            .with_endpoint_type(1)
            .with_unknown_tagged_field(TAG, activity::encode(&Question::HiddenTopics));
        let Ok(answer) = self.ask_any(&request).await else {
            return Ok(true);
        };
        let hidden = answer.unknown_tagged_fields.get(&TAG);
        let hidden = hidden.and_then(|json| activity::decode::<HiddenTopics>(json));
        Ok(hidden.is_some_and(|hidden| hidden.topic_count > 0))
    }

    pub(super) async fn registered_brokers(&self) -> Result<DescribeClusterResponse, AskError> {
        // the flag for fenced brokers exists from v2 of the request
        let version = self.any().await?.version_of::<DescribeClusterRequest>()?;
        let request = DescribeClusterRequest::default()
            .with_endpoint_type(1)
            .with_include_cluster_authorized_operations(true)
            .with_include_fenced_brokers(version >= 2);
        retry(self.timeout(), async || {
            let answer = self.ask_any(&request).await?;
            refused("cluster", answer.error_code, answer.error_message.as_ref())?;
            Ok(answer)
        })
        .await
    }
}

pub(super) fn may_describe(answer: &DescribeClusterResponse) -> bool {
    is_allowed(answer, AclOperation::Describe)
}

pub(super) fn is_allowed(answer: &DescribeClusterResponse, operation: AclOperation) -> bool {
    let operations = answer.cluster_authorized_operations;
    // Negative: the broker does not tell.
    operations < 0 || operations & (1 << operation.code()) != 0
}

pub(super) fn metadata_log(control: Option<ControlState>) -> MetadataLog {
    match control.map(|control| control.refusal) {
        None => MetadataLog::Unknown,
        Some(None) => MetadataLog::Writable,
        Some(Some((reason, since))) => MetadataLog::Refusing { reason, since },
    }
}

fn health(metadata: &MetadataResponse, control: Option<ControlState>) -> Health {
    let partitions = partitions(metadata);
    Health {
        cluster_id: metadata.cluster_id.as_ref().map(|id| id.to_string()),
        controller: controller(control.as_ref(), metadata.controller_id.0),
        controller_epoch: control.as_ref().and_then(|control| control.controller_epoch),
        store: control.as_ref().and_then(|control| control.store.clone()),
        metadata_log: metadata_log(control),
        broker_count: metadata.brokers.len(),
        topic_count: metadata.topics.len(),
        partition_count: partitions.len(),
        leaderless_partition_count: count(&partitions, |partition| !partition.has_leader()),
        under_replicated_partition_count: count(&partitions, Partition::is_under_replicated),
    }
}

pub(super) fn brokers<'a>(
    answer: &DescribeClusterResponse,
    partitions: impl Iterator<Item = &'a Partition>,
    controller: Option<i32>,
) -> Vec<Broker> {
    let mut counts: BTreeMap<i32, (usize, usize)> = BTreeMap::new();
    for partition in partitions {
        counts.entry(partition.leader).or_default().0 += 1;
        for replica in &partition.replicas {
            counts.entry(*replica).or_default().1 += 1;
        }
    }
    let brokers = answer.brokers.iter().map(|broker| {
        let id = broker.broker_id.0;
        let (leader_count, replica_count) = counts.get(&id).copied().unwrap_or_default();
        Broker {
            id,
            address: host_and_port(&broker.host, broker.port),
            rack: broker.rack.as_ref().map(|rack| rack.to_string()),
            leader_count,
            replica_count,
            is_fenced: broker.is_fenced,
            is_controller: controller == Some(id),
        }
    });
    brokers.collect()
}

/// Prefers the control state. A response names the broker that sent it, so that clients send their requests there.
pub(super) fn controller(control: Option<&ControlState>, named: i32) -> Option<i32> {
    control.map_or((named >= 0).then_some(named), |control| control.controller)
}

/// The partitions of all topics. An error of one topic does not hide the others.
fn partitions(metadata: &MetadataResponse) -> Vec<Partition> {
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.map(Partition::from_metadata).collect()
}

fn count(partitions: &[Partition], is_counted: impl Fn(&Partition) -> bool) -> usize {
    partitions
        .iter()
        .filter(|partition| is_counted(partition))
        .count()
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::BrokerId;
    use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
    use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};

    use super::*;

    /// Broker 1 answers. Broker 2 has failed, and had the only replica of one partition.
    fn after_a_failure() -> MetadataResponse {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
        let partition = |leader, replicas: &[i32], isr: &[i32]| {
            MetadataResponsePartition::default()
                .with_leader_id(BrokerId(leader))
                .with_replica_nodes(ids(replicas))
                .with_isr_nodes(ids(isr))
        };
        let partitions = vec![
            partition(1, &[1], &[1]),
            partition(1, &[2, 1], &[1]),
            partition(1, &[1, 2], &[1]),
            partition(-1, &[2], &[2]),
        ];
        MetadataResponse::default()
            .with_controller_id(BrokerId(1))
            .with_topics(vec![MetadataResponseTopic::default().with_partitions(partitions)])
    }

    /// Breaks in production: an operator takes a damaged cluster for a healthy one.
    #[test]
    fn partitions_without_leader_or_replicas_are_counted() {
        let found = health(&after_a_failure(), None);
        assert_eq!(found.partition_count, 4);
        assert_eq!(found.leaderless_partition_count, 1);
        assert_eq!(found.under_replicated_partition_count, 2);

        let listed = [1, 2].map(|id| DescribeClusterBroker::default().with_broker_id(BrokerId(id)));
        let answer = DescribeClusterResponse::default().with_brokers(listed.into());
        let found = brokers(&answer, partitions(&after_a_failure()).iter(), None);
        let loads: Vec<_> = found
            .iter()
            .map(|broker| (broker.leader_count, broker.replica_count))
            .collect();
        assert_eq!(loads, [(3, 3), (0, 3)]);
    }

    /// Breaks in production: a cluster without a controller seems to have one.
    #[test]
    fn the_control_state_overrules_the_named_controller() {
        let of = |control| {
            let found = health(&after_a_failure(), control);
            (found.controller, found.metadata_log)
        };
        let state = |controller, refusal| {
            Some(ControlState {
                controller,
                refusal,
                ..ControlState::default()
            })
        };
        assert_eq!(of(None), (Some(1), MetadataLog::Unknown));
        assert_eq!(of(state(Some(3), None)), (Some(3), MetadataLog::Writable));
        let (reason, since) = ("no majority".to_owned(), Duration::from_secs(2));
        let found = of(state(None, Some((reason.clone(), since))));
        assert_eq!(found, (None, MetadataLog::Refusing { reason, since }));
    }
}
