//! Timers of consumer groups: sessions, and the time to give partitions up.

use std::sync::Arc;

use super::group::ConsumerGroup;
use super::leave;
use crate::group::coordinator::GroupCoordinator;
use crate::group::outbox::Outbox;
use crate::group::rebalance_history::{Cause, Trigger};
use crate::group::record::MemberState;
use crate::group::timer::Timer;

/// How long a timer waits for the group's append to end.
const BUSY_PAUSE_MS: i64 = 100;

/// Removes a member that has sent no heartbeat, or has not given partitions up in time.
pub(in crate::group) fn timed_out(coordinator: &mut GroupCoordinator, timer: Timer) {
    let (Timer::Session { group: id, member } | Timer::Revocation { group: id, member }) = &timer else {
        return;
    };
    let Some(group) = coordinator.modern.get(id) else {
        return;
    };
    if group.is_busy() || group.is_batch_full() {
        // a heartbeat may wait for the append, too
        let deadline = coordinator.out.deadline(BUSY_PAUSE_MS);
        return coordinator.out.timers.set(timer, deadline);
    }
    if group.state.member(member).is_none() {
        return;
    }
    let cause = match timer {
        Timer::Revocation { .. } => Cause::RevocationTimedOut,
        _ => Cause::SessionExpired,
    };
    let member: Arc<str> = member.clone();
    coordinator.with_modern(&id.clone(), |group, out, cluster| {
        let trigger = Trigger::by_assigned(&group.state, &member, cause, None);
        leave::remove(group, out, cluster, &[member], trigger);
    });
}

/// Gives all members a whole session.
pub(in crate::group) fn restart_sessions(group: &ConsumerGroup, out: &mut Outbox) {
    for id in group.members().keys() {
        out.cancel_session(group.id(), id);
    }
    start_missing_timers(group, out);
}

/// Starts the timers that the members lack: after a load, or a change of the protocol.
pub(in crate::group) fn start_missing_timers(group: &ConsumerGroup, out: &mut Outbox) {
    for id in group.members().keys() {
        start_missing_timers_of(group, out, id);
    }
}

/// Starts the timers that one member lacks, for example when its removal was taken back.
pub(in crate::group) fn start_missing_timers_of(group: &ConsumerGroup, out: &mut Outbox, id: &str) {
    let Some((id, member)) = group.member(id) else {
        return;
    };
    let session = Timer::Session {
        group: group.id().clone(),
        member: id.clone(),
    };
    let revocation = Timer::Revocation {
        group: group.id().clone(),
        member: id.clone(),
    };
    let session_timeout_ms = match &member.classic {
        Some(classic) => classic.session_timeout_ms,
        None => out.config.consumer_defaults.session_timeout_ms,
    };
    let has_to_revoke = group.current(id).state == MemberState::UnrevokedPartitions;
    for (timer, is_wanted, ms) in [
        (session, true, session_timeout_ms),
        (revocation, has_to_revoke, member.rebalance_timeout_ms),
    ] {
        if is_wanted && !out.timers.is_set(&timer) {
            out.timers.set(timer, out.deadline(i64::from(ms)));
        }
    }
}
