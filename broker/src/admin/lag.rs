//! Groups of all kinds: their states, their members, and their lag, the distance between a group's offsets and the
//! high watermarks.
//!
//! The coordinators have the offsets, and the leaders of the partitions the high watermarks. This module asks both and
//! joins the results. Partitions without a replica on this broker cost one request to each of their leaders.
//!
//! A partition of a subscribed topic counts from its first record until the group commits there, as in `ringlog group lag`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use coordinator::share::Progress;
use node::metrics::{GROUPS_MAX, IDLE_SHARE_GROUPS_MAX, Snapshot};
use reactor::join_all;
use shard::shares;
use shard::{Router, Shard, ShardGone, ShardId};
use types::{BrokerId, LeanSort, PartitionId};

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
    /// The partitions that groups read without a commit.
    uncommitted: Vec<Uncommitted>,
}

/// Ranges, so that many groups on a wide topic need no memory for each of their partitions.
struct Uncommitted {
    group: String,
    topic: String,
    partitions: Vec<Range<i32>>,
}

/// The first offset and the high watermark of a partition. `None`: its leader did not tell, or was not asked.
#[derive(Clone, Copy, Default)]
struct Bounds {
    start: Option<i64>,
    end: Option<i64>,
}

/// By topic and partition. Deleted partitions have no entry.
type AllBounds = HashMap<String, HashMap<i32, Bounds>>;

/// Partitions by topic, and whether their first offset is needed too.
type Wanted = BTreeMap<String, BTreeMap<i32, bool>>;

struct Committed {
    group: String,
    topic: String,
    partition: i32,
    offset: i64,
}

