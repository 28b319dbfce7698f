//! The changes of a broker's leaderships that it has not read from the metadata log yet.
//!
//! A broker can reach the controller but not the store. If its heartbeats renewed its session, it would acknowledge `acks=1` for
//! partitions that it no longer leads, and keep others without a working leader. So its session counts from the earliest of
//! these deadlines (invariant 14):
//!
//! | change | the broker must have | deadline |
//! |---|---|---|
//! | an election deposes it | applied it | at once, because another broker leads |
//! | a partition that it leads is deleted | received it | at once |
//! | it gets a replica, or one of its partitions changes otherwise | received it | after [`APPOINTMENT_TIMEOUT`] |
//!
//! A broker may take long to apply a large change, so it only has to receive the last two. Other unread records cost it nothing.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use engine::planted::{self, Bug};
use reactor::Instant;
use types::{BrokerId, Offset};

use crate::image::{ClusterImage, Delta};

/// Long enough to connect to another member of the store, if one has failed together with the previous leader. A guess.
const APPOINTMENT_TIMEOUT: Duration = Duration::from_secs(10);
/// Beyond this number, a change shares the deadline of an earlier one. A guess.
const UNREAD_MAX: usize = 64;

/// A row of the module's table.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeadershipChange {
    Deposed,
    Deleted,
    /// The broker has a new role as a leader or a follower.
    Appointed,
}

impl LeadershipChange {
    /// The brokers whose leaderships differ between the images. The cost grows with the number of changes.
    pub fn between(before: &ClusterImage, after: &ClusterImage, delta: &Delta) -> BTreeSet<(BrokerId, Self)> {
        let mut changes = BTreeSet::new();
        for (topic_id, topic) in &delta.topics {
            for id in topic.partitions_changed.iter().chain(&topic.partitions_added) {
                let replicas = after
                    .partition(*topic_id, *id)
                    .into_iter()
                    .flat_map(|partition| &partition.replicas);
                changes.extend(replicas.map(|broker| (*broker, Self::Appointed)));
                let [old, new] = [before, after].map(|image| image.partition(*topic_id, *id)?.leader);
                if old != new {
                    changes.extend(old.map(|broker| (broker, Self::Deposed)));
                }
            }
        }
        for topic in delta.topics_deleted.values() {
            let leaders = topic.partitions.values().filter_map(|partition| partition.leader);
            changes.extend(leaders.map(|broker| (broker, Self::Deleted)));
        }
        changes
    }
}

/// The unread changes of one broker.
#[derive(Clone, Debug, Default)]
pub(super) struct UnreadChanges {
    unapplied: Deadlines,
    deletions: Deadlines,
    appointments: Deadlines,
}

impl UnreadChanges {
    pub(super) fn push(&mut self, now: Instant, offset: Offset, change: LeadershipChange) {
        match change {
            LeadershipChange::Deposed if planted::is(Bug::UnreadDeposalIgnored) => {}
            LeadershipChange::Deleted if planted::is(Bug::UnreadDeletionIgnored) => {}
            LeadershipChange::Appointed if planted::is(Bug::UnreadAppointmentIgnored) => {}
            LeadershipChange::Deposed => self.unapplied.push(offset, now),
            LeadershipChange::Deleted => self.deletions.push(offset, now),
            LeadershipChange::Appointed => self.appointments.push(offset, now + APPOINTMENT_TIMEOUT),
        }
    }

    pub(super) fn applied_up_to(&mut self, offset: Offset) {
        self.unapplied.remove_up_to(offset);
    }

    pub(super) fn received_up_to(&mut self, offset: Offset) {
        self.deletions.remove_up_to(offset);
        self.appointments.remove_up_to(offset);
    }

    /// The age of the oldest appointment that the broker has not received.
    pub(super) fn unreceived_for(&self, now: Instant) -> Duration {
        let oldest = self.appointments.0.front();
        oldest.map_or(Duration::ZERO, |(_, deadline)| {
            (now + APPOINTMENT_TIMEOUT).saturating_since(*deadline)
        })
    }

    /// The time since the earliest deadline. `None` if no deadline has passed.
    pub(super) fn overdue_for(&self, now: Instant) -> Option<Duration> {
        let all = self
            .unapplied
            .0
            .iter()
            .chain(&self.deletions.0)
            .chain(&self.appointments.0);
        let earliest = all.map(|(_, deadline)| *deadline).min()?;
        (earliest <= now).then(|| now.saturating_since(earliest))
    }
}

/// Offsets in the metadata log with their deadlines, the lowest offset first.
#[derive(Clone, Debug, Default)]
struct Deadlines(VecDeque<(Offset, Instant)>);

impl Deadlines {
    fn push(&mut self, offset: Offset, deadline: Instant) {
        let is_full = self.0.len() >= UNREAD_MAX;
        match self.0.back_mut() {
            Some(last) if is_full => *last = (offset, deadline.min(last.1)),
            Some(_) | None => self.0.push_back((offset, deadline)),
        }
    }

    fn remove_up_to(&mut self, read: Offset) {
        self.0.retain(|(offset, _)| *offset > read);
    }
}
