//! Asks the source for the ends of its logs. A topic or a leader that fails does not hide the ends of the others.

use std::collections::BTreeMap;

use client::{Cluster, refused};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest, ListOffsetsResponse, TopicName};
use mirror::{Problem, SourceEnds, SourceLogs};
use reactor::join_all;
use types::{ErrorCode, Offset};

use crate::mirror::source::problem_of;

/// As in the client's own questions: few round trips, and requests that fit a broker with little memory.
const PARTITIONS_PER_REQUEST: usize = 2_000;
/// The timestamp with which ListOffsets asks for the end.
const LATEST: i64 = -1;

/// An isolation level, with its code in the protocol.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    /// Gets the high watermarks.
    Uncommitted = 0,
    /// Gets the last stable offsets.
    Committed = 1,
}

/// A topic, the number of a partition, and its leader epoch.
type LedPartition<'a> = (&'a TopicName, i32, i32);

pub struct ListedEnds {
    /// Topics that the source does not have are left out.
    pub ends: SourceEnds,
    /// A leader has not answered, so the caller connects anew.
    pub has_lost_source: bool,
}

/// Asks at each isolation level in turn.
pub async fn read(source: &Cluster, names: &[&str], levels: &[Isolation]) -> Result<ListedEnds, Problem> {
    let metadata = source
        .metadata(Some(names))
        .await
        .map_err(|error| problem_of(&error))?;
    // Boxed, because the compiler limits the depth of types.
    Ok(Box::pin(read_topics(source, &metadata.topics, levels)).await)
}

/// Like [`read`], for a caller that has the topics' metadata.
pub async fn read_topics(
    source: &Cluster,
    topics: &[MetadataResponseTopic],
    levels: &[Isolation],
) -> ListedEnds {
    let mut found = SourceEnds::new();
    let mut by_leader: BTreeMap<i32, Vec<LedPartition<'_>>> = BTreeMap::new();
    for topic in topics {
        let Some(name) = &topic.name else { continue };
        let logs = match refused(format!("topic {}", &*name.0), topic.error_code, None) {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
            Err(error) => Err(problem_of(&error)),
            Ok(()) => Ok(SourceLogs {
                topic_id: topic.topic_id,
                ends: vec![Offset::NONE; topic.partitions.len()],
                stable_ends: vec![Offset::NONE; topic.partitions.len()],
            }),
        };
        found.insert(name.0.to_string(), logs);
        for partition in topic
            .partitions
            .iter()
            .filter(|partition| partition.leader_id.0 >= 0)
        {
            let led = by_leader.entry(partition.leader_id.0).or_default();
            led.push((name, partition.partition_index, partition.leader_epoch));
        }
    }
    let asked = by_leader
        .iter()
        .map(|(leader, led)| ask_leader(source, *leader, led, levels));
    let answers = join_all(asked).await;
    let has_lost_source = answers.iter().any(Option::is_none);
    for (level, response) in answers.into_iter().flatten().flatten() {
        for topic in &response.topics {
            let Some(Ok(logs)) = found.get_mut(&*topic.name.0) else {
                continue;
            };
            let ends = match level {
                Isolation::Uncommitted => &mut logs.ends,
                Isolation::Committed => &mut logs.stable_ends,
            };
            for partition in topic
                .partitions
                .iter()
                .filter(|partition| partition.error_code == 0)
            {
                let index = usize::try_from(partition.partition_index).unwrap_or(usize::MAX);
                if let Some(end) = ends.get_mut(index) {
                    *end = Offset(partition.offset);
                }
            }
        }
    }
    ListedEnds {
        ends: found,
        has_lost_source,
    }
}

/// `None`: a request has failed.
async fn ask_leader(
    source: &Cluster,
    leader: i32,
    led: &[LedPartition<'_>],
    levels: &[Isolation],
) -> Option<Vec<(Isolation, ListOffsetsResponse)>> {
    let mut responses = Vec::new();
    for partitions in led.chunks(PARTITIONS_PER_REQUEST) {
        for level in levels {
            let request = request(source, partitions, *level);
            responses.push((*level, source.ask_broker_briefly(leader, &request).await.ok()?));
        }
    }
    Some(responses)
}

/// The leader epoch fences a deposed leader, whose end would look still.
fn request(source: &Cluster, partitions: &[LedPartition<'_>], level: Isolation) -> ListOffsetsRequest {
    let topics = partitions.chunk_by(|one, next| one.0 == next.0).map(|same| {
        let partitions = same.iter().map(|(_, index, leader_epoch)| {
            ListOffsetsPartition::default()
                .with_partition_index(*index)
                .with_current_leader_epoch(*leader_epoch)
                .with_timestamp(LATEST)
        });
        ListOffsetsTopic::default()
            .with_name(same[0].0.clone())
            .with_partitions(partitions.collect())
    });
    ListOffsetsRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_isolation_level(level as i8)
        .with_timeout_ms(source.broker_timeout().as_millis() as i32)
        .with_topics(topics.collect())
}
