//! ShareGroupDescribe: state, epochs and members of share groups (KIP-932).

use std::rc::Rc;

use api::Api;
use api::handling::{repeats, share_version};
use api::request::{Call, Outcome};
use coordinator::group::DescribeShareGroup;
use net::messages::{DescribedConsumerGroup, ShareGroupDescribeRequest, ShareGroupDescribeResponse};
use shard::Shard;
use shard::coordinators::groups;
use types::{AclOperation, ResourceType};

use super::consumer_group_describe::for_client;

pub static API: Api = Api::new(77, "ShareGroupDescribe", (1, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[
    (AclOperation::Describe, ResourceType::Group),
    (AclOperation::Describe, ResourceType::Topic),
]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ShareGroupDescribeRequest = call.decode()?;
    let mut groups = Vec::new();
    for id in repeats::bounded(request.group_ids) {
        if let Err(code) = share_version::check(&shard) {
            let message = Some(share_version::DISABLED.to_owned());
            groups.push(DescribedConsumerGroup::refused(&id, code, message));
            continue;
        }
        let described = groups::ask(&shard, &call.context, DescribeShareGroup(id.clone())).await;
        groups.push(for_client(
            &call,
            &id,
            described,
            request.include_authorized_operations,
        ));
    }
    call.reply(&ShareGroupDescribeResponse {
        throttle_time_ms: 0,
        groups,
    })
}
