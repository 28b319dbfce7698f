//! ListOffsets and OffsetForLeaderEpoch, for the partitions of a fetcher whose positions are in doubt.
//!
//! Both name topics, and their responses can stop a partition. Timeline of the loss without the Metadata after them: the source's topic is
//! created again, and its offsets look like a gap. A link that follows truncations erases the mirror.

use std::collections::BTreeMap;
use std::rc::Rc;

use client::text;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest, OffsetForLeaderEpochRequest, TopicName};
use mirror::copy::{Response, SourceRequest};
use net::client::{Client, ClientError};
use types::{ErrorCode, LeaderEpoch, Offset, PartitionId};

use super::actions;
use super::entry::Entry;
use super::routes::{metadata_request, topics_by_name};
use super::session::SourceKey;

const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
const CONSUMER: BrokerId = BrokerId(-1);
/// For a source that must look into object storage. It is below the timeout of the connection.
const LIST_TIMEOUT_MS: i32 = 5_000;

struct Lookup {
    entry: Rc<Entry>,
    turn: u64,
    ask: SourceRequest,
    source_epoch: LeaderEpoch,
}

type Answers<T> = BTreeMap<SourceKey, Result<T, ErrorCode>>;

/// Asks for those of `entries` that need a lookup, and passes the responses to them. The entries are ordered by topic.
pub(super) async fn answer(
    client: &Client,
    fetch_version: i16,
    entries: Vec<Rc<Entry>>,
) -> Result<(), ClientError> {
    let lookups: Vec<Lookup> = entries
        .into_iter()
        .filter_map(|entry| {
            let ask = entry
                .ask(fetch_version)
                .filter(|ask| !matches!(ask, SourceRequest::Fetch(_)))?;
            let (turn, source_epoch) = (entry.turn(), entry.with(|copy| copy.source().1));
            Some(Lookup {
                entry,
                turn,
                ask,
                source_epoch,
            })
        })
        .collect();
    if lookups.is_empty() {
        return Ok(());
    }
    // In this order, the start is not above the end.
    let starts = list_offsets(client, &lookups, EARLIEST).await?;
    let ends = list_offsets(client, &lookups, LATEST).await?;
    let epoch_ends = epoch_ends(client, &lookups).await?;
    let metadata = client
        .call(&metadata_request(lookups.iter().map(|lookup| &lookup.entry)))
        .await?;
    let topics = topics_by_name(&metadata);
    for Lookup { entry, turn, ask, .. } in &lookups {
        if entry.turn() != *turn {
            continue;
        }
        let (key, topic_id) = (entry.source_key(), entry.with(|copy| copy.source().0));
        let response = match topics.get(&*entry.topic) {
            Some(topic) if topic.error_code != 0 => Err(ErrorCode::from_code(topic.error_code)),
            Some(topic) if topic.topic_id == topic_id || topic.topic_id.is_nil() || topic_id.is_nil() => {
                match ask {
                    SourceRequest::Offsets => find(&starts, &key)
                        .and_then(|start| find(&ends, &key).map(|end| Response::Offsets { start, end })),
                    _ => find(&epoch_ends, &key).map(|(epoch, end)| Response::EpochEnd { epoch, end }),
                }
            }
            _ => Err(ErrorCode::InconsistentTopicId),
        };
        actions::deliver(
            entry,
            response.unwrap_or_else(Response::Refused),
            bytes::BytesMut::new(),
        );
    }
    Ok(())
}

fn find<T: Copy>(answers: &Answers<T>, key: &SourceKey) -> Result<T, ErrorCode> {
    answers
        .get(key)
        .copied()
        .unwrap_or(Err(ErrorCode::UnknownServerError))
}

fn answered<T>(
    topic: &TopicName,
    index: i32,
    error_code: i16,
    value: T,
) -> (SourceKey, Result<T, ErrorCode>) {
    let result = match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(value),
        code => Err(code),
    };
    ((topic.0.as_str().into(), PartitionId(index)), result)
}

/// The partitions that `partition` returns, by topic.
fn by_topic<P>(lookups: &[Lookup], partition: impl Fn(&Lookup) -> Option<P>) -> Vec<(TopicName, Vec<P>)> {
    let runs = lookups.chunk_by(|a, b| a.entry.topic == b.entry.topic);
    let topics = runs.map(|run| {
        (
            TopicName(text(&run[0].entry.topic)),
            Vec::from_iter(run.iter().filter_map(&partition)),
        )
    });
    topics.filter(|(_, partitions)| !partitions.is_empty()).collect()
}

async fn list_offsets(
    client: &Client,
    lookups: &[Lookup],
    timestamp: i64,
) -> Result<Answers<Offset>, ClientError> {
    let topics = by_topic(lookups, |lookup| {
        (lookup.ask == SourceRequest::Offsets).then(|| {
            ListOffsetsPartition::default()
                .with_partition_index(lookup.entry.key.partition.0)
                .with_current_leader_epoch(lookup.source_epoch.0)
                .with_timestamp(timestamp)
        })
    });
    if topics.is_empty() {
        return Ok(Answers::new());
    }
    let topic = |(name, partitions)| {
        ListOffsetsTopic::default()
            .with_name(name)
            .with_partitions(partitions)
    };
    let request = ListOffsetsRequest::default()
        .with_replica_id(CONSUMER)
        .with_timeout_ms(LIST_TIMEOUT_MS)
        .with_topics(topics.into_iter().map(topic).collect());
    let mut answers = Answers::new();
    for topic in client.call(&request).await?.topics {
        let partitions = topic.partitions.iter();
        answers.extend(partitions.map(|one| {
            answered(
                &topic.name,
                one.partition_index,
                one.error_code,
                Offset(one.offset),
            )
        }));
    }
    Ok(answers)
}

async fn epoch_ends(
    client: &Client,
    lookups: &[Lookup],
) -> Result<Answers<(LeaderEpoch, Offset)>, ClientError> {
    let topics = by_topic(lookups, |lookup| match lookup.ask {
        SourceRequest::EpochEnd(epoch) => Some(
            OffsetForLeaderPartition::default()
                .with_partition(lookup.entry.key.partition.0)
                .with_current_leader_epoch(lookup.source_epoch.0)
                .with_leader_epoch(epoch.0),
        ),
        SourceRequest::Fetch(_) | SourceRequest::Offsets => None,
    });
    if topics.is_empty() {
        return Ok(Answers::new());
    }
    let topic = |(name, partitions)| {
        OffsetForLeaderTopic::default()
            .with_topic(name)
            .with_partitions(partitions)
    };
    let request = OffsetForLeaderEpochRequest::default()
        .with_replica_id(CONSUMER)
        .with_topics(topics.into_iter().map(topic).collect());
    let mut answers = Answers::new();
    for topic in client.call(&request).await?.topics {
        for one in &topic.partitions {
            let end = (LeaderEpoch(one.leader_epoch), Offset(one.end_offset));
            answers.extend([answered(&topic.topic, one.partition, one.error_code, end)]);
        }
    }
    Ok(answers)
}
