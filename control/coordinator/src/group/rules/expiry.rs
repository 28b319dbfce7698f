//! Expires offsets that were unused for `offsets.retention.minutes`, and removes groups that have nothing
//! left.

use std::ops::Bound;
use std::sync::Arc;

use types::Timestamp;

use crate::MonotonicMs;
use crate::group::appends::NextStep;
use crate::group::coordinator::GroupCoordinator;
use crate::group::group::{Group, GroupState};
use crate::group::offsets::Committed;
use crate::group::outbox::Outbox;
use crate::group::record::GroupKind;

use super::{delete, tombstones};

/// Groups per step, so that a sweep over very many groups does not delay requests. A guess: some
/// milliseconds.
const GROUPS_PER_STEP: usize = 1_000;
/// Offsets after which a step takes no further group. A guess: some milliseconds.
const OFFSETS_PER_STEP: usize = 10_000;
/// Pause between steps of a sweep, in which requests are served.
const STEP_PAUSE_MS: i64 = 10;

/// The progress of the sweep over all groups, and the time of its next step.
#[derive(Default)]
pub(in crate::group) struct Sweep {
    pub(in crate::group) next: Option<MonotonicMs>,
    /// The last group of the previous step, in the middle of a sweep.
    after: Option<Arc<str>>,
}

impl Sweep {
    pub(in crate::group) fn starting(out: &Outbox) -> Sweep {
        Sweep {
            next: Some(next_sweep(out)),
            after: None,
        }
    }
}

fn next_sweep(out: &Outbox) -> MonotonicMs {
    MonotonicMs(
        out.now
            .monotonic
            .0
            .saturating_add(out.config.offsets_retention_check_interval_ms.max(1)),
    )
}

pub(in crate::group) fn sweep_if_due(coordinator: &mut GroupCoordinator) {
    if coordinator
        .sweep
        .next
        .is_none_or(|next| next > coordinator.out.now.monotonic)
    {
        return;
    }
    let from = match coordinator.sweep.after.take() {
        Some(id) => Bound::Excluded(id),
        None => Bound::Unbounded,
    };
    let range = (from, Bound::Unbounded);
    let classic = coordinator.groups.range::<Arc<str>, _>(range.clone());
    let modern = coordinator.modern.range::<Arc<str>, _>(range);
    let mut ids: Vec<Arc<str>> = classic.take(GROUPS_PER_STEP).map(|(id, _)| id.clone()).collect();
    ids.extend(modern.take(GROUPS_PER_STEP).map(|(id, _)| id.clone()));
    ids.sort();
    let mut offset_count = 0;
    for (group_count, id) in (1..).zip(ids) {
        let topics = coordinator.offsets.committed().topics_of(&id);
        offset_count += topics.map(|(_, partitions)| partitions.len()).sum::<usize>();
        expire(coordinator, &id);
        if GROUPS_PER_STEP == group_count || offset_count >= OFFSETS_PER_STEP {
            coordinator.sweep.after = Some(id);
            coordinator.sweep.next = Some(coordinator.out.deadline(STEP_PAUSE_MS));
            return;
        }
    }
    coordinator.sweep.next = Some(next_sweep(&coordinator.out));
}

/// If an append fails, the next sweep finds the same offsets again.
fn expire(coordinator: &mut GroupCoordinator, id: &str) {
    let Some(upkeep) = Upkeep::of(coordinator, id) else {
        return;
    };
    let mut expired = Vec::new();
    let mut all_expired = true;
    let expires = &upkeep.expires;
    for (topic, partitions) in coordinator.offsets.committed().topics_of(id) {
        let kept = matches!(expires, Expires::Never) || (upkeep.is_subscribed_to)(topic);
        for (&partition, committed) in partitions {
            let in_use = || {
                coordinator.offsets.is_in_transaction(id, topic, partition)
                    || coordinator.out.appends.has_offset_in_flight(id, topic, partition)
            };
            if !kept && is_expired(expires, committed, &coordinator.out) && !in_use() {
                expired.push((id, topic, partition));
            } else {
                all_expired = false;
            }
        }
    }
    let (is_unused, is_logged) = (upkeep.is_unused, upkeep.is_logged);
    drop(upkeep);
    coordinator.out.counters.offset_expirations += expired.len() as u64;

    let ends = all_expired
        && is_unused
        && !coordinator.offsets.has_open_transaction(id)
        && !coordinator.out.appends.has_offsets_in_flight(id);
    if ends && !is_logged {
        return coordinator.remove_if_unused(id);
    }
    match ends {
        true => delete::begin_deletion(coordinator, id, NextStep::Nothing),
        false => tombstones::append_all(&mut coordinator.out, expired.into_iter()),
    }
}

/// The facts about a group that an expiry sweep needs.
struct Upkeep<'a> {
    expires: Expires,
    is_subscribed_to: Box<dyn Fn(&str) -> bool + 'a>,
    /// The group has no members, and nobody is about to join.
    is_unused: bool,
    is_logged: bool,
}

impl<'a> Upkeep<'a> {
    fn of(coordinator: &'a GroupCoordinator, id: &str) -> Option<Upkeep<'a>> {
        if let Some(group) = coordinator.modern.get(id) {
            return Some(Upkeep {
                expires: match group.is_dead {
                    true => Expires::Never,
                    false => Expires::SinceCommit,
                },
                is_subscribed_to: Box::new(|topic| group.state.is_subscribed_to(topic)),
                // the progress of a share group is not in the offsets
                is_unused: group.state.members().is_empty()
                    && !group.has_changes()
                    && !group.is_dead
                    && group.state.kind != GroupKind::Share,
                is_logged: true,
            });
        }
        let group = coordinator.groups.get(id)?;
        Some(Upkeep {
            expires: rule_for(group),
            is_subscribed_to: Box::new(|topic| group.is_subscribed_to(topic)),
            is_unused: group.state() == GroupState::Empty && group.pending_joins.is_empty(),
            is_logged: group.logged,
        })
    }
}

/// The event that starts the retention time of a group's offsets.
enum Expires {
    /// Members use the offsets, or may use them.
    Never,
    SinceCommit,
    /// The group became empty. `None`: its record is too old to say when, so the commit counts.
    SinceEmpty(Option<Timestamp>),
}

fn rule_for(group: &Group) -> Expires {
    match group.state() {
        GroupState::Dead => Expires::Never,
        // the group never had members: its consumer assigns partitions itself
        _ if group.protocol_type.is_none() => Expires::SinceCommit,
        GroupState::Empty => Expires::SinceEmpty(group.state_since),
        // only for topics to which no member subscribes any more
        GroupState::Stable if group.is_consumer_group() && group.knows_subscribed_topics() => {
            Expires::SinceCommit
        }
        GroupState::Stable | GroupState::PreparingRebalance | GroupState::CompletingRebalance => {
            Expires::Never
        }
    }
}

fn is_expired(expires: &Expires, committed: &Committed, out: &Outbox) -> bool {
    let now = out.now.earliest().0;
    let since = match expires {
        Expires::Never => return false,
        Expires::SinceCommit | Expires::SinceEmpty(None) => committed.value.commit_timestamp,
        Expires::SinceEmpty(Some(since)) => *since,
    };
    match committed.value.expire_timestamp {
        // the client set its own retention
        Some(expires_at) => now >= expires_at.0,
        None => now.saturating_sub(since.0) >= out.config.offsets_retention_ms,
    }
}
