//! Commits that a mirror has copied before it had their records.
//!
//! Members wait for such an offset until the link confirms or lowers it. Timeline otherwise: the commit is 120, and the mirror ends at 100.
//! A member starts at 120. After a failover, producers write 100 to 130, and the member never reads the first 20.

use metadata::controller::mirror_mark;
use wire::messages::OffsetCommitRequest;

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
    let mut partitions = (request.topics.iter())
        .flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|partition| (topic.name.as_str(), partition))
        })
        .peekable();
    partitions.peek().is_some()
        && partitions.all(|(topic, partition)| {
            let index = partition.partition_index;
            partition.failover_offset.is_some()
                && (offsets.committed().get(group, topic, index))
                    .is_some_and(|stored| is_withheld(coordinator, group, topic, stored))
                && !offsets.is_in_transaction(group, topic, index)
                && !coordinator.out.appends.has_offset_in_flight(group, topic, index)
        })
}

fn has_members(coordinator: &GroupCoordinator, group: &str) -> bool {
    match coordinator.modern.get(group) {
        Some(modern) => !modern.state.members().is_empty(),
        None => (coordinator.groups.get(group))
            .is_some_and(|classic| !matches!(classic.state(), GroupState::Empty | GroupState::Dead)),
    }
}
