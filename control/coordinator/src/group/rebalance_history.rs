//! The last rebalances of a group: why each one started, and how long it took.
//!
//! A classic group begins a rebalance when members have to join again. In groups that the coordinator
//! assigns, each group epoch begins one, which ends when all members have their targets.
//!
//! In memory only. After a change of the coordinator, the history starts again.

use std::collections::VecDeque;
use std::fmt;

use types::Timestamp;

use super::consumer::group::ConsumerGroup;
use super::group::Group;
use super::outbox::Outbox;
use crate::{Now, RequestContext};

/// Rebalances that a group remembers. A guess: enough to see a member that leaves and joins in a loop.
const REBALANCES_MAX: usize = 5;

/// Longest text that is kept of a client: ids, and the reason of a request. Kafka's clients shorten reasons to the
/// same length. Without a limit, a client could fill 32 KiB with each of them.
const TEXT_CHARS_MAX: usize = 255;

/// Why a rebalance started.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    MemberJoined,
    /// With LeaveGroup, from the member or from an administrator.
    MemberLeft,
    SessionExpired,
    /// A member joined again, with other topics or other assignors.
    SubscriptionChanged,
    /// The leader joined again, for example because it saw new partitions.
    LeaderRejoined,
    /// Another member joined again. Cooperative assignors need this to move a partition.
    MemberRejoined,
    /// A static member restarted while it could not keep its assignment.
    StaticMemberReplaced,
    /// Members did not send SyncGroup within the rebalance timeout.
    SyncTimedOut,
    /// The assignment could not be written to `__consumer_offsets`.
    AssignmentNotWritten,
    /// The coordinator loaded a group with more members than `group.max.size`.
    GroupTooLarge,
    /// The last consumer with the new protocol left, or the change to that protocol failed.
    ProtocolChanged,
    /// A subscribed topic was created or deleted, or has other partitions or racks.
    TopicsChanged,
    /// An application of Kafka Streams started with another topology.
    TopologyChanged,
    /// A setting for the assignment changed, or a new coordinator does not know the last one.
    SettingsChanged,
    /// A member did not give up its partitions within its rebalance timeout. It was removed.
    RevocationTimedOut,
}

impl Cause {
    pub const ALL: [Cause; 15] = [
        Cause::MemberJoined,
        Cause::MemberLeft,
        Cause::SessionExpired,
        Cause::SubscriptionChanged,
        Cause::LeaderRejoined,
        Cause::MemberRejoined,
        Cause::StaticMemberReplaced,
        Cause::SyncTimedOut,
        Cause::AssignmentNotWritten,
        Cause::GroupTooLarge,
        Cause::ProtocolChanged,
        Cause::TopicsChanged,
        Cause::TopologyChanged,
        Cause::SettingsChanged,
        Cause::RevocationTimedOut,
    ];

    /// The name in metrics, in the log and in JSON.
    pub fn name(self) -> &'static str {
        match self {
            Cause::MemberJoined => "member_joined",
            Cause::MemberLeft => "member_left",
            Cause::SessionExpired => "session_expired",
            Cause::SubscriptionChanged => "subscription_changed",
            Cause::LeaderRejoined => "leader_rejoined",
            Cause::MemberRejoined => "member_rejoined",
            Cause::StaticMemberReplaced => "static_member_replaced",
            Cause::SyncTimedOut => "sync_timed_out",
            Cause::AssignmentNotWritten => "assignment_not_written",
            Cause::GroupTooLarge => "group_too_large",
            Cause::ProtocolChanged => "protocol_changed",
            Cause::TopicsChanged => "topics_changed",
            Cause::TopologyChanged => "topology_changed",
            Cause::SettingsChanged => "settings_changed",
            Cause::RevocationTimedOut => "revocation_timed_out",
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A member as the history names it: the member itself may be gone. Long texts are shortened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberName {
    pub member_id: String,
    pub group_instance_id: Option<String>,
    /// Empty for a pending member id, which no client has used yet.
    pub client_id: String,
    pub client_host: String,
}

impl MemberName {
    pub(super) fn of(group: &Group, member_id: &str) -> MemberName {
        let member = group.member(member_id);
        let instance_id = member.and_then(|member| member.group_instance_id.as_deref());
        let client = member.map(|member| (&*member.client_id, &*member.client_host));
        MemberName::new(member_id, instance_id, client.unwrap_or_default())
    }

    /// A member of a group that the coordinator assigns.
    pub(super) fn of_assigned(group: &ConsumerGroup, member_id: &str) -> MemberName {
        let member = group.member(member_id).map(|(_, member)| member);
        let instance_id = member.and_then(|member| member.instance_id.as_deref());
        let client = member.map(|member| (&*member.client_id, &*member.client_host));
        MemberName::new(member_id, instance_id, client.unwrap_or_default())
    }

    fn new(member_id: &str, instance_id: Option<&str>, (client_id, client_host): (&str, &str)) -> MemberName {
        MemberName {
            member_id: shortened(member_id),
            group_instance_id: instance_id.map(shortened),
            client_id: shortened(client_id),
            client_host: shortened(client_host),
        }
    }
}

/// The event that starts a rebalance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Trigger {
    cause: Cause,
    member: Option<MemberName>,
    reason: Option<String>,
}

impl Trigger {
    pub(super) fn without_member(cause: Cause) -> Trigger {
        Trigger {
            cause,
            member: None,
            reason: None,
        }
    }

