//! ShareGroupDescribe.

use types::ErrorCode;
use wire::messages::DescribedConsumerGroup;

use crate::Token;
use crate::group::consumer::describe::described;
use crate::group::coordinator::GroupCoordinator;
use crate::group::message::Response;
use crate::group::record::GroupKind;

const ASSIGNOR: &str = "simple";

pub(in crate::group) fn describe(coordinator: &mut GroupCoordinator, token: Token, group_id: &str) {
    let found = coordinator.modern.get(group_id);
    let group = match found.filter(|group| !group.is_dead && group.state.kind == GroupKind::Share) {
        Some(group) => DescribedConsumerGroup {
            assignor_name: ASSIGNOR.to_owned(),
            ..described(coordinator, &group.state)
        },
        None => {
            let message = coordinator.not_found(group_id, "share");
            DescribedConsumerGroup::refused(group_id, ErrorCode::GroupIdNotFound, Some(message))
        }
    };
    coordinator
        .out
        .respond(token, Response::ShareGroupDescribe(group));
}
