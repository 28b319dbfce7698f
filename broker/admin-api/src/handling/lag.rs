//! Samples the lag of the groups that this broker coordinates, and answers the questions of [`net::lag`].

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use coordinator::group::GroupCoordinator;
use coordinator::share::Progress;
use kafka_protocol::messages::DescribeClusterRequest;
use net::activity::{self, Question, TAG};
use net::lag::{CURSORS_MAX, Cursor, GROUP_BYTES_MAX, GROUPS_MAX, Lookup, Sample, Unread};
use node::Node;
use node::access::RequestContext;
use node::cluster::connection_pool::{Purpose, QUORUM_TIMEOUT};
use reactor::join_all;
use shard::{RemoteLeader, Router, Shard, ShardGone, ShardId, TimeSlice};
use types::{AclOperation, BrokerId, CLUSTER_NAME, LeanCollect, PartitionId, ResourceType};

use crate::history::{Backlog, GroupBacklog, History};

const INTERVAL: Duration = Duration::from_secs(10);
/// The interval while no lag changes and this broker gets neither records nor commits. Other leaders may still get records.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// Bounds the work of a sample. Groups beyond so many partitions have no history.
const POSITIONS_MAX: usize = 20_000;
/// Bounds an answer to about a megabyte. Further groups are left out.
const SAMPLES_MAX: usize = 20_000;
/// For the connection and the answer together. The pool's own timeout must come first: only that replaces a dead connection.
const LEADER_TIMEOUT: Duration = QUORUM_TIMEOUT.saturating_add(Duration::from_secs(1));

/// A group in one partition.
struct Position {
    cursor: Cursor,
    leader: Option<BrokerId>,
    /// Without a commit, the lag counts from the log start.
    is_committed: bool,
    /// Records behind the cursor that a share group has finished.
    finished_count: i64,
}

/// Samples until a shard ends. Runs on the main thread.
pub async fn keep_history(node: Arc<Node>, main: Rc<Router>) -> Result<(), ShardGone> {
    let (mut sampled, mut last_event_count, mut has_changed) = (reactor::now(), 0, true);
    loop {
        reactor::sleep(INTERVAL).await;
        let counts = main
            .everywhere(async |shard: Rc<Shard>| event_count(&shard))
            .await;
        let event_count = counts.into_iter().sum::<Result<u64, _>>()?;
        let is_due = reactor::now().saturating_since(sampled) >= IDLE_INTERVAL;
        if is_due || has_changed || event_count != last_event_count {
            (sampled, last_event_count) = (reactor::now(), event_count);
            let groups = sample(&main).await?;
            has_changed = History::of(&node)
                .lag
                .add(reactor::now(), reactor::wall_ms(), groups);
        }
    }
}

/// Changes when the shard gets records, commits or members, or loads a coordinator.
fn event_count(shard: &Shard) -> u64 {
    let of_groups = |coordinator: &GroupCoordinator| {
        let member_count: usize = coordinator.member_counts().map(|(_, count)| count).sum();
        1 + coordinator.counters().offset_commits + member_count as u64
    };
    let hosts = shard.coordinators.groups.all();
    let of_hosts = hosts.iter().map(|host| host.inspect(of_groups));
    shard.partitions.traffic().records_in + of_hosts.sum::<u64>()
}

async fn sample(main: &Router) -> Result<Vec<(String, GroupBacklog)>, ShardGone> {
    let mut groups: BTreeMap<String, Vec<Position>> = BTreeMap::new();
    for of_shard in main.everywhere(positions).await {
        for (group, positions) in of_shard? {
            groups.entry(group).or_default().extend(positions);
        }
    }
    let mut room = POSITIONS_MAX;
    groups.retain(|_, positions| {
        room.checked_sub(positions.len())
            .inspect(|left| room = *left)
            .is_some()
    });
    // The ends come after the commits. Otherwise a quick consumer would seem to be beyond the end.
    let mut by_leader: BTreeMap<BrokerId, Vec<&Cursor>> = BTreeMap::new();
    for position in groups.values().flatten() {
        if let Some(leader) = position.leader {
            by_leader.entry(leader).or_default().push(&position.cursor);
        }
    }
    let asked = by_leader.into_iter().map(async |(leader, mut cursors)| {
        cursors.sort_unstable();
        cursors.dedup();
        let mut found = Vec::new();
        for cursors in cursors.chunks(CURSORS_MAX) {
            let owned = Vec::from_iter(cursors.iter().copied().cloned());
            let asked = main.send(ShardId(0), move |shard| ask_leader(shard, leader, owned));
            let Ok(Some(answers)) = asked.await else { break };
            found.extend(cursors.iter().copied().zip(answers));
        }
        found
    });
    let unread: BTreeMap<&Cursor, Option<Unread>> =
        join_all(asked).await.into_iter().flatten().lean_collect();
    let sampled = groups.iter().map(|(group, positions)| {
        let mut topics = GroupBacklog::new();
        for position in positions {
            let found = unread.get(&position.cursor).copied().flatten();
            let sum = topics
                .entry(position.cursor.topic.clone())
                .or_insert(Some(Backlog::default()));
            *sum = sum
                .zip(found)
                .map(|(sum, unread)| sum.and(position.backlog(unread)));
        }
        (group.clone(), topics)
    });
    Ok(sampled.collect())
}