    /// An event of a member that is still in the group. `reason` is the client's own text.
    pub(super) fn by(group: &Group, member_id: &str, cause: Cause, reason: Option<&str>) -> Trigger {
        Trigger::new(MemberName::of(group, member_id), cause, reason)
    }

    /// An event of a member that is still in a group which the coordinator assigns. `reason` is the client's
    /// own text.
    pub(super) fn by_assigned(
        group: &ConsumerGroup,
        member_id: &str,
        cause: Cause,
        reason: Option<&str>,
    ) -> Trigger {
        Trigger::new(MemberName::of_assigned(group, member_id), cause, reason)
    }

    fn new(member: MemberName, cause: Cause, reason: Option<&str>) -> Trigger {
        Trigger {
            cause,
            member: Some(member),
            reason: reason.filter(|reason| !reason.is_empty()).map(shortened),
        }
    }

    /// Names the client of this request. A restarted static member may run on another host than before.
    pub(super) fn with_client(mut self, context: &RequestContext) -> Trigger {
        if let Some(member) = &mut self.member {
            member.client_id = shortened(&context.client_id);
            member.client_host = shortened(&context.client_host);
        }
        self
    }
}

/// How a rebalance ended.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RebalanceEnd {
    /// All members have an assignment.
    Stable,
    /// No member is left.
    Empty,
    /// Another rebalance started before the group was stable.
    Interrupted,
}

impl RebalanceEnd {
    pub fn name(self) -> &'static str {
        match self {
            RebalanceEnd::Stable => "stable",
            RebalanceEnd::Empty => "empty",
            RebalanceEnd::Interrupted => "interrupted",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rebalance {
    pub cause: Cause,
    /// The member that caused it. If there were several, the first one.
    pub member: Option<MemberName>,
    /// The client's own text, from JoinGroup or LeaveGroup (KIP-800).
    pub reason: Option<String>,
    pub began: Timestamp,
    /// Members that were removed because they did not join in time.
    pub removed: usize,
    /// How it ended, and after how many milliseconds. `None` while it runs.
    pub ended: Option<(RebalanceEnd, u64)>,
}

/// The last rebalances of a group. Only the newest one can be running.
#[derive(Clone, Debug, Default)]
pub(super) struct RebalanceHistory {
    /// Oldest first, with the start of each by the monotonic clock.
    rebalances: VecDeque<(u64, Rebalance)>,
}

impl RebalanceHistory {
    /// Logs, counts and remembers why a rebalance has started at `now`.
    pub(super) fn begin(
        &mut self,
        out: &mut Outbox,
        (group, generation): (&str, i32),
        now: Now,
        trigger: Trigger,
    ) {
        self.stop(now, RebalanceEnd::Interrupted);
        out.rebalances.get_mut().add_start(trigger.cause);
        let member = trigger.member.as_ref();
        tracing::info!(
            %group, cause = %trigger.cause, member = member.map(|m| m.member_id.as_str()),
            client_id = member.map(|m| m.client_id.as_str()), client = member.map(|m| m.client_host.as_str()),
            reason = trigger.reason.as_deref(), generation, "rebalance starts"
        );
        if self.rebalances.len() == REBALANCES_MAX {
            self.rebalances.pop_front();
        }
        let rebalance = Rebalance {
            cause: trigger.cause,
            member: trigger.member,
            reason: trigger.reason,
            began: now.wall,
            removed: 0,
            ended: None,
        };
        self.rebalances.push_back((now.monotonic.0, rebalance));
    }

    /// Counts members that did not join in time.
    pub(super) fn add_removed(&mut self, count: usize) {
        if let Some((_, running)) = self.running() {
            running.removed += count;
        }
    }

    /// Logs, counts and remembers the end of the running rebalance, if there is one.
    pub(super) fn end(
        &mut self,
        out: &mut Outbox,
        (group, generation): (&str, i32),
        members: usize,
        end: RebalanceEnd,
    ) {
        let Some((cause, took_ms)) = self.stop(out.now, end) else {
            return;
        };
        if end == RebalanceEnd::Stable {
            out.rebalances.get_mut().add_duration(took_ms);
        }
        tracing::info!(%group, %cause, took_ms, generation, members, "group is {}", end.name());
    }

    /// Returns the cause of the running rebalance, and its duration in milliseconds.
    fn stop(&mut self, now: Now, end: RebalanceEnd) -> Option<(Cause, u64)> {
        let (began_ms, running) = self.running()?;
        let took_ms = now.monotonic.0.saturating_sub(*began_ms);
        running.ended = Some((end, took_ms));
        Some((running.cause, took_ms))
    }

    pub(super) fn is_running(&self) -> bool {
        self.rebalances
            .back()
            .is_some_and(|(_, rebalance)| rebalance.ended.is_none())
    }

    fn running(&mut self) -> Option<&mut (u64, Rebalance)> {
        self.rebalances
            .back_mut()
            .filter(|(_, rebalance)| rebalance.ended.is_none())
    }

    pub(super) fn newest_first(&self) -> impl Iterator<Item = &Rebalance> {
        self.rebalances.iter().rev().map(|(_, rebalance)| rebalance)
    }
}

fn shortened(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}
