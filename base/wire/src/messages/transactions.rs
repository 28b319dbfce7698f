//! Requests about transactions.

use kafka_protocol::protocol::StrBytes;

use super::row::apis;

apis! {
    24, 0..=5, flexible 3: library AddPartitionsToTxnRequest {
        Transactions: [{
            TransactionalId: String,
            ProducerId: I64,
            ProducerEpoch: I16,
            VerifyOnly: I8,
            Topics: [{ Name: String, Partitions: [I32] }],
        }] [since 4],
        V3AndBelowTransactionalId: String [until 3],
        V3AndBelowProducerId: I64 [until 3],
        V3AndBelowProducerEpoch: I16 [until 3],
        V3AndBelowTopics: [{ Name: String, Partitions: [I32] }] [until 3],
    } => library AddPartitionsToTxnResponse;
    25, 0..=4, flexible 3: library AddOffsetsToTxnRequest {
        TransactionalId: String,
        ProducerId: I64,
        ProducerEpoch: I16,
        GroupId: String,
    } => library AddOffsetsToTxnResponse;
    26, 0..=5, flexible 3: library EndTxnRequest {
        TransactionalId: String,
        ProducerId: I64,
        ProducerEpoch: I16,
        Committed: I8,
    } => library EndTxnResponse;
    27, 1..=2, flexible 1: declared WriteTxnMarkersRequest => wrapped WriteTxnMarkersResponse, unthrottled;
    65, 0..=0, flexible 0: library DescribeTransactionsRequest { TransactionalIds: [String] }
        => library DescribeTransactionsResponse;
    66, 0..=2, flexible 0: declared ListTransactionsRequest => wrapped ListTransactionsResponse;
}

crate::structures! {
    pub struct WriteTxnMarkersRequest {
        markers: Vec<WritableTxnMarker>,
    }

    pub struct WritableTxnMarker {
        producer_id: i64,
        producer_epoch: i16,
        is_committed: bool,
        topics: Vec<WritableTxnMarkerTopic>,
        coordinator_epoch: i32,
        /// 2: the marker has a greater epoch than the records (KIP-1228).
        transaction_version: i8 [since 2],
    }

    pub struct WritableTxnMarkerTopic {
        name: StrBytes,
        partition_indexes: Vec<i32>,
    }

    pub struct ListTransactionsRequest {
        /// Empty: any state.
        state_filters: Vec<StrBytes>,
        /// Empty: any producer.
        producer_id_filters: Vec<i64>,
        /// Only transactions that run for longer, in ms. Negative: all.
        duration_filter: i64 [since 1] = -1,
        /// Has to match the whole transactional id (KIP-1152).
        transactional_id_pattern: Option<StrBytes> [since 2],
    }
}
