//! Reads the layout of the cluster from its brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use balancer::{Availability, Broker, Layout, Mobility, Partition, Status};
use client::{AskError, Cluster, Topic, refused, retry};
use config::BalanceMode;
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
use net::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse};
use reactor::join_all;
use types::LeanCollect;

use super::ongoing::ongoing;
use crate::Error;
use crate::balance::{self, Place};

/// Bytes of each partition's largest replica.
pub type Sizes = BTreeMap<(String, i32), u64>;

pub struct Observed {
    pub layout: Layout,
    /// An upper bound for each broker that tells it: log directories may share a file system.
    pub free_bytes: BTreeMap<i32, u64>,
    /// `Off` also without a balancer.
    pub mode: BalanceMode,
    /// The moving partitions that only gain replicas.
    pub growing: BTreeSet<(String, i32)>,
}

/// The log directories of one broker.
pub(super) struct Stored {
    pub sizes: Sizes,
    /// None of its online directories takes new replicas.
    is_cordoned: bool,
    /// Free space of the directories that take new replicas.
    free_bytes: Option<u64>,
}

/// The layout of the whole cluster. Only partitions of `topics` may move, or all if there are none. The
/// traffic of a partition is the growth of its log during `sample`. Brokers in `drained` need not answer.
pub async fn layout(
    cluster: &Cluster,
    topics: &[String],
    drained: &[i32],
    sample: Duration,
) -> Result<Observed, Error> {
    let known = cluster.topics(None).await?;
    if let Some(missing) = topics
        .iter()
        .find(|name| known.iter().all(|topic| topic.name != **name))
    {
        return Err(Error::Usage(format!("topic {missing} does not exist")));
    }
    let moving = ongoing(cluster, None).await?;
    let disks = stored(cluster, drained).await?;
    let before = largest(&disks);
    let began = reactor::now();
    let after = if sample.is_zero() {
        before.clone()
    } else {
        reactor::sleep(sample).await;
        largest(&stored(cluster, drained).await?)
    };
    let seconds = reactor::now().saturating_since(began).as_secs_f64().max(1e-3);
    // After the sizes, which may have waited until a dead broker was fenced.
    let known = cluster.topics(None).await?;
    let brokers = cluster.metadata(Some(&[])).await?.brokers;
    let status = balance::glance(cluster).await.unwrap_or_default();
    let mut layout = at_rest(&brokers, &known, &disks, &after, &status);
    for partition in &mut layout.partitions {
        let key = (partition.topic.clone(), partition.index);
        // retention and compaction shrink logs, which is no traffic
        let grown = partition
            .bytes
            .saturating_sub(before.get(&key).copied().unwrap_or(partition.bytes));
        partition.bytes_per_second = grown as f64 / seconds;
        let is_asked = topics.is_empty() || topics.contains(&partition.topic);
        if !is_asked || moving.contains_key(&key) {
            partition.mobility = Mobility::Fixed;
        }
    }
    let free_bytes = disks
        .iter()
        .filter_map(|(id, stored)| Some((*id, stored.free_bytes?)));
    let growing = moving.into_iter().filter(|(_, found)| found.removing.is_empty());
    Ok(Observed {
        growing: growing.map(|(key, _)| key).lean_collect(),
        layout,
        free_bytes: free_bytes.lean_collect(),
        mode: status.settings.mode,
    })
}

/// The layout without traffic, in which no partition is fixed.
pub(super) fn at_rest(
    brokers: &[MetadataResponseBroker],
    topics: &[Topic],
    disks: &BTreeMap<i32, Stored>,
    sizes: &Sizes,
    status: &Status,
) -> Layout {
    let availability = |id| {
        let is_cordoned = disks.get(&id).is_some_and(|stored| stored.is_cordoned);
        match is_cordoned || Place::whole(id).order(status).is_some() {
            true => Availability::Cordoned,
            false => Availability::Open,
        }
    };
    let brokers = brokers.iter().map(|broker| Broker {
        id: broker.node_id.0,
        rack: broker.rack.as_ref().map(|rack| rack.to_string()),
        availability: availability(broker.node_id.0),
        ..Broker::default()
    });
    let mut partitions = Vec::new();
    for topic in topics {
        for partition in &topic.partitions {
            let replicas = partition.replicas.iter().copied();
            partitions.push(Partition {
                topic: topic.name.clone(),
                index: partition.index,
                replicas: partition.replicas.clone(),
                out_of_sync: replicas.filter(|id| !is_in_sync(partition, *id)).collect(),
                bytes: sizes
                    .get(&(topic.name.clone(), partition.index))
                    .copied()
                    .unwrap_or(0),
                mobility: match is_healthy(partition) {
                    true => Mobility::Any,
                    false => Mobility::IfNeeded,
                },
                ..Partition::default()
            });
        }
    }
    Layout {
        brokers: brokers.collect(),
        partitions,
    }
}

/// Whether these brokers may have replicas of topics that the user may not describe. Metadata omits such topics, and DescribeLogDirs
/// does not. A broker that is down cannot tell, so it may have any topic that the others have.
pub async fn may_have_hidden_topics(cluster: &Cluster, brokers: &[i32]) -> Result<bool, AskError> {
    // Topics before and after, because one may be created or deleted meanwhile.
    let mut topics = cluster.topics(None).await?;
    let mut stored = stored(cluster, brokers).await?;
    topics.extend(cluster.topics(None).await?);
    if brokers.iter().all(|broker| stored.contains_key(broker)) {
        stored.retain(|broker, _| brokers.contains(broker));
    }
    let known: BTreeSet<&str> = topics.iter().map(|topic| &*topic.name).lean_collect();
    Ok(stored
        .values()
        .flat_map(|stored| stored.sizes.keys())
        .any(|(topic, _)| !known.contains(&**topic)))
}

