//! Connects a run, prepares its topic, and distributes its partitions over the connections.

use std::collections::BTreeMap;

use cli::target::on_reactor;
use cli::{CliError, output};
use client::{AskError, ClientConfig, Cluster, NewTopic, OffsetSpec, Resource, Topic, list_offsets};

use crate::flags::{Common, Creation};

const TOPIC_DEFAULT: &str = "ringlog-bench";

/// Runs a load on a new reactor.
pub fn connected(
    config: ClientConfig,
    load: impl AsyncFnOnce(Cluster) -> Result<(), CliError>,
) -> Result<(), CliError> {
    on_reactor(async { load(Cluster::connect(config).await?).await })?
}

impl Creation {
    pub fn topic<'a>(&'a self, name: &'a str, partitions: i32) -> NewTopic<'a> {
        NewTopic {
            partitions,
            replication_factor: self.replication_factor,
            configs: &self.topic_configs,
            ..NewTopic::named(name)
        }
    }
}

/// Waits until all partitions have a leader that serves them.
pub async fn served_topic(cluster: &Cluster, name: &str) -> Result<Topic, AskError> {
    let topic = cluster.led_topic(name).await?;
    // Kafka reports leaders before they serve. The ceiling does not support this request, and needs no wait.
    match list_offsets(cluster, name, &topic.indexes(), OffsetSpec::Latest).await {
        Err(error) if error.code().is_some() => Err(error),
        _ => Ok(topic),
    }
}

impl Common {
    pub fn topic_name(&self) -> &str {
        self.topic.as_deref().unwrap_or(TOPIC_DEFAULT)
    }

    pub fn describes_topic(&self) -> bool {
        let creation = &self.creation;
        self.partitions.is_some() || creation.replication_factor != -1 || !creation.topic_configs.is_empty()
    }

    /// Creates the topic if it does not exist. One that the user has named is used as it is.
    pub async fn topic(&self, cluster: &Cluster) -> Result<Topic, CliError> {
        let name = self.topic_name();
        let existed = cluster.has_topic(name).await?;
        cluster
            .ensure_topic(self.creation.topic(name, self.partitions.unwrap_or(1)))
            .await?;
        let topic = served_topic(cluster, name).await?;
        let differences = match existed {
            true => self.differences(cluster, &topic).await.join(", "),
            false => String::new(),
        };
        match (differences.is_empty(), &self.topic) {
            (true, _) => {}
            (false, Some(_)) => output::warn(&format!(
                "topic {name} exists, and the run uses it with {differences}"
            )),
            (false, None) => {
                return Err(CliError::Usage(format!(
                    "topic {name} exists with {differences}: delete it with `ringlog topic delete {name}`, or name another with --topic"
                )));
            }
        }
        Ok(topic)
    }

    /// How the topic differs from the flags. Configs that cannot be read are not compared.
    async fn differences(&self, cluster: &Cluster, topic: &Topic) -> Vec<String> {
        let (creation, mut differences) = (&self.creation, Vec::new());
        let replicas = Some(creation.replication_factor.into()).filter(|replicas| *replicas > 0);
        let counts = [
            (self.partitions, topic.partitions.len(), "partition"),
            (replicas, topic.replication_factor().unwrap_or(0), "replica"),
        ];
        for (wanted, found, noun) in counts {
            if let Some(wanted) = wanted.filter(|wanted| *wanted as usize != found) {
                differences.push(format!(
                    "{} instead of {wanted}",
                    output::number::counted(found, noun)
                ));
            }
        }
        if creation.topic_configs.is_empty() {
            return differences;
        }
        for config in cluster
            .configs(&Resource::Topic(topic.name.clone()))
            .await
            .unwrap_or_default()
        {
            let wanted = creation
                .topic_configs
                .iter()
                .rfind(|(name, _)| *name == config.name);
            if let (Some((name, wanted)), Some(found)) = (wanted, config.value)
                && !is_same_value(wanted, &found)
            {
                differences.push(format!("{name}={found} instead of {wanted}"));
            }
        }
        differences
    }

    /// The partitions of each connection. With more connections than partitions, they share them or are fewer.
    pub fn shares(&self, topic: &Topic, may_share: bool) -> Vec<Vec<i32>> {
        let leaders = topic
            .partitions
            .iter()
            .map(|partition| (partition.leader, partition.index));
        shares(leaders, self.connections as usize, may_share)
    }
}

/// Brokers return values in their own spelling.
fn is_same_value(one: &str, other: &str) -> bool {
    let plain = |value: &str| value.replace(' ', "").to_lowercase();
    plain(one) == plain(other) || one.parse::<f64>().is_ok_and(|number| other.parse() == Ok(number))
}

fn shares(
    partitions: impl Iterator<Item = (i32, i32)>,
    connections: usize,
    may_share: bool,
) -> Vec<Vec<i32>> {
    let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    for (leader, partition) in partitions {
        by_leader.entry(leader).or_default().push(partition);
    }
    let mut shares = Vec::new();
    for partitions in by_leader.into_values() {
        for connection in (0..connections).filter(|connection| may_share || *connection < partitions.len()) {
            let own = partitions.iter().skip(connection % partitions.len());
            shares.push(own.step_by(connections).copied().collect());
        }
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_partition_and_connection_is_used_and_no_reader_repeats_another() {
        let of = |partitions: &[(i32, i32)], count, may_share| {
            shares(partitions.iter().copied(), count, may_share)
        };
        assert_eq!(of(&[(1, 0), (1, 1), (1, 2)], 2, true), [vec![0, 2], vec![1]]);
        assert_eq!(of(&[(1, 0), (2, 1)], 2, true), [[0], [0], [1], [1]]);
        assert_eq!(of(&[(1, 0), (2, 1)], 2, false), [[0], [1]]);
        assert_eq!(of(&[(1, 0), (1, 1)], 3, true), [[0], [1], [0]]);
    }
}
