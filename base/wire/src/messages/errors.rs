//! Responses of group requests that have nothing but an error.

use types::ErrorCode;

use super::*;

/// Gives each type the constructor `refused`. It takes the listed fields; the others have their defaults.
macro_rules! refusals {
    ($($($name:ident),+ => $fields:tt;)*) => {$($(refusals!(@one $name $fields);)+)*};
    (@one $name:ident ($($field:ident: $type:ty),+)) => {
        impl $name {
            /// A response that reports this error.
            #[allow(clippy::needless_update)]
            pub fn refused($($field: $type),+) -> Self {
                $name { $($field: $field.into(),)+ ..Self::default() }
            }
        }
    };
}

refusals! {
    SyncGroupResponse, HeartbeatResponse, LeaveGroupResponse, ListGroupsResponse, OffsetDeleteResponse
        => (error_code: ErrorCode);
    JoinGroupResponse => (member_id: &str, error_code: ErrorCode);
    OffsetFetchGroupResponse => (group_id: &str, error_code: ErrorCode);
    ConsumerGroupHeartbeatResponse, StreamsGroupHeartbeatResponse
        => (error_code: ErrorCode, error_message: Option<String>);
    DescribedGroup, DescribedConsumerGroup, DescribedStreamsGroup, DeletableGroupResult
        => (group_id: &str, error_code: ErrorCode, error_message: Option<String>);
}

impl OffsetCommitTopic {
    /// The response with this error for every partition.
    pub fn refused(&self, error_code: ErrorCode) -> OffsetCommitTopicResponse {
        let partitions = self.partitions.iter().map(|partition| PartitionError {
            partition_index: partition.partition_index,
            error_code,
        });
        OffsetCommitTopicResponse {
            name: self.name.clone(),
            topic_id: self.topic_id,
            partitions: partitions.collect(),
        }
    }
}
