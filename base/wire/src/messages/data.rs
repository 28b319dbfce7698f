//! Requests about the records of partitions.

use kafka_protocol::protocol::StrBytes;

use super::row::apis;

apis! {
    0, 3..=13, flexible 9: library ProduceRequest {
        TransactionalId: String [null],
        Acks: I16,
        TimeoutMs: I32,
        TopicData: [{
            Name: String [until 12],
            TopicId: Uuid [since 13],
            PartitionData: [{ Index: I32, Records: Bytes [null] }],
        }],
    } => library ProduceResponse;
    1, 4..=18, flexible 12: library FetchRequest {
        ClusterId: String [since 12, null, tagged 0],
        ReplicaId: I32 [until 14],
        ReplicaState: { ReplicaId: I32, ReplicaEpoch: I64 } [since 15, tagged 1],
        MaxWaitMs: I32,
        MinBytes: I32,
        MaxBytes: I32,
        IsolationLevel: I8,
        SessionId: I32 [since 7],
        SessionEpoch: I32 [since 7],
        Topics: [{
            Topic: String [until 12],
            TopicId: Uuid [since 13],
            Partitions: [{
                Partition: I32,
                CurrentLeaderEpoch: I32 [since 9],
                FetchOffset: I64,
                LastFetchedEpoch: I32 [since 12],
                LogStartOffset: I64 [since 5],
                PartitionMaxBytes: I32,
                ReplicaDirectoryId: Uuid [since 17, tagged 0],
                HighWatermark: I64 [since 18, tagged 1],
            }],
        }],
        ForgottenTopicsData: [{
            Topic: String [until 12],
            TopicId: Uuid [since 13],
            Partitions: [I32],
        }] [since 7],
        RackId: String [since 11],
    } => library FetchResponse;
    2, 1..=11, flexible 6: wrapped ListOffsetsRequest {
        ReplicaId: I32,
        IsolationLevel: I8 [since 2],
        Topics: [{
            Name: String,
            Partitions: [{ PartitionIndex: I32, CurrentLeaderEpoch: I32 [since 4], Timestamp: I64 }],
        }],
        TimeoutMs: I32 [since 10],
    } => wrapped ListOffsetsResponse;
    21, 0..=2, flexible 2: library DeleteRecordsRequest {
        Topics: [{ Name: String, Partitions: [{ PartitionIndex: I32, Offset: I64 }] }],
        TimeoutMs: I32,
    } => library DeleteRecordsResponse;
    22, 0..=5, flexible 2: library InitProducerIdRequest {
        TransactionalId: String [null],
        TransactionTimeoutMs: I32,
        ProducerId: I64 [since 3],
        ProducerEpoch: I16 [since 3],
    } => library InitProducerIdResponse;
    23, 2..=4, flexible 4: library OffsetForLeaderEpochRequest {
        ReplicaId: I32 [since 3],
        Topics: [{
            Topic: String,
            Partitions: [{ Partition: I32, CurrentLeaderEpoch: I32, LeaderEpoch: I32 }],
        }],
    } => library OffsetForLeaderEpochResponse;
    61, 0..=0, flexible 0: library DescribeProducersRequest {
        Topics: [{ Name: String, PartitionIndexes: [I32] }],
    } => library DescribeProducersResponse;
}

crate::structures! {
    /// The leader of a partition, in the response of a broker that does not lead it (KIP-951).
    #[derive(Copy, Eq)]
    pub struct LeaderIdAndEpoch {
        leader_id: i32 = -1,
        leader_epoch: i32 = -1,
    }

    /// The address of a leader that a response names.
    #[derive(Eq)]
    pub struct NodeEndpoint {
        node_id: i32,
        host: StrBytes,
        port: i32,
        rack: Option<StrBytes>,
    }
}

/// The layout of a leader that a message cannot leave out: -1 stands for an unknown one.
pub struct LeaderOrUnknown;

crate::convert! {
    impl LeaderOrUnknown for Option<LeaderIdAndEpoch> as LeaderIdAndEpoch {
        read: |leader| (leader.leader_id >= 0).then_some(leader),
        write: |leader| leader.unwrap_or_default(),
    }
}
