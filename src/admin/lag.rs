//! Groups of all kinds: their states, their members, and their lag, the distance between a group's offsets and the
//! high watermarks.
//!
//! The coordinators have the offsets, and the leaders of the partitions the high watermarks. This module asks both and
//! joins the results. Partitions without a replica on this broker cost one request to each of their leaders.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;
use std::time::Duration;

use coordinator::share::Progress;
use node::metrics::{GROUPS_MAX, IDLE_SHARE_GROUPS_MAX, Snapshot};
use shard::shares;
use shard::{Router, Shard, ShardGone, ShardId, join_all};
use types::{BrokerId, PartitionId};

/// How long a scrape waits for other brokers. Prometheus waits for ten seconds by default.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(2);

/// The groups of one shard.
#[derive(Default)]
struct Groups {
    states: Vec<(String, u64)>,
    /// Number of members by group id, of at most [`GROUPS_MAX`] groups.
    members: Vec<(String, usize)>,
    /// Share groups without members, at most [`IDLE_SHARE_GROUPS_MAX`]. They are not in `members`.
    idle: Vec<String>,
    committed: Vec<Committed>,
}

struct Committed {
    group: String,
    topic: String,
    partition: i32,
    offset: i64,
}

impl Committed {
    fn partition(&self) -> (String, i32) {
        (self.topic.clone(), self.partition)
    }
}

pub async fn collect(main: &Router, out: &mut Snapshot) -> Result<(), ShardGone> {
    let mut states: BTreeMap<String, u64> = BTreeMap::new();
    let mut members: BTreeMap<String, usize> = BTreeMap::new();
    let mut idle = BTreeSet::new();
    let mut committed = Vec::new();
    for part in main.everywhere(groups).await {
        let part = part?;
        for (state, count) in part.states {
            *states.entry(state).or_default() += count;
        }
        members.extend(part.members);
        idle.extend(part.idle);
        committed.extend(part.committed);
    }
    for (state, count) in states {
        out.gauge("groups", "Groups, by state.", &[("state", &state)], count as f64);
    }
    let idle = idle
        .into_iter()
        .take(IDLE_SHARE_GROUPS_MAX)
        .map(|group| (group, 0));
    for (group, count) in members.into_iter().chain(idle).take(GROUPS_MAX) {
        out.gauge(
            "group_members",
            "Members of a group.",
            &[("group", &group)],
            count as f64,
        );
    }
    if committed.is_empty() {
        return Ok(());
    }
    let mut ends: HashMap<(String, i32), i64> = HashMap::new();
    for part in main.everywhere(high_watermarks).await {
        ends.extend(part?);
    }
    let elsewhere = committed.iter().map(Committed::partition);
    let elsewhere: BTreeSet<_> = elsewhere.filter(|key| !ends.contains_key(key)).collect();
    let mut unknown = BTreeSet::new();
    if !elsewhere.is_empty() {
        let asked = main.send(ShardId(0), |shard| ends_elsewhere(shard, elsewhere));
        for (key, end) in asked.await? {
            match end {
                Some(end) => {
                    ends.insert(key, end);
                }
                None => {
                    unknown.insert(key);
                }
            }
        }
    }
    // `None`: a leader did not answer. A gap is better than a lag that is too small.
    let mut lags: BTreeMap<(String, String), Option<i64>> = BTreeMap::new();
    for committed in committed {
        let key = committed.partition();
        let lag = match ends.get(&key) {
            Some(end) => Some((end - committed.offset).max(0)),
            None if unknown.contains(&key) => None,
            None => continue, // offsets outlive their topic for a while
        };
        let sum = lags.entry((committed.group, committed.topic)).or_insert(Some(0));
        *sum = sum.zip(lag).map(|(sum, lag)| sum + lag);
    }
    let lags = lags.into_iter().filter_map(|(key, lag)| Some((key, lag?)));
    let mut lags: Vec<_> = lags.collect();
    if lags.len() > GROUPS_MAX {
        // Groups that have finished their work must not hide those that are behind.
        lags.sort_by_key(|(_, lag)| Reverse(*lag));
    }
    for ((group, topic), lag) in lags.into_iter().take(GROUPS_MAX) {
        let labels = [("group", group.as_str()), ("topic", topic.as_str())];
        out.gauge(
            "group_lag",
            "Records between a group's offsets and the high watermarks.",
            &labels,
            lag as f64,
        );
    }
    Ok(())
}