impl Position {
    fn backlog(&self, unread: Unread) -> Backlog {
        let from = if self.is_committed {
            self.cursor.offset
        } else {
            unread.start
        };
        match unread
            .end
            .saturating_sub(from)
            .saturating_sub(self.finished_count)
        {
            ..=0 => Backlog::default(),
            records => Backlog {
                records: records.cast_unsigned(),
                oldest: unread.oldest,
            },
        }
    }
}

/// The positions that the coordinators of this shard know. Those of a share group are spread over the brokers.
async fn positions(shard: Rc<Shard>) -> BTreeMap<String, Vec<Position>> {
    let (image, mut slice) = (shard.image(), TimeSlice::begin());
    // Offsets outlive their topic for a while.
    let position = |topic: &str, partition, offset: Option<i64>, finished_count| {
        Some(Position {
            leader: image
                .topic_by_name(topic)?
                .partitions
                .get(&PartitionId(partition))?
                .leader,
            cursor: Cursor {
                topic: topic.to_owned(),
                partition,
                offset: offset.unwrap_or(0),
            },
            is_committed: offset.is_some(),
            finished_count,
        })
    };
    let mut groups: BTreeMap<String, Vec<Position>> = BTreeMap::new();
    let mut room = POSITIONS_MAX;
    for host in shard.coordinators.groups.all() {
        if host.leadership().is_none() {
            continue;
        }
        let ids: Vec<String> = host.inspect(|coordinator| {
            let ids = coordinator.reader_ids().filter(|id| id.len() <= GROUP_BYTES_MAX);
            ids.take(room).map(str::to_owned).collect()
        });
        for id in ids {
            slice.pause_if_over().await;
            let found: Vec<Position> = host.inspect(|coordinator| {
                let topics = coordinator.positions(&id);
                let positions =
                    topics.flat_map(|(topic, partitions)| partitions.map(move |found| (topic, found)));
                let known = positions.filter_map(|(topic, (partition, offset))| {
                    position(topic, partition, offset.map(|offset| offset.0), 0)
                });
                known.collect()
            });
            if let Some(left) = room.checked_sub(found.len()).filter(|_| !found.is_empty()) {
                room = left;
                groups.insert(id, found);
            }
        }
    }
    for host in shard.coordinators.share_states.all() {
        slice.pause_if_over().await;
        host.inspect(|coordinator| {
            for (key, progress) in coordinator.progress() {
                let finished_count = i64::from(progress.delivery_complete_count.max(0));
                if progress.start_offset != Progress::NOT_STARTED
                    && key.group.len() <= GROUP_BYTES_MAX
                    && let Some(topic) = image.topic(key.topic_id)
                    && let Some(found) = position(
                        &topic.name,
                        key.partition,
                        Some(progress.start_offset),
                        finished_count,
                    )
                {
                    groups.entry(key.group.to_string()).or_default().push(found);
                }
            }
        });
    }
    groups
}

/// `None`: the leader did not answer, or is too old for the question.
async fn ask_leader(shard: Rc<Shard>, leader: BrokerId, cursors: Vec<Cursor>) -> Option<Vec<Option<Unread>>> {
    let lookup = Lookup::OpenLogs;
    if leader == shard.node.id {
        return shard.unread(cursors, lookup).await.ok();
    }
    let request = DescribeClusterRequest::default()
        .with_endpoint_type(1)
        .with_unknown_tagged_field(TAG, activity::encode(&Question::Unread { cursors, lookup }));
    // The timeout is short, and one partition that moves must not cost the samples of all others.
    let leader = RemoteLeader::new(leader, &[]);
    let asked = reactor::timeout(LEADER_TIMEOUT, leader.ask(&shard, Purpose::Lag, &request));
    activity::decode(asked.await.ok()??.unknown_tagged_fields.get(&TAG)?)
}

/// An answer for each cursor. A topic without DESCRIBE looks like one that does not exist.
pub async fn unread(
    shard: &Rc<Shard>,
    context: &RequestContext,
    mut cursors: Vec<Cursor>,
    lookup: Lookup,
) -> Result<Vec<Option<Unread>>, ShardGone> {
    cursors.truncate(CURSORS_MAX);
    // In a cluster without a secret, other brokers may have only the right to replicate.
    let may_replicate = context.allows(AclOperation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME);
    for cursor in &mut cursors {
        if !may_replicate && !context.allows(AclOperation::Describe, ResourceType::Topic, &cursor.topic) {
            cursor.topic.clear();
        }
    }
    shard.unread(cursors, lookup).await
}

/// The samples of each group, as far as OffsetFetch would show its offsets to this client.
pub async fn history(
    shard: &Shard,
    context: &RequestContext,
    groups: Vec<String>,
    span_ms: u64,
) -> BTreeMap<String, Vec<Sample>> {
    let may_describe = |kind, name: &str| context.allows(AclOperation::Describe, kind, name);
    let (mut found, mut slice) = (BTreeMap::new(), TimeSlice::begin());
    let mut room = SAMPLES_MAX;
    for group in groups.into_iter().take(GROUPS_MAX) {
        slice.pause_if_over().await;
        if room > 0 && may_describe(ResourceType::Group, &group) {
            let (span, is_visible) = (Duration::from_millis(span_ms), |topic: &str| {
                may_describe(ResourceType::Topic, topic)
            });
            let samples = History::of(&shard.node)
                .lag
                .of(&group, reactor::now(), span, is_visible);
            room = room.saturating_sub(samples.len());
            if !samples.is_empty() {
                found.insert(group, samples);
            }
        }
    }
    found
}