pub async fn collect(main: &Router, out: &mut Snapshot) -> Result<(), ShardGone> {
    let mut states: BTreeMap<String, u64> = BTreeMap::new();
    let mut members: BTreeMap<String, usize> = BTreeMap::new();
    let mut idle = BTreeSet::new();
    let (mut committed, mut uncommitted) = (Vec::new(), Vec::new());
    for part in main.everywhere(groups).await {
        let part = part?;
        for (state, count) in part.states {
            *states.entry(state).or_default() += count;
        }
        members.extend(part.members);
        idle.extend(part.idle);
        committed.extend(part.committed);
        uncommitted.extend(part.uncommitted);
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
    if committed.is_empty() && uncommitted.is_empty() {
        return Ok(());
    }
    let mut bounds = AllBounds::new();
    for part in main.everywhere(bounds_here).await {
        for (topic, index, found) in part? {
            bounds.entry(topic).or_default().insert(index, found);
        }
    }
    let wanted = wanted_elsewhere(&committed, &uncommitted, &bounds);
    if !wanted.is_empty() {
        for (topic, found) in main
            .send(ShardId(0), |shard| bounds_elsewhere(shard, wanted))
            .await?
        {
            bounds.entry(topic).or_default().extend(found);
        }
    }
    let lags = lags(committed, uncommitted, &bounds);
    let lags = lags.into_iter().filter_map(|(key, lag)| Some((key, lag?)));
    let mut lags: Vec<_> = lags.collect();
    if lags.len() > GROUPS_MAX {
        // Groups that have finished their work must not hide those that are behind.
        lags.lean_sort_by_key(|(_, lag)| Reverse(*lag));
    }
    for ((group, topic), lag) in lags.into_iter().take(GROUPS_MAX) {
        let labels = [("group", group.as_str()), ("topic", topic.as_str())];
        out.gauge(
            "group_lag",
            "Records between a group's offsets and the high watermarks. A partition without a commit counts from its first record.",
            &labels,
            lag as f64,
        );
    }
    Ok(())
}

fn wanted_elsewhere(committed: &[Committed], uncommitted: &[Uncommitted], here: &AllBounds) -> Wanted {
    let mut wanted = Wanted::new();
    let mut want = |topic: &String, indexes: Range<i32>, needs_start: bool| {
        let here = here.get(topic);
        let mut elsewhere = indexes
            .filter(|index| here.is_none_or(|here| !here.contains_key(index)))
            .peekable();
        if elsewhere.peek().is_some() {
            let of_topic = wanted.entry(topic.clone()).or_default();
            elsewhere.for_each(|index| *of_topic.entry(index).or_default() |= needs_start);
        }
    };
    for one in committed {
        want(&one.topic, one.partition..one.partition.saturating_add(1), false);
    }
    for one in uncommitted {
        one.partitions
            .iter()
            .for_each(|indexes| want(&one.topic, indexes.clone(), true));
    }
    wanted
}

/// By group and topic. `None`: a leader did not answer. A gap is better than a lag that is too small.
fn lags(
    committed: Vec<Committed>,
    uncommitted: Vec<Uncommitted>,
    bounds: &AllBounds,
) -> BTreeMap<(String, String), Option<i64>> {
    let mut lags = BTreeMap::new();
    let mut add = |key, lag: Option<i64>| {
        let sum = lags.entry(key).or_insert(Some(0));
        *sum = sum.zip(lag).map(|(sum, lag)| lag.saturating_add(sum));
    };
    for one in committed {
        // Offsets outlive their topic for a while.
        if let Some(found) = bounds.get(&one.topic).and_then(|topic| topic.get(&one.partition)) {
            add(
                (one.group, one.topic),
                found.end.map(|end| (end - one.offset).max(0)),
            );
        }
    }
    for one in uncommitted {
        if let Some(topic) = bounds.get(&one.topic) {
            let found = one
                .partitions
                .into_iter()
                .flatten()
                .filter_map(|index| topic.get(&index));
            let lag = found.map(|found| Some((found.end? - found.start?).max(0))).sum();
            add((one.group, one.topic), lag);
        }
    }
    lags
}

/// The numbers from 0 to `count` that are not among `taken`, which ascend.
fn gaps(taken: impl Iterator<Item = i32>, count: i32) -> Vec<Range<i32>> {
    let mut next = 0;
    let limits = taken.filter(|index| (0..count).contains(index)).chain([count]);
    let gaps = limits.map(|limit| std::mem::replace(&mut next, limit.saturating_add(1))..limit);
    gaps.filter(|gap| !gap.is_empty()).collect()
}

async fn groups(shard: Rc<Shard>) -> Groups {
    let (mut found, image) = (Groups::default(), shard.image());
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
            for (group, topic) in coordinator.subscriptions() {
                let count = image
                    .topic_by_name(topic)
                    .map_or(0, |topic| topic.partition_count() as i32);
                let partitions = gaps(coordinator.committed_partitions(group, topic), count);
                if !partitions.is_empty() {
                    let (group, topic) = (group.to_owned(), topic.to_owned());
                    found.uncommitted.push(Uncommitted {
                        group,
                        topic,
                        partitions,
                    });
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
async fn bounds_here(shard: Rc<Shard>) -> Vec<(String, i32, Bounds)> {
    let measured = shard.measured().await.into_iter().map(|found| {
        let (start, end) = (Some(found.start_offset), Some(found.high_watermark));
        (found.topic.to_string(), found.partition.0, Bounds { start, end })
    });
    measured.collect()
}

/// Asks the leaders of partitions without a replica here.
async fn bounds_elsewhere(shard: Rc<Shard>, wanted: Wanted) -> AllBounds {
    let image = shard.image();
    let mut found = AllBounds::new();
    let mut by_leader: BTreeMap<BrokerId, BTreeMap<String, Vec<i32>>> = BTreeMap::new();
    for topic in wanted.keys().filter_map(|name| image.topic_by_name(name)) {
        let name = topic.name.to_string();
        for index in wanted[&name].keys().copied() {
            let Some(partition) = topic.partitions.get(&PartitionId(index)) else {
                continue;
            };
            if let Some(leader) = partition.leader.filter(|leader| *leader != shard.node.id) {
                by_leader
                    .entry(leader)
                    .or_default()
                    .entry(name.clone())
                    .or_default()
                    .push(index);
            }
            found
                .entry(name.clone())
                .or_default()
                .insert(index, Bounds::default());
        }
    }
    let ask = async |(leader, partitions)| {
        reactor::timeout(LEADERS_TIMEOUT, bounds_at(&shard, leader, partitions, &wanted)).await
    };
    let answers = join_all(by_leader.into_iter().map(ask)).await;
    for (topic, index, bounds) in answers.into_iter().flatten().flatten() {
        found.entry(topic).or_default().insert(index, bounds);
    }
    found
}

async fn bounds_at(
    shard: &Rc<Shard>,
    leader: BrokerId,
    mut partitions: BTreeMap<String, Vec<i32>>,
    wanted: &Wanted,
) -> Vec<(String, i32, Bounds)> {
    let ends = shares::end_offsets(shard, leader, &partitions).await;
    // The leader would open an idle log to tell its first offset. That of a log that never had a record is 0.
    partitions.retain(|topic, indexes| {
        indexes.retain(|index| wanted[topic][index] && ends.get(&(topic.clone(), *index)) > Some(&0));
        !indexes.is_empty()
    });
    let starts = match partitions.is_empty() {
        true => BTreeMap::new(),
        false => shares::start_offsets(shard, leader, &partitions).await,
    };
    let found = ends.into_iter().map(|(key, end)| {
        let start = starts.get(&key).copied().or((end == 0).then_some(0));
        (
            key.0,
            key.1,
            Bounds {
                start,
                end: Some(end),
            },
        )
    });
    found.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the alert on a group's lag stays silent while its consumer hangs on the first record of a partition.
    #[test]
    fn partitions_without_a_commit_count_from_their_first_record() {
        let lag = |last_end| {
            let found = [(0, Some(10)), (0, Some(20)), (100, Some(1000)), (0, last_end)];
            let found = found.map(|(start, end)| Bounds {
                start: Some(start),
                end,
            });
            let bounds = [("t".to_owned(), (0..).zip(found).collect())].into();
            let (group, topic) = ("g".to_owned(), "t".to_owned());
            let uncommitted = Uncommitted {
                group: group.clone(),
                topic: topic.clone(),
                partitions: gaps([1, 7].into_iter(), 4),
            };
            assert_eq!(uncommitted.partitions, [0..1, 2..4]);
            let committed = Committed {
                group,
                topic,
                partition: 1,
                offset: 15,
            };
            Vec::from_iter(lags(vec![committed], vec![uncommitted], &bounds).into_values())
        };
        assert_eq!(lag(Some(3)), [Some(10 + 5 + 900 + 3)]);
        assert_eq!(lag(None), [None]);
    }
}
