//! Prepares the topic of a run, and distributes its partitions over the connections.

use client::{AskError, Cluster, NewTopic, OffsetSpec, Topic, list_offsets};

use super::Common;

/// The partitions of one connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Share {
    pub broker: i32,
    pub partitions: Vec<i32>,
}

impl Common {
    /// Creates the topic if it does not exist. Waits until all partitions have a leader that serves them.
    pub async fn topic(&self, cluster: &Cluster) -> Result<Topic, AskError> {
        let topic = NewTopic {
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            configs: &self.topic_configs,
            ..NewTopic::named(&self.topic)
        };
        cluster.ensure_topic(topic).await?;
        let topic = cluster.led_topic(&self.topic).await?;
        let partitions: Vec<i32> = topic.partitions.iter().map(|partition| partition.index).collect();
        // Kafka reports leaders before they serve. The ceiling does not support this request, and needs no
        // wait.
        match list_offsets(cluster, &topic.name, &partitions, OffsetSpec::Latest).await {
            Err(error) if error.code().is_some() => Err(error),
            _ => Ok(topic),
        }
    }

    /// `connections` shares for each leader.
    pub fn shares(&self, topic: &Topic) -> Vec<Share> {
        let leaders = topic
            .partitions
            .iter()
            .map(|partition| (partition.leader, partition.index));
        shares(leaders, self.connections as usize)
    }
}

/// Distributes partitions over the connections to their leader. With more connections than partitions,
/// several connections have the same partition.
fn shares(partitions: impl Iterator<Item = (i32, i32)>, connections: usize) -> Vec<Share> {
    let mut by_leader: std::collections::BTreeMap<i32, Vec<i32>> = Default::default();
    for (leader, partition) in partitions {
        by_leader.entry(leader).or_default().push(partition);
    }
    let mut shares = Vec::new();
    for (broker, partitions) in by_leader {
        for connection in 0..connections {
            let mut mine: Vec<i32> = partitions
                .iter()
                .copied()
                .skip(connection)
                .step_by(connections)
                .collect();
            if mine.is_empty() {
                mine.extend(partitions.get(connection % partitions.len().max(1)));
            }
            shares.push(Share {
                broker,
                partitions: mine,
            });
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_partition_and_connection_is_used() {
        let of = |partitions: &[(i32, i32)], connections| {
            let shares = shares(partitions.iter().copied(), connections);
            shares
                .into_iter()
                .map(|share| (share.broker, share.partitions))
                .collect::<Vec<_>>()
        };
        assert_eq!(of(&[(1, 0), (1, 1), (1, 2)], 2), [(1, vec![0, 2]), (1, vec![1])]);
        assert_eq!(
            of(&[(1, 0), (2, 1)], 2),
            [(1, vec![0]), (1, vec![0]), (2, vec![1]), (2, vec![1])]
        );
        assert_eq!(
            of(&[(1, 0), (1, 1)], 3),
            [(1, vec![0]), (1, vec![1]), (1, vec![0])]
        );
    }
}
