//! Members that leave, are removed, or return under another id.

use std::sync::Arc;

use types::ErrorCode;
use wire::messages::ConsumerGroupHeartbeatResponse;

use super::group::LEFT_FOR_A_WHILE;
use super::heartbeat::{HeartbeatSender, LEAVES, Refusal, refuse};
use super::pattern;
use super::target;
use crate::group::cluster::Cluster;
use crate::group::modern::ModernGroup;
use crate::group::outbox::Outbox;
use crate::group::rebalance_history::{Cause, Trigger};
use crate::group::record::{
    AssignedPartitions, ConsumerGroupRecord, CurrentAssignment, MemberState, TargetEpoch,
};
use crate::group::timer::Timer;

pub(in crate::group) fn leave(
    group: &mut ModernGroup,
    out: &mut Outbox,
    cluster: &Cluster,
    sender: &HeartbeatSender<'_>,
) -> Result<ConsumerGroupHeartbeatResponse, Refusal> {
    let id = find(group, sender.member_id, sender.instance_id)?;
    if sender.member_epoch == LEAVES {
        let trigger = Trigger::by_assigned(&group.state, &id, Cause::MemberLeft, None);
        remove(group, out, cluster, std::slice::from_ref(&id), trigger);
    } else {
        // Its session goes on: if it does not return in time, it is removed.
        out.timers.cancel(&Timer::Revocation {
            group: group.state.id().clone(),
            member: id.clone(),
        });
        let current = group.state.current(&id);
        group.change(ConsumerGroupRecord::Current(
            id.clone(),
            Some(CurrentAssignment {
                epoch: LEFT_FOR_A_WHILE,
                previous_epoch: current.epoch,
                state: MemberState::Stable,
                assigned: current.assigned,
                pending_revocation: AssignedPartitions::new(),
            }),
        ));
    }
    Ok(ConsumerGroupHeartbeatResponse {
        member_id: Some(id.to_string()),
        member_epoch: sender.member_epoch,
        ..ConsumerGroupHeartbeatResponse::default()
    })
}

fn find(group: &ModernGroup, member_id: &str, instance_id: Option<&str>) -> Result<Arc<str>, Refusal> {
    let state = &group.state;
    if let Some(instance_id) = instance_id {
        match state.static_member(instance_id) {
            None => {
                return refuse(
                    ErrorCode::UnknownMemberId,
                    format!("Instance id {instance_id} is unknown."),
                );
            }
            Some(holder) if **holder != *member_id => {
                return refuse(
                    ErrorCode::FencedInstanceId,
                    format!(
                        "Static member {member_id} with instance id {instance_id} was fenced by member {holder}."
                    ),
                );
            }
            Some(_) => {}
        }
    }
    match state.member(member_id) {
        Some((id, _)) => Ok(id.clone()),
        None => refuse(
            ErrorCode::UnknownMemberId,
            format!("Member {member_id} is not a member of group {}.", state.id()),
        ),
    }
}

/// Removes members for good. Their partitions are free at once.
pub(in crate::group) fn remove(
    group: &mut ModernGroup,
    out: &mut Outbox,
    cluster: &Cluster,
    ids: &[Arc<str>],
    trigger: Trigger,
) {
    for id in ids {
        drop_records(group, out, id);
    }
    pattern::forget_unused(group);
    target::follow_changes(group, out.now, &cluster.image, Some(trigger));
    if group.state.members().is_empty() {
        // An empty group has nothing to assign. An older target would delay the next member.
        group.change(ConsumerGroupRecord::TargetEpoch(Some(TargetEpoch {
            epoch: group.state.epoch.epoch,
            computed_at: types::Timestamp(0),
        })));
    }
}

fn drop_records(group: &mut ModernGroup, out: &mut Outbox, id: &Arc<str>) {
    group.change(ConsumerGroupRecord::Current(id.clone(), None));
    group.change(ConsumerGroupRecord::Target(id.clone(), None));
    group.change(ConsumerGroupRecord::Member(id.clone(), None));
    group.streams.forget_member(id);
    out.cancel_session(group.state.id(), id);
    out.timers.cancel(&Timer::Revocation {
        group: group.state.id().clone(),
        member: id.clone(),
    });
}

/// A static member returns under another id: it gets what it had, and nobody else has to move.
pub(super) fn replace(
    group: &mut ModernGroup,
    out: &mut Outbox,
    holder: &Arc<str>,
    new_id: &str,
) -> Arc<str> {
    let new_id: Arc<str> = new_id.into();
    let member = group.state.member(holder).map(|(_, member)| member.clone());
    let target = group.state.target(holder).clone();
    let current = group.state.current(holder);
    drop_records(group, out, holder);
    group.change(ConsumerGroupRecord::Member(new_id.clone(), member));
    group.change(ConsumerGroupRecord::Target(new_id.clone(), Some(target)));
    group.change(ConsumerGroupRecord::Current(new_id.clone(), Some(current)));
    new_id
}
