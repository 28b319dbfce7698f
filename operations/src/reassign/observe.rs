//! Reads the layout of the cluster from its brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use balancer::{Broker, Freedom, Layout, Partition};
use client::{AskError, Cluster, refused, retry};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};

use super::ongoing::ongoing;
use crate::Error;

/// Bytes of each partition's largest replica.
pub type Sizes = BTreeMap<(String, i32), u64>;

/// The layout of the whole cluster. Only partitions of `topics` may move, or all if there are none. The
/// traffic of a partition is the growth of its log during `sample`.
pub async fn layout(cluster: &Cluster, topics: &[String], sample: Duration) -> Result<Layout, Error> {
    let metadata = cluster.metadata(None).await?;
    let brokers: Vec<Broker> = metadata
        .brokers
        .iter()
        .map(|broker| Broker {
            id: broker.node_id.0,
            rack: broker.rack.as_ref().map(|rack| rack.to_string()),
        })
        .collect();
    let known = cluster.topics(None).await?;
    if let Some(missing) = topics
        .iter()
        .find(|name| known.iter().all(|topic| topic.name != **name))
    {
        return Err(Error::Usage(format!("topic {missing} does not exist")));
    }
    let moving: BTreeSet<(String, i32)> = ongoing(cluster, None).await?.into_keys().collect();
    let ids: Vec<i32> = brokers.iter().map(|broker| broker.id).collect();
    let began = reactor::now();
    let before = sizes(cluster, &ids).await?;
    let after = if sample.is_zero() {
        before.clone()
    } else {
        reactor::sleep(sample).await;
        sizes(cluster, &ids).await?
    };
    let seconds = reactor::now().saturating_since(began).as_secs_f64().max(1e-3);
    let mut partitions = Vec::new();
    for topic in &known {
        let is_asked = topics.is_empty() || topics.contains(&topic.name);
        for partition in &topic.partitions {
            let key = (topic.name.clone(), partition.index);
            let bytes = after.get(&key).copied().unwrap_or(0);
            // retention and compaction shrink logs, which is no traffic
            let grown = bytes.saturating_sub(before.get(&key).copied().unwrap_or(bytes));
            let freedom = match (is_asked && !moving.contains(&key), is_healthy(partition)) {
                (false, _) => Freedom::Fixed,
                (true, false) => Freedom::IfNeeded,
                (true, true) => Freedom::Any,
            };
            partitions.push(Partition {
                topic: topic.name.clone(),
                index: partition.index,
                replicas: partition.replicas.clone(),
                bytes,
                bytes_per_second: grown as f64 / seconds,
                freedom,
            });
        }
    }
    Ok(Layout { brokers, partitions })
}

/// Whether these brokers may have replicas of topics that the user may not describe. Metadata omits such topics, and DescribeLogDirs
/// does not. A broker that is down cannot tell, so it may have any topic that the others have.
pub async fn may_have_hidden_topics(cluster: &Cluster, brokers: &[i32]) -> Result<bool, AskError> {
    let live: Vec<i32> = cluster.brokers().into_keys().collect();
    let are_live = brokers.iter().all(|broker| live.contains(broker));
    // Topics before and after, because one may be created or deleted meanwhile.
    let mut topics = cluster.topics(None).await?;
    let stored = sizes(cluster, if are_live { brokers } else { &live }).await?;
    topics.extend(cluster.topics(None).await?);
    let known: BTreeSet<&str> = topics.iter().map(|topic| &*topic.name).collect();
    Ok(stored.keys().any(|(topic, _)| !known.contains(&**topic)))
}

fn is_healthy(partition: &client::Partition) -> bool {
    let in_sync = |replica| partition.isr.contains(replica);
    partition.leader >= 0 && partition.offline.is_empty() && partition.replicas.iter().all(in_sync)
}

/// The size of each partition on these brokers. An offline directory reports no sizes, so the other replicas
/// of its partitions count.
pub async fn sizes(cluster: &Cluster, brokers: &[i32]) -> Result<Sizes, AskError> {
    let mut sizes = Sizes::new();
    let replicas = retry(cluster.timeout(), async || replicas(cluster, brokers).await);
    for (_, key, bytes) in replicas.await? {
        let largest = sizes.entry(key).or_default();
        *largest = bytes.max(*largest);
    }
    Ok(sizes)
}

/// Every replica on these brokers: broker, partition and size.
pub async fn replicas(
    cluster: &Cluster,
    brokers: &[i32],
) -> Result<Vec<(i32, (String, i32), u64)>, AskError> {
    let mut replicas = Vec::new();
    for broker in brokers {
        let answer = cluster.ask_broker(*broker, &all_replicas()).await?;
        let sizes = sizes_in(*broker, answer)?.into_iter();
        replicas.extend(sizes.map(|(key, bytes)| (*broker, key, bytes)));
    }
    Ok(replicas)
}

/// The size of each replica on one broker, if it answers soon.
pub async fn sizes_on(cluster: &Cluster, broker: i32) -> Result<Sizes, AskError> {
    sizes_in(broker, cluster.ask_broker_briefly(broker, &all_replicas()).await?)
}

fn all_replicas() -> DescribeLogDirsRequest {
    DescribeLogDirsRequest::default().with_topics(None)
}

fn sizes_in(broker: i32, answer: DescribeLogDirsResponse) -> Result<Sizes, AskError> {
    refused(
        format!("log directories of broker {broker}"),
        answer.error_code,
        None,
    )?;
    let mut sizes = Sizes::new();
    for topic in answer.results.iter().flat_map(|dir| &dir.topics) {
        for partition in topic
            .partitions
            .iter()
            .filter(|partition| !partition.is_future_key)
        {
            let bytes = u64::try_from(partition.partition_size).unwrap_or(0);
            sizes.insert((topic.name.0.to_string(), partition.partition_index), bytes);
        }
    }
    Ok(sizes)
}