async fn groups(shard: Rc<Shard>) -> Groups {
    let mut found = Groups::default();
    for host in shard.coordinators.groups.all() {
        host.inspect(|coordinator| {
            let states = coordinator.group_counts().into_iter();
            found
                .states
                .extend(states.map(|(state, count)| (state.to_string(), count as u64)));
            for (group, count) in coordinator.member_counts() {
                if count == 0 && coordinator.is_share_group(group) {
                    if found.idle.len() < IDLE_SHARE_GROUPS_MAX {
                        found.idle.push(group.to_owned());
                    }
                } else if found.members.len() < GROUPS_MAX {
                    found.members.push((group.to_owned(), count));
                }
            }
            found.committed.extend(coordinator.committed_offsets().map(
                |(group, topic, partition, offset)| Committed {
                    group: group.to_owned(),
                    topic: topic.to_owned(),
                    partition,
                    offset: offset.0,
                },
            ));
        });
    }
    found.committed.extend(share_progress(&shard));
    found
}

/// Share groups have no committed offsets, but a start offset, and finished records behind it.
fn share_progress(shard: &Shard) -> Vec<Committed> {
    let image = shard.image();
    let mut found = Vec::new();
    for host in shard.coordinators.share_states.all() {
        host.inspect(|coordinator| {
            let started = coordinator.progress();
            let started = started.filter(|(_, progress)| progress.start_offset != Progress::NOT_STARTED);
            found.extend(started.filter_map(|(key, progress)| {
                Some(Committed {
                    group: key.group.to_string(),
                    topic: image.topic(key.topic_id)?.name.to_string(),
                    partition: key.partition,
                    offset: progress.start_offset + i64::from(progress.delivery_complete_count.max(0)),
                })
            }));
        });
    }
    found
}

/// Includes closed logs, without opening them.
async fn high_watermarks(shard: Rc<Shard>) -> Vec<((String, i32), i64)> {
    let measured = shard.measured().await;
    let ends = measured.into_iter().map(|partition| {
        let key = (partition.topic.to_string(), partition.partition.0);
        (key, partition.high_watermark)
    });
    ends.collect()
}

/// The ends of partitions without a replica here, from their leaders. `None`: a leader did not answer. Deleted partitions
/// have no entry.
async fn ends_elsewhere(
    shard: Rc<Shard>,
    wanted: BTreeSet<(String, i32)>,
) -> Vec<((String, i32), Option<i64>)> {
    let image = shard.image();
    let mut found: BTreeMap<(String, i32), Option<i64>> = BTreeMap::new();
    let mut by_leader: BTreeMap<BrokerId, BTreeMap<String, Vec<i32>>> = BTreeMap::new();
    for (topic, index) in wanted {
        let partitions = image.topic_by_name(&topic).map(|topic| &topic.partitions);
        let Some(partition) = partitions.and_then(|partitions| partitions.get(&PartitionId(index))) else {
            continue;
        };
        if let Some(leader) = partition.leader.filter(|leader| *leader != shard.node.id) {
            let of_leader = by_leader.entry(leader).or_default();
            of_leader.entry(topic.clone()).or_default().push(index);
        }
        found.insert((topic, index), None);
    }
    let asked = by_leader.iter().map(|(leader, partitions)| {
        reactor::timeout(LEADERS_TIMEOUT, shares::end_offsets(&shard, *leader, partitions))
    });
    for (key, end) in join_all(asked).await.into_iter().flatten().flatten() {
        found.insert(key, Some(end));
    }
    found.into_iter().collect()
}
