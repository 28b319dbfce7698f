//! Groups of all kinds: their states, their members, and their lag, the distance between a group's offsets and the
//! high watermarks.
//!
//! The coordinators have the offsets, and the leaders of the partitions the high watermarks. Offsets can be millions, so the high
//! watermarks travel to them, and only sums come back. Partitions without a replica on this broker cost one request to each
//! of their leaders.
//!
//! A partition of a subscribed topic counts from its first record until the group commits there, as in `ringlog group lag`.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use admin_api::History;
use coordinator::share::Progress;
use metadata::image::ClusterImage;
use node::Node;
use node::metrics::{GROUPS_MAX, IDLE_SHARE_GROUPS_MAX, Snapshot};
use reactor::join_all;
use shard::shares;
use shard::{Router, Shard, ShardGone, ShardId, TimeSlice};
use types::{BrokerId, PartitionId};

/// How long a scrape waits for other brokers. Prometheus waits for ten seconds by default.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Groups between two pauses of a shard. With a pause after each one, a busy shard would make the scrape time out. A guess.
const GROUPS_PER_STEP: usize = 32;

/// The groups of one shard.
#[derive(Default)]
struct Groups {
    states: Vec<(String, u64)>,
    /// Number of members by group id, of at most [`GROUPS_MAX`] groups.
    members: Vec<(String, usize)>,
    /// Share groups without members, at most [`IDLE_SHARE_GROUPS_MAX`]. They are not in `members`.
    idle: Vec<String>,
    /// Whether any group can have a lag.
    has_readers: bool,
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

/// The partitions that a group reads in one topic, with its offsets. `None`: it has not committed there.
type Positions<'a> = &'a mut dyn Iterator<Item = (i32, Option<i64>)>;

/// Receives a group, one of its topics, and its positions there.
type Visitor<'a> = &'a mut dyn FnMut(&str, &str, Positions<'_>);

/// Lags of share groups by group and topic. Each coordinator has only a part of the partitions. `None`: unknown.
#[derive(Default)]
struct PartialLags(BTreeMap<(String, String), Option<i64>>);

impl PartialLags {
    fn add(&mut self, key: (String, String), lag: Option<i64>) {
        let sum = self.0.entry(key).or_insert(Some(0));
        *sum = sum.zip(lag).map(|(sum, lag)| lag.saturating_add(sum));
    }
}

/// The [`GROUPS_MAX`] largest lags, with their groups and topics. Groups that have finished their work must not hide those that
/// are behind.
#[derive(Default)]
struct LargestLags(BTreeSet<(Reverse<i64>, String, String)>);

impl LargestLags {
    fn add(&mut self, group: &str, topic: &str, lag: i64) {
        if self.0.len() == GROUPS_MAX {
            let smallest = self
                .0
                .last()
                .map(|(lag, group, topic)| (*lag, &**group, &**topic));
            if Some((Reverse(lag), group, topic)) >= smallest {
                return;
            }
            self.0.pop_last();
        }
        self.0.insert((Reverse(lag), group.to_owned(), topic.to_owned()));
    }
}

pub async fn collect(node: &Node, main: &Router, out: &mut Snapshot) -> Result<(), ShardGone> {
    let mut states: BTreeMap<String, u64> = BTreeMap::new();
    let mut members: BTreeMap<String, usize> = BTreeMap::new();
    let mut idle = BTreeSet::new();
    let mut has_readers = false;
    for part in main.everywhere(groups).await {
        let part = part?;
        for (state, count) in part.states {
            *states.entry(state).or_default() += count;
        }
        members.extend(part.members);
        idle.extend(part.idle);
        has_readers |= part.has_readers;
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
    if !has_readers {
        return Ok(());
    }
    History::of(node).lag.collect(out);
    for (Reverse(lag), group, topic) in lags(main).await?.0 {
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

async fn lags(main: &Router) -> Result<LargestLags, ShardGone> {
    let bounds = Arc::new(all_bounds(main).await?);
    let (mut largest, mut of_share_groups) = (LargestLags::default(), PartialLags::default());
    for part in main.everywhere(move |shard| lags_here(shard, bounds)).await {
        let (whole, partial) = part?;
        for (Reverse(lag), group, topic) in whole.0 {
            largest.add(&group, &topic, lag);
        }
        for (key, lag) in partial.0 {
            of_share_groups.add(key, lag);
        }
    }
    for ((group, topic), lag) in of_share_groups.0 {
        if let Some(lag) = lag {
            largest.add(&group, &topic, lag);
        }
    }
    Ok(largest)
}

/// The bounds of the partitions on this broker, and of the others that its groups read.
async fn all_bounds(main: &Router) -> Result<AllBounds, ShardGone> {
    let mut bounds = AllBounds::new();
    for part in main.everywhere(bounds_here).await {
        for (topic, index, found) in part? {
            bounds.entry(topic).or_default().insert(index, found);
        }
    }
    let bounds = Arc::new(bounds);
    let (here, mut wanted) = (bounds.clone(), Wanted::new());
    for part in main.everywhere(move |shard| wanted_elsewhere(shard, here)).await {
        for (topic, partitions) in part? {
            want(&mut wanted, &topic, partitions.into_iter());
        }
    }
    let mut bounds = Arc::unwrap_or_clone(bounds);
    if !wanted.is_empty() {
        let elsewhere = main.send(ShardId(0), |shard| bounds_elsewhere(shard, wanted));
        for (topic, found) in elsewhere.await? {
            bounds.entry(topic).or_default().extend(found);
        }
    }
    Ok(bounds)
}

async fn wanted_elsewhere(shard: Rc<Shard>, here: Arc<AllBounds>) -> Wanted {
    let (mut wanted, image) = (Wanted::new(), shard.image());
    let mut visit = |_: &str, topic: &str, positions: Positions<'_>| {
        let here = here.get(topic);
        if here.map_or(0, HashMap::len) != partition_count(&image, topic) {
            let elsewhere = positions.filter(|(index, _)| here.is_none_or(|here| !here.contains_key(index)));
            want(
                &mut wanted,
                topic,
                elsewhere.map(|(index, offset)| (index, offset.is_none())),
            );
        }
    };
    visit_offsets(&shard, &mut visit).await;
    visit_share_progress(&shard, &mut visit).await;
    wanted
}

fn want(wanted: &mut Wanted, topic: &str, partitions: impl Iterator<Item = (i32, bool)>) {
    let of_topic = wanted.entry(topic.to_owned()).or_default();
    for (index, needs_start) in partitions {
        *of_topic.entry(index).or_default() |= needs_start;
    }
}

async fn lags_here(shard: Rc<Shard>, bounds: Arc<AllBounds>) -> (LargestLags, PartialLags) {
    let image = shard.image();
    let (mut whole, mut partial) = (LargestLags::default(), PartialLags::default());
    let lag_of = |topic: &str, positions: Positions<'_>| {
        lag(positions, partition_count(&image, topic), bounds.get(topic)?)
    };
    visit_offsets(&shard, &mut |group, topic, positions| {
        if let Some(lag) = lag_of(topic, positions) {
            whole.add(group, topic, lag);
        }
    })
    .await;
    visit_share_progress(&shard, &mut |group, topic, positions| {
        partial.add((group.to_owned(), topic.to_owned()), lag_of(topic, positions));
    })
    .await;
    (whole, partial)
}

fn partition_count(image: &ClusterImage, topic: &str) -> usize {
    image
        .topic_by_name(topic)
        .map_or(0, |topic| topic.partition_count())
}

/// The lag in one topic. `None`: the group reads none of its partitions, or a leader did not answer. A gap is better than a lag that is
/// too small.
fn lag(positions: Positions<'_>, partition_count: usize, bounds: &HashMap<i32, Bounds>) -> Option<i64> {
    let mut sum = None;
    // Offsets outlive their topic for a while.
    for (index, offset) in positions.filter(|(index, _)| (*index as usize) < partition_count) {
        let found = bounds.get(&index)?;
        let lag = found.end?.saturating_sub(offset.or(found.start)?).max(0);
        sum = Some(lag.saturating_add(sum.unwrap_or(0)));
    }
    sum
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
            found.has_readers |= coordinator.reader_ids().next().is_some();
        });
    }
    for host in shard.coordinators.share_states.all() {
        found.has_readers |= host.inspect(|coordinator| coordinator.progress().next().is_some());
    }
    found
}

