//! The operations that the ACLs allow this client on a group (KIP-430).

use kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ShareGroupDescribeRequest,
};
use net::messages::StreamsGroupDescribeRequest;
use types::AclOperation;

use super::{Group, GroupType};
use crate::{Cluster, text};

impl Cluster {
    /// Whether the coordinator says that it would deny this operation. False if it does not tell.
    #[reactor::boxed(?Send)]
    pub async fn denies_on_group(&self, group: &Group, operation: AclOperation) -> bool {
        // A described group allows at least DESCRIBE, so 0 and negative numbers are no answer.
        let operations = operations(self, group).await;
        operations.is_some_and(|bits| bits > 0 && bits & (1 << operation.code()) == 0)
    }
}

async fn operations(cluster: &Cluster, group: &Group) -> Option<i32> {
    let (ids, coordinator) = (vec![GroupId(text(&group.id))], group.coordinator);
    Some(match group.kind {
        GroupType::Classic => {
            let request = DescribeGroupsRequest::default()
                .with_groups(ids)
                .with_include_authorized_operations(true);
            let answer = cluster.ask_broker(coordinator, &request).await.ok()?;
            answer.groups.first()?.authorized_operations
        }
        GroupType::Consumer => {
            let request = ConsumerGroupDescribeRequest::default()
                .with_group_ids(ids)
                .with_include_authorized_operations(true);
            let answer = cluster.ask_broker(coordinator, &request).await.ok()?;
            answer.groups.first()?.authorized_operations
        }
        GroupType::Share => {
            let request = ShareGroupDescribeRequest::default()
                .with_group_ids(ids)
                .with_include_authorized_operations(true);
            let answer = cluster.ask_broker(coordinator, &request).await.ok()?;
            answer.groups.first()?.authorized_operations
        }
        GroupType::Streams => {
            let request = StreamsGroupDescribeRequest {
                group_ids: vec![group.id.clone()],
                include_authorized_operations: true,
                ..StreamsGroupDescribeRequest::default()
            };
            let answer = cluster.ask_broker(coordinator, &request).await.ok()?;
            answer.groups.first()?.authorized_operations
        }
    })
}
