//! Commits that a mirror copies.
//!
//! Members wait for an offset beyond the mirror's end until the link confirms or lowers it. Timeline otherwise: the commit is 120, and the
//! mirror ends at 100. A member starts at 120. After a failover, producers write 100 to 130, and the member never reads the first 20.

use metadata::controller::mirror_mark;
use types::Offset;
use wire::messages::{OffsetCommitPartition, OffsetCommitRequest};

use crate::group::coordinator::GroupCoordinator;
use crate::group::group::GroupState;
use crate::group::offsets::Committed;

pub(super) fn is_withheld(
    coordinator: &GroupCoordinator,
    group: &str,
    topic: &str,
    committed: &Committed,
) -> bool {
    committed.value.is_ahead
        && has_members(coordinator, group)
        && mirror_mark(&coordinator.cluster.image, topic).is_some_and(|mark| mark.phase.is_read_only())
}

/// Whether the request replaces only offsets for which the members wait. The link is no member, and may do that.
pub(super) fn replaces_withheld(coordinator: &GroupCoordinator, request: &OffsetCommitRequest) -> bool {
    let (group, offsets) = (request.group_id.as_str(), &coordinator.offsets);
    let mut partitions = partitions_of(request).peekable();
    partitions.peek().is_some()
        && partitions.all(|(topic, partition)| {
            let index = partition.partition_index;
            partition.failover_offset.is_some()
                && (offsets.committed().get(group, topic, index))
                    .is_some_and(|stored| is_withheld(coordinator, group, topic, stored))
                && !has_pending_commit(coordinator, group, topic, index)
        })
}

/// Whether a client has committed since the link read the offsets that it wants to replace.
///
/// Timeline otherwise: the link reads 2. A member commits 3, and leaves. The link writes 2 again, and the acknowledged commit is lost.
pub(super) fn has_conflict(coordinator: &GroupCoordinator, request: &OffsetCommitRequest) -> bool {
    let group = request.group_id.as_str();
    partitions_of(request)
        .filter(|(_, partition)| partition.is_conditional())
        .any(|(topic, partition)| {
            let index = partition.partition_index;
            let stored = coordinator.offsets.committed().get(group, topic, index);
            // Clients take any negative offset for none.
            let stored = stored.map_or(Offset::NONE, |stored| stored.value.offset.max(Offset::NONE));
            stored != partition.expected_offset || has_pending_commit(coordinator, group, topic, index)
        })
}

fn partitions_of(request: &OffsetCommitRequest) -> impl Iterator<Item = (&str, &OffsetCommitPartition)> {
    request.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|partition| (topic.name.as_str(), partition))
    })
}

fn has_pending_commit(coordinator: &GroupCoordinator, group: &str, topic: &str, index: i32) -> bool {
    coordinator.offsets.is_in_transaction(group, topic, index)
        || coordinator.out.appends.has_offset_in_flight(group, topic, index)
}

fn has_members(coordinator: &GroupCoordinator, group: &str) -> bool {
    match coordinator.modern.get(group) {
        Some(modern) => !modern.state.members().is_empty(),
        None => (coordinator.groups.get(group))
            .is_some_and(|classic| !matches!(classic.state(), GroupState::Empty | GroupState::Dead)),
    }
}
