//! Sends the markers of ended transactions to the leaders of their partitions, and writes those that arrive here.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use coordinator::TransactionResult;
use coordinator::transaction::{Markers, Partitions, TransactionVersion};
use engine::planted::{self, Bug};
use kafka_protocol::protocol::StrBytes;
use metadata::image::ClusterImage;
use net::messages::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};
use node::cluster::connection_pool::Purpose;
use reactor::join_all;
use types::{Backoff, BrokerId, ErrorCode, PartitionId, TopicIdPartition};

use crate::partition::Marker;
use crate::shard::{RemoteLeader, Shard, partition_keys, scatter};

/// Pause before the leaders that did not write their markers are asked again.
const BACKOFF: Backoff = Backoff::from_millis(10, 1_000);

/// Writes a marker to each partition. Tries until all have it: the outcome is decided, and consumers wait for it.
/// Partitions that do not exist any more need none.
pub(super) async fn write(shard: &Rc<Shard>, markers: &Markers) {
    let marker = Marker {
        producer_id: markers.producer_id,
        producer_epoch: markers.producer_epoch,
        is_committed: markers.result == TransactionResult::Commit,
        coordinator_epoch: markers.coordinator_epoch.0,
        has_own_epoch: markers.version == TransactionVersion::V2,
    };
    if planted::is(Bug::MarkerWrittenTwice) {
        let (shard, partitions) = (shard.clone(), markers.partitions.clone());
        reactor::spawn(async move {
            reactor::sleep(BACKOFF.max).await;
            write_until_done(&shard, marker, partitions).await;
        })
        .detach();
    }
    let by_leader = by_leader(&shard.image(), markers.partitions.clone());
    let branches = by_leader.into_values();
    join_all(branches.map(|partitions| write_until_done(shard, marker, partitions))).await;
}

/// Writes the marker to partitions that had the same leader. Other ones do not wait for them.
async fn write_until_done(shard: &Rc<Shard>, marker: Marker, mut left: Partitions) {
    let mut backoff = BACKOFF;
    loop {
        let by_leader = by_leader(&shard.image(), left).into_iter();
        let asked = by_leader.map(|(leader, partitions)| async move {
            match leader {
                Some(leader) => write_at(shard, leader, marker, partitions).await,
                None => partitions,
            }
        });
        left = Partitions::new();
        for (topic, partition) in join_all(asked).await.into_iter().flat_map(flat) {
            left.entry(topic).or_default().insert(partition);
        }
        if left.is_empty() || planted::is(Bug::MarkersNotRetried) {
            return;
        }
        tracing::debug!(producer_id = %marker.producer_id, partitions = ?left, "markers are not written yet");
        reactor::sleep(backoff.next_delay()).await;
    }
}

/// Groups partitions by leader, without deleted ones. `None`: nobody leads them now.
fn by_leader(image: &ClusterImage, partitions: Partitions) -> BTreeMap<Option<BrokerId>, Partitions> {
    let mut by_leader: BTreeMap<Option<BrokerId>, Partitions> = BTreeMap::new();
    for (topic, partition) in flat(partitions) {
        let of_topic = image.topic_by_name(&topic).map(|topic| &topic.partitions);
        if let Some(found) = of_topic.and_then(|partitions| partitions.get(&PartitionId(partition))) {
            let of_leader = by_leader.entry(found.leader).or_default();
            of_leader.entry(topic).or_default().insert(partition);
        }
    }
    by_leader
}

/// Returns the partitions that do not have the marker.
async fn write_at(
    shard: &Rc<Shard>,
    leader: BrokerId,
    marker: Marker,
    mut partitions: Partitions,
) -> Partitions {
    let results = if leader == shard.node.id {
        write_here(shard, marker, partitions.clone()).await
    } else {
        write_there(shard, leader, marker, partitions.clone()).await
    };
    let is_written = |code: ErrorCode| {
        matches!(
            code,
            ErrorCode::None | ErrorCode::UnsupportedVersion | ErrorCode::UnsupportedForMessageFormat
        )
    };
    for (topic, partition, code) in results {
        if is_written(code)
            && let Some(left) = partitions.get_mut(&topic)
        {
            left.remove(&partition);
        }
    }
    partitions.retain(|_, left| !left.is_empty());
    partitions
}

