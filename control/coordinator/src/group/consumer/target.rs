//! The group epoch, and the target assignment that follows it.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use hashbrown::HashMap;
use metadata::image::ClusterImage;
use uuid::Uuid;

use super::assignor::{Assignor, Subscriber, Targets};
use super::group::ConsumerGroup;
use super::subscription::{TopicsVersion, metadata_hash, partition_count, topic_ids};
use crate::Now;
use crate::group::modern::ModernGroup;
use crate::group::rebalance_history::{Cause, Trigger};
use crate::group::record::{ConsumerGroupRecord, GroupEpoch, TargetEpoch};

/// Starts a new group epoch if the members or their subscriptions have changed, which `trigger` tells, or their topics.
pub(in crate::group) fn follow_changes(
    group: &mut ModernGroup,
    now: Now,
    image: &ClusterImage,
    trigger: Option<Trigger>,
) {
    let version = TopicsVersion::of(&group.state, image);
    let before = &group.state.epoch;
    let metadata_hash = match group.checked.metadata_hash.replace(version) == Some(version) {
        true => before.metadata_hash,
        false => metadata_hash(&group.state, image),
    };
    let has_other_topics = metadata_hash != before.metadata_hash;
    let trigger = trigger.or(has_other_topics.then(|| Trigger::without_member(Cause::TopicsChanged)));
    if let Some(trigger) = trigger {
        let epoch = GroupEpoch {
            // after i32::MAX rebalances, members of the old epochs are long gone
            epoch: before.epoch.checked_add(1).unwrap_or(1),
            metadata_hash,
            assignment_configs: before.assignment_configs.clone(),
        };
        group.begin_epoch(now, epoch, trigger);
    }
}

/// Computes the target assignment for the group epoch, unless the last one is younger than `interval_ms`: members that
/// join together then share one.
pub(super) fn compute_if_due(
    group: &mut ModernGroup,
    now: Now,
    image: &ClusterImage,
    assignors: &[Assignor],
    interval_ms: i64,
) {
    if !is_due(group, now, interval_ms) {
        return;
    }
    let assignor = preferred_assignor(&group.state, assignors);
    compute_with(group, now, image, |subscribers, partitions| {
        assignor.assign(subscribers, partitions)
    });
}

pub(in crate::group) fn compute_with(
    group: &mut ModernGroup,
    now: Now,
    image: &ClusterImage,
    assign: impl FnOnce(&[Subscriber], &BTreeMap<Uuid, i32>) -> Targets,
) {
    let mut partitions = BTreeMap::new();
    let subscribers = subscribers(&group.state, image, &mut partitions);
    let targets = assign(&subscribers, &partitions);
    set(group, now, targets);
}

/// Whether the target assignment is older than the group, and older than `interval_ms`.
pub(in crate::group) fn is_due(group: &ModernGroup, now: Now, interval_ms: i64) -> bool {
    let age_ms = now.wall.0.saturating_sub(group.state.target_epoch.computed_at.0);
    let is_young = (0..interval_ms).contains(&age_ms);
    group.state.epoch.epoch != group.state.target_epoch.epoch && !is_young
}

/// Sets the targets for the group epoch.
pub(in crate::group) fn set(group: &mut ModernGroup, now: Now, mut targets: Targets) {
    let stale: Vec<Arc<str>> = group.state.targets().keys().cloned().collect();
    for id in stale {
        if !targets.contains_key(&id) {
            group.change(ConsumerGroupRecord::Target(id, None));
        }
    }
    targets.retain(|id, target| group.state.target(id) != target);
    for (id, target) in targets {
        group.change(ConsumerGroupRecord::Target(id, Some(target)));
    }
    group.change(ConsumerGroupRecord::TargetEpoch(Some(TargetEpoch {
        epoch: group.state.epoch.epoch,
        computed_at: now.wall,
    })));
}

/// The subscription of a member: topic names and a pattern.
type Subscription<'a> = (&'a BTreeSet<String>, Option<&'a Arc<str>>);

fn subscribers(
    group: &ConsumerGroup,
    image: &ClusterImage,
    partitions: &mut BTreeMap<Uuid, i32>,
) -> Vec<Subscriber> {
    // Most groups have one subscription: its topics are looked up once.
    let mut known: HashMap<Subscription<'_>, Rc<BTreeSet<Uuid>>> = HashMap::new();
    let mut subscribers = Vec::with_capacity(group.members().len());
    for (id, member) in group.members() {
        let key = (
            &member.subscribed_topic_names,
            member.subscribed_topic_regex.as_ref(),
        );
        let topics = known
            .entry(key)
            .or_insert_with(|| Rc::new(topic_ids(group, member, image)))
            .clone();
        subscribers.push(Subscriber {
            id: id.clone(),
            instance_id: member.instance_id.clone(),
            topics,
            assigned: group.target(id).clone(),
        });
    }
    for topic in known.values().flat_map(|topics| topics.iter()) {
        if let Some(topic) = image.topic(*topic) {
            partitions.insert(topic.id, partition_count(topic));
        }
    }
    subscribers
}

/// The assignor that most members ask for. Without a wish, the first that the broker offers.
pub(in crate::group) fn preferred_assignor(group: &ConsumerGroup, assignors: &[Assignor]) -> Assignor {
    let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
    for member in group.members().values() {
        if let Some(wish) = &member.server_assignor {
            *votes.entry(wish).or_default() += 1;
        }
    }
    let most = votes.into_iter().max_by_key(|(_, count)| *count);
    let wanted = most.and_then(|(name, _)| Assignor::of_name(name));
    wanted.or(assignors.first().copied()).unwrap_or(Assignor::Uniform)
}