fn is_in_sync(partition: &client::Partition, replica: i32) -> bool {
    partition.isr.contains(&replica) && !partition.offline.contains(&replica)
}

fn is_healthy(partition: &client::Partition) -> bool {
    partition.has_leader() && partition.replicas.iter().all(|id| is_in_sync(partition, *id))
}

/// The directories of each live broker. The metadata lists a dead broker until its session expires. Such a broker is left out if it is
/// `drained`. Otherwise this waits until it is fenced, so that no plan gives it replicas.
async fn stored(cluster: &Cluster, drained: &[i32]) -> Result<BTreeMap<i32, Stored>, AskError> {
    let ask = async |broker| {
        let answer = match drained.contains(&broker) {
            true => match cluster.ask_broker_briefly(broker, &all_replicas()).await {
                Err(error) if error.is_lost_connection() => return Ok(None),
                answer => answer?,
            },
            false => cluster.ask_broker(broker, &all_replicas()).await?,
        };
        Ok::<_, AskError>(Some((broker, stored_in(broker, answer)?)))
    };
    retry(cluster.timeout(), async || {
        cluster.metadata(Some(&[])).await?;
        let answers = join_all(cluster.brokers().into_keys().map(&ask)).await;
        answers.into_iter().filter_map(Result::transpose).collect()
    })
    .await
}

/// An offline directory reports no sizes, so the other replicas of its partitions count.
pub(super) fn largest(stored: &BTreeMap<i32, Stored>) -> Sizes {
    let mut sizes = Sizes::new();
    for (key, bytes) in stored.values().flat_map(|stored| &stored.sizes) {
        let largest = sizes.entry(key.clone()).or_default();
        *largest = (*bytes).max(*largest);
    }
    sizes
}

/// Every replica on these brokers: broker, partition and size.
pub async fn replicas(
    cluster: &Cluster,
    brokers: &[i32],
) -> Result<Vec<(i32, (String, i32), u64)>, AskError> {
    let mut replicas = Vec::new();
    for broker in brokers {
        let answer = cluster.ask_broker(*broker, &all_replicas()).await?;
        let sizes = stored_in(*broker, answer)?.sizes.into_iter();
        replicas.extend(sizes.map(|(key, bytes)| (*broker, key, bytes)));
    }
    Ok(replicas)
}

/// The log directories of one broker, if it answers soon.
pub(super) async fn stored_on(cluster: &Cluster, broker: i32) -> Result<Stored, AskError> {
    let answer = cluster.ask_broker_briefly(broker, &all_replicas()).await?;
    stored_in(broker, answer)
}

fn all_replicas() -> DescribeLogDirsRequest {
    DescribeLogDirsRequest(kafka_protocol::messages::DescribeLogDirsRequest::default().with_topics(None))
}

fn stored_in(broker: i32, answer: DescribeLogDirsResponse) -> Result<Stored, AskError> {
    refused(
        format!("log directories of broker {broker}"),
        answer.error_code,
        None,
    )?;
    let mut sizes = Sizes::new();
    for topic in answer.results.iter().flat_map(|dir| &dir.topics) {
        for partition in topic.partitions.iter().filter(|partition| !partition.is_future) {
            let bytes = u64::try_from(partition.partition_size_bytes).unwrap_or(0);
            sizes.insert((topic.name.to_string(), partition.partition_index), bytes);
        }
    }
    let online = || answer.results.iter().filter(|dir| dir.error_code == 0);
    let open = || online().filter(|dir| !dir.is_cordoned);
    let add = |sum: u64, bytes: i64| Some(sum.saturating_add(u64::try_from(bytes).ok()?));
    Ok(Stored {
        sizes,
        is_cordoned: online().next().is_some() && open().next().is_none(),
        free_bytes: open().map(|dir| dir.usable_bytes).try_fold(0, add),
    })
}

#[cfg(test)]
mod tests {
    use net::messages::DescribeLogDirsResult;
    use types::ErrorCode;

    use super::*;

    /// Breaks in production: a plan fills a cordoned broker, or spares one that has only a single cordoned disk.
    #[test]
    fn a_broker_is_cordoned_if_all_its_online_directories_are() {
        let dir = |is_cordoned, usable_bytes| DescribeLogDirsResult {
            is_cordoned,
            usable_bytes,
            ..DescribeLogDirsResult::default()
        };
        let offline = DescribeLogDirsResult {
            error_code: ErrorCode::KafkaStorageError.code(),
            ..DescribeLogDirsResult::default()
        };
        let found = |results| {
            let answer = DescribeLogDirsResponse {
                results,
                ..DescribeLogDirsResponse::default()
            };
            let stored = stored_in(1, answer).unwrap();
            (stored.is_cordoned, stored.free_bytes)
        };
        assert_eq!(found(vec![dir(true, 5), dir(false, 7)]), (false, Some(7)));
        assert_eq!(found(vec![dir(true, 5), offline]), (true, Some(0)));
        assert_eq!(found(vec![dir(false, -1)]), (false, None));
    }
}