/// Skips a coordinator that is still loading: its offsets are outdated.
async fn visit_offsets(shard: &Shard, visit: Visitor<'_>) {
    let mut slice = TimeSlice::begin();
    let hosts = shard.coordinators.groups.all();
    for host in hosts.iter().filter(|host| host.leadership().is_some()) {
        let ids = host.inspect(|coordinator| Vec::from_iter(coordinator.reader_ids().map(str::to_owned)));
        for ids in ids.chunks(GROUPS_PER_STEP) {
            slice.pause_if_over().await;
            host.inspect(|coordinator| {
                for group in ids {
                    for (topic, positions) in coordinator.positions(group) {
                        let mut positions = positions.map(|(index, offset)| (index, offset.map(|at| at.0)));
                        visit(group, topic, &mut positions);
                    }
                }
            });
        }
    }
}

/// Share groups have no committed offsets, but a start offset, and finished records behind it.
async fn visit_share_progress(shard: &Shard, visit: Visitor<'_>) {
    let (mut slice, image) = (TimeSlice::begin(), shard.image());
    for host in shard.coordinators.share_states.all() {
        slice.pause_if_over().await;
        host.inspect(|coordinator| {
            for (key, progress) in coordinator.progress() {
                if progress.start_offset != Progress::NOT_STARTED
                    && let Some(topic) = image.topic(key.topic_id)
                    && topic.partitions.get(&PartitionId(key.partition)).is_some()
                {
                    let finished_count = i64::from(progress.delivery_complete_count.max(0));
                    let offset = progress.start_offset.saturating_add(finished_count);
                    visit(
                        &key.group,
                        &topic.name,
                        &mut std::iter::once((key.partition, Some(offset))),
                    );
                }
            }
        });
    }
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
            let positions = [(0, None), (1, Some(15)), (2, None), (3, None), (7, Some(1))];
            lag(&mut positions.into_iter(), 4, &(0..).zip(found).collect())
        };
        assert_eq!(lag(Some(3)), Some(10 + 5 + 900 + 3));
        assert_eq!(lag(None), None);
    }

    /// Breaks in production: a scrape needs memory for every topic of every group, or hides the group that is behind.
    #[test]
    fn only_the_largest_lags_are_kept() {
        for count in [GROUPS_MAX as i64, 10 * GROUPS_MAX as i64] {
            let mut largest = LargestLags::default();
            (0..count).for_each(|n| largest.add("g", "t", n * 7 % count));
            let kept = largest.0.into_iter().map(|(Reverse(lag), ..)| lag);
            assert!(kept.eq((0..count).rev().take(GROUPS_MAX)));
        }
    }
}
