//! The partitions that a share group has begun, for requests of administrators.

use types::ErrorCode;

use crate::Token;
use crate::group::cluster::Cluster;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::coordinator::GroupCoordinator;
use crate::group::message::{
    Response, SharePartitionsChange, SharePartitionsRequest, SharePartitionsResponse,
};
use crate::group::modern::ModernGroup;
use crate::group::record::{ConsumerGroupRecord, GroupEpoch, GroupKind, SharePartitions};

/// Answers with the partitions and the group epoch, after the change if there is one.
pub(in crate::group) fn partitions(
    coordinator: &mut GroupCoordinator,
    token: Token,
    request: SharePartitionsRequest,
) {
    let refused = |code| Response::SharePartitions(Err(code));
    let id = request.group_id.as_str();
    let is_new = !coordinator.modern.contains_key(id) && !coordinator.groups.contains_key(id);
    if is_new && let SharePartitionsChange::Begin(begun) = &request.change {
        // A request that names no existing partition must not leave a group behind.
        if begun.is_empty() {
            let nothing = SharePartitionsResponse {
                epoch: 0,
                partitions: SharePartitions::new(),
            };
            return coordinator
                .out
                .respond(token, Response::SharePartitions(Ok(nothing)));
        }
        let group = ModernGroup::new(ConsumerGroup::new(id.into(), GroupKind::Share));
        coordinator.modern.insert(id.into(), group);
    }
    let is_share = |group: &ModernGroup| group.state.kind == GroupKind::Share && !group.is_dead;
    if !coordinator.modern.get(id).is_some_and(is_share) {
        return coordinator
            .out
            .respond(token, refused(ErrorCode::GroupIdNotFound));
    }
    coordinator.with_modern(id, |group, out, cluster| {
        let is_read = matches!(request.change, SharePartitionsChange::None);
        if !is_read && !group.state.members().is_empty() {
            return out.respond(token, refused(ErrorCode::NonEmptyGroup));
        }
        let before = group.state.share_partitions();
        let after = changed(before, &request.change, cluster);
        if !is_read {
            // Leaders that still have the former offsets must not store them again.
            let epoch = GroupEpoch {
                epoch: group.state.epoch.epoch.checked_add(1).unwrap_or(1),
                ..group.state.epoch.clone()
            };
            group.change(ConsumerGroupRecord::SharePartitions(Some(after)));
            group.change(ConsumerGroupRecord::Group(Some(epoch)));
        }
        let answer = SharePartitionsResponse {
            epoch: group.state.epoch.epoch,
            partitions: group.state.share_partitions().clone(),
        };
        group.answer(token, Response::SharePartitions(Ok(answer)));
    });
}

fn changed(before: &SharePartitions, change: &SharePartitionsChange, cluster: &Cluster) -> SharePartitions {
    let mut after = before.clone();
    match change {
        SharePartitionsChange::None => {}
        SharePartitionsChange::Begin(begun) => {
            for (topic, partitions) in begun {
                if let Some(topic) = cluster.image.topic(*topic) {
                    let (_, known) = after
                        .entry(topic.id)
                        .or_insert_with(|| (topic.name.to_string(), Default::default()));
                    known.extend(partitions);
                }
            }
        }
        SharePartitionsChange::Forget(topics) => after.retain(|topic, _| !topics.contains(topic)),
    }
    after
}
