//! Explains the rebalances of one group to an operator.

use super::coordinator::GroupCoordinator;
use super::group::{Group, GroupState};
use super::modern::ModernGroup;
use super::rebalance_history::{MemberName, Rebalance, RebalanceHistory};
use super::record::MemberState;

/// The state of a group, and how it got there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// By Kafka's names.
    pub state: &'static str,
    /// The group epoch, if the coordinator assigns the members.
    pub generation: i32,
    pub member_count: usize,
    /// The last few since this coordinator was loaded, newest first.
    pub rebalances: Vec<Rebalance>,
    /// `None` unless a rebalance is running.
    pub waits_for: Option<Awaited>,
}

/// The next step of a running rebalance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// The first rebalance of a group waits for more members (`group.initial.rebalance.delay.ms`).
    InitialDelay,
    /// The listed members must join again, or expire.
    Joins(Vec<MemberName>),
    /// The leader must send the assignment.
    Assignment(Option<MemberName>),
    /// The assignment must be on all in-sync replicas of `__consumer_offsets`.
    Replication,
    /// The coordinator collects changes before it assigns again (`group.*.assignment.interval.ms`).
    AssignmentInterval,
    /// The listed members must give up partitions, or expire.
    Revocations(Vec<MemberName>),
    /// The listed members get their new partitions with their next heartbeats.
    Heartbeats(Vec<MemberName>),
}

impl GroupCoordinator {
    /// `None`: this coordinator has no such group.
    pub fn explain(&self, group_id: &str) -> Option<Explanation> {
        if let Some(group) = self.modern.get(group_id) {
            return Some(Explanation {
                state: self.state_name(group),
                generation: group.state.epoch.epoch,
                member_count: group.state.members().len(),
                rebalances: newest_first(&group.history),
                waits_for: awaited_by_assigned(group),
            });
        }
        let group = self.groups.get(group_id)?;
        Some(Explanation {
            state: group.state().name(),
            generation: group.generation,
            member_count: group.members().len(),
            rebalances: newest_first(&group.history),
            waits_for: awaited(group),
        })
    }
}

fn newest_first(history: &RebalanceHistory) -> Vec<Rebalance> {
    history.newest_first().cloned().collect()
}

/// The next step of a group that the coordinator assigns.
fn awaited_by_assigned(group: &ModernGroup) -> Option<Awaited> {
    let state = &group.state;
    if state.is_reconciled() {
        return None;
    }
    if group.is_late() {
        return Some(Awaited::Replication);
    }
    if state.epoch.epoch != state.target_epoch.epoch {
        return Some(Awaited::AssignmentInterval);
    }
    let names = |is_awaited: &dyn Fn(&str) -> bool| -> Vec<MemberName> {
        let ids = state.members().keys().filter(|id| is_awaited(id));
        ids.map(|id| MemberName::of_assigned(state, id)).collect()
    };
    let revoking = names(&|id| state.current(id).state == MemberState::UnrevokedPartitions);
    if !revoking.is_empty() {
        return Some(Awaited::Revocations(revoking));
    }
    // The others wait for partitions of these.
    let behind = names(&|id| state.current(id).epoch != state.target_epoch.epoch);
    Some(Awaited::Heartbeats(match behind.is_empty() {
        true => names(&|id| !state.has_target(id)),
        false => behind,
    }))
}

fn awaited(group: &Group) -> Option<Awaited> {
    let name = |member_id: &str| MemberName::of(group, member_id);
    match group.state() {
        GroupState::Empty | GroupState::Stable | GroupState::Dead => None,
        GroupState::PreparingRebalance if group.initial_delay.is_some() => Some(Awaited::InitialDelay),
        GroupState::PreparingRebalance => {
            let members = group.members().iter();
            let absent = members.filter(|(_, member)| member.awaiting_join.is_none());
            let ids = absent.map(|(id, _)| id).chain(&group.pending_joins);
            Some(Awaited::Joins(ids.map(|id| name(id)).collect()))
        }
        GroupState::CompletingRebalance if group.assignment_in_flight == Some(group.generation) => {
            Some(Awaited::Replication)
        }
        GroupState::CompletingRebalance => Some(Awaited::Assignment(group.leader().map(|id| name(id)))),
    }
}