/// Writes a marker to partitions that this broker leads.
#[reactor::boxed(?Send)]
pub async fn write_here(
    shard: &Rc<Shard>,
    marker: Marker,
    partitions: Partitions,
) -> Vec<(String, i32, ErrorCode)> {
    let mut results = Vec::new();
    let mut items = Vec::new();
    let mut names = Vec::new();
    {
        let image = shard.image();
        for (topic, partition) in flat(partitions) {
            match image.topic_by_name(&topic) {
                Some(found) if found.partitions.contains_key(&PartitionId(partition)) => {
                    items.push((TopicIdPartition::new(found.id, PartitionId(partition)), marker));
                    names.push((topic, partition));
                }
                _ => results.push((topic, partition, ErrorCode::UnknownTopicOrPartition)),
            }
        }
    }
    match scatter(shard, items, write_one).await {
        Ok(codes) => {
            let written = names.into_iter().zip(codes);
            results.extend(
                written.map(|((topic, partition), code)| {
                    (topic, partition, code.err().unwrap_or(ErrorCode::None))
                }),
            );
        }
        Err(_) => results.extend(
            names
                .into_iter()
                .map(|(topic, partition)| (topic, partition, ErrorCode::NotLeaderOrFollower)),
        ),
    }
    results
}

/// Runs on the partition's shard. Resolves when all in-sync replicas have the marker. A mirror drops it.
async fn write_one(shard: Rc<Shard>, key: TopicIdPartition, marker: Marker) -> Result<(), ErrorCode> {
    let partition = shard.led_partition_to_write(&key).await?;
    if shard.coordinators.use_topic(&partition.topic) {
        let ended = shard
            .coordinators
            .end_transaction(&shard, &partition.topic, key.partition, marker);
        // Whoever sent the marker knows partitions, not coordinators.
        return ended.await.map_err(|code| match code {
            ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced => code,
            _ => ErrorCode::NotLeaderOrFollower,
        });
    }
    // The transaction may have written just before the fence, and then needs its marker. The coordinator retries.
    if partition.is_fenced_for_adoption() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    if partition.is_mirror() {
        // The marker would take an offset of the source. Open transactions end with the source's markers, or at the promotion. Without a
        // session, the topic may be promoted already, and another leader may have records that need the marker.
        let is_live = shard.node.session.is_live(reactor::now());
        return is_live.then_some(()).ok_or(ErrorCode::NotLeaderOrFollower);
    }
    let end = partition
        .append_marker(&marker)
        .inspect_err(|_| shard.disk_failed(&partition))
        .map_err(|error| error.code())?;
    shard.replicated(&partition, end).await
}

async fn write_there(
    shard: &Rc<Shard>,
    leader: BrokerId,
    marker: Marker,
    partitions: Partitions,
) -> Vec<(String, i32, ErrorCode)> {
    let keys = partitions
        .iter()
        .flat_map(|(topic, indexes)| partition_keys(&shard.image(), topic, indexes));
    let keys: Vec<_> = keys.collect();
    let topics = partitions
        .into_iter()
        .map(|(topic, partitions)| WritableTxnMarkerTopic {
            name: StrBytes::from_string(topic),
            partition_indexes: partitions.into_iter().collect(),
        });
    let request = WriteTxnMarkersRequest {
        markers: vec![WritableTxnMarker {
            producer_id: marker.producer_id.0,
            producer_epoch: marker.producer_epoch.0,
            is_committed: marker.is_committed,
            topics: topics.collect(),
            coordinator_epoch: marker.coordinator_epoch,
            transaction_version: if marker.has_own_epoch { 2 } else { 1 },
        }],
    };
    let leader = RemoteLeader::new(leader, &keys);
    let Some(response) = leader.ask(shard, Purpose::Markers, &request).await else {
        return Vec::new();
    };
    let topics = response.0.markers.into_iter().flat_map(|marker| marker.topics);
    topics
        .flat_map(|topic| {
            let name = topic.name.to_string();
            topic.partitions.into_iter().map(move |partition| {
                let code = ErrorCode::from_code(partition.error_code);
                (name.clone(), partition.partition_index, code)
            })
        })
        .collect()
}

fn flat(partitions: Partitions) -> impl Iterator<Item = (String, i32)> {
    partitions
        .into_iter()
        .flat_map(|(topic, partitions): (String, BTreeSet<i32>)| {
            partitions
                .into_iter()
                .map(move |partition| (topic.clone(), partition))
        })
}
