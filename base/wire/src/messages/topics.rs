//! Requests that create, change, delete and describe topics.

use super::row::apis;

apis! {
    3, 0..=13, flexible 9: library MetadataRequest {
        Topics: [{ TopicId: Uuid [since 10], Name: String [null_since 10] }] [null_since 1],
        AllowAutoTopicCreation: I8 [since 4],
        IncludeClusterAuthorizedOperations: I8 [since 8, until 10],
        IncludeTopicAuthorizedOperations: I8 [since 8],
    } => library MetadataResponse;
    19, 2..=7, flexible 5: library CreateTopicsRequest {
        Topics: [{
            Name: String,
            NumPartitions: I32,
            ReplicationFactor: I16,
            Assignments: [{ PartitionIndex: I32, BrokerIds: [I32] }],
            Configs: [{ Name: String, Value: String [null] }],
        }],
        timeoutMs: I32,
        validateOnly: I8,
    } => library CreateTopicsResponse;
    20, 1..=6, flexible 4: library DeleteTopicsRequest {
        Topics: [{ Name: String [null], TopicId: Uuid }] [since 6],
        TopicNames: [String] [until 5],
        TimeoutMs: I32,
    } => library DeleteTopicsResponse;
    37, 0..=3, flexible 2: library CreatePartitionsRequest {
        Topics: [{ Name: String, Count: I32, Assignments: [{ BrokerIds: [I32] }] [null] }],
        TimeoutMs: I32,
        ValidateOnly: I8,
    } => library CreatePartitionsResponse;
    75, 0..=0, flexible 0: library DescribeTopicPartitionsRequest {
        Topics: [{ Name: String }],
        ResponsePartitionLimit: I32,
        Cursor: { TopicName: String, PartitionIndex: I32 } [null],
    } => library DescribeTopicPartitionsResponse;
}
