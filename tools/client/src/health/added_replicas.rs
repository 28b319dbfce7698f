//! The replicas that running reassignments add. They are out of sync without a failure, and `acks=all` does not require them.

use std::collections::BTreeMap;

use kafka_protocol::messages::ListPartitionReassignmentsRequest;
use types::LeanCollect;

use crate::{Cluster, Partition, Topic};

/// By topic and partition.
#[derive(Debug, Clone, Default)]
pub struct AddedReplicas(pub BTreeMap<String, BTreeMap<i32, Vec<i32>>>);

impl Cluster {
    /// Empty if the client may not list reassignments, or the request fails. A partition of `topics` that seems to lack a replica is
    /// described again, because its move may just have ended.
    #[reactor::boxed(?Send)]
    pub async fn added_replicas(&self, topics: &mut [Topic]) -> AddedReplicas {
        if !has_short_partition(topics) || !self.may_describe().await.unwrap_or(false) {
            return AddedReplicas::default();
        }
        // Boxed, because the compiler limits the depth of types.
        Box::pin(AddedReplicas::ask(self, topics)).await
    }
}

impl AddedReplicas {
    /// Whether a replica is out of sync, and not because a reassignment has just added it.
    pub fn lacks_replica(&self, topic: &Topic, partition: &Partition) -> bool {
        let mut original = self.original_replicas(topic, partition);
        partition.is_under_replicated() && original.any(|id| !partition.isr.contains(&id))
    }

    /// Whether a partition of the topic [lacks a replica](Self::lacks_replica).
    pub(super) fn is_short(&self, topic: &Topic) -> bool {
        topic.partitions.iter().any(|one| self.lacks_replica(topic, one))
    }

    /// The in-sync replicas that `acks=all` needs: `min.insync.replicas`, or all original replicas if those are fewer.
    pub(super) fn required(&self, topic: &Topic, partition: &Partition, minimum: config::MinInsync) -> usize {
        minimum.required(self.original_replicas(topic, partition).count())
    }

    /// The partition's replicas, without those that a reassignment is adding.
    pub fn original_replicas(&self, topic: &Topic, partition: &Partition) -> impl Iterator<Item = i32> {
        let of_topic = self.0.get(&topic.name);
        let added = of_topic.and_then(|partitions| partitions.get(&partition.index));
        let replicas = partition.replicas.iter().copied();
        replicas.filter(move |id| added.is_none_or(|added| !added.contains(id)))
    }

    /// For a client that may describe the cluster. It asks nothing while all replicas are in sync.
    pub(super) async fn ask(cluster: &Cluster, topics: &mut [Topic]) -> AddedReplicas {
        let mut added = AddedReplicas::default();
        if !has_short_partition(topics) {
            return added;
        }
        let request = ListPartitionReassignmentsRequest::default()
            .with_topics(None)
            .with_timeout_ms(i32::try_from(cluster.broker_timeout().as_millis()).unwrap_or(i32::MAX));
        let Ok(answer) = cluster.ask_any(&request).await else {
            return added;
        };
        for topic in answer.topics {
            let partitions = topic.partitions.iter().map(|partition| {
                let adding = partition.adding_replicas.iter().map(|id| id.0);
                (partition.partition_index, adding.collect())
            });
            added
                .0
                .insert(topic.name.0.to_string(), partitions.lean_collect());
        }
        // A move that has ended since the topics were described is not listed, and its new replica would seem to lag.
        if topics.iter().any(|topic| added.is_short(topic))
            && let Ok(newer) = cluster.topics(None).await
        {
            added.refresh_short_partitions(topics, &newer);
        }
        added
    }

    /// Takes the state of partitions that are short of replicas from `newer`. The other partitions keep their
    /// state: their moves may have begun after the reassignments were listed.
    fn refresh_short_partitions(&self, topics: &mut [Topic], newer: &[Topic]) {
        for topic in topics.iter_mut().filter(|topic| self.is_short(topic)) {
            let Ok(found) = newer.binary_search_by(|newer| newer.name.cmp(&topic.name)) else {
                continue;
            };
            let refreshed = topic.partitions.iter().map(|partition| {
                let newer = newer[found].partition(partition.index).ok();
                let newer = newer.filter(|_| self.lacks_replica(topic, partition));
                newer.unwrap_or(partition).clone()
            });
            let refreshed: Vec<Partition> = refreshed.collect();
            topic.partitions = refreshed;
        }
    }
}

fn has_short_partition(topics: &[Topic]) -> bool {
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    partitions.any(Partition::is_under_replicated)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(partitions: &[(&[i32], &[i32])]) -> Topic {
        let partitions = (0..).zip(partitions).map(|(index, (replicas, isr))| Partition {
            index,
            leader: isr[0],
            leader_epoch: 0,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            offline: Vec::new(),
        });
        Topic {
            name: "t".to_owned(),
            id: uuid::Uuid::nil(),
            is_internal: false,
            partitions: partitions.collect(),
        }
    }

    /// Breaks in production: while thousands of small partitions move, the cluster is degraded at random.
    #[test]
    fn moves_that_end_or_begin_between_two_questions_are_no_failures() {
        let mut topics = [topic(&[(&[2, 1], &[1]), (&[1], &[1])])];
        let added = AddedReplicas::default();
        assert!(added.is_short(&topics[0]));
        added.refresh_short_partitions(&mut topics, &[topic(&[(&[2], &[2]), (&[2, 1], &[1])])]);
        assert!(!added.is_short(&topics[0]));
    }
}
