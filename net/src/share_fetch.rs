//! ShareFetchResponse v1 and v2. Records are sent from where they are, as in a FetchResponse.

use bytes::{BufMut, BytesMut};
use reactor::SendChunk;
use types::ErrorCode;
use uuid::Uuid;

use crate::fetch::{LeaderIdAndEpoch, NodeEndpoint};
use crate::frame::interleave;
use crate::header::write_response_header;
use crate::wire::{Encoding, Writer};

#[derive(Debug, Clone)]
pub struct ShareFetchResponse {
    pub throttle_time_ms: i32,
    pub error: ErrorCode,
    pub acquisition_lock_timeout_ms: i32,
    pub topics: Vec<ShareFetchTopicResponse>,
    /// Addresses of the leaders in `current_leader`.
    pub node_endpoints: Vec<NodeEndpoint>,
}

#[derive(Debug, Clone)]
pub struct ShareFetchTopicResponse {
    pub topic_id: Uuid,
    pub partitions: Vec<ShareFetchPartitionResponse>,
}

#[derive(Debug, Clone)]
pub struct ShareFetchPartitionResponse {
    pub index: i32,
    pub error: ErrorCode,
    /// Error for the acknowledgements in the request.
    pub acknowledge_error: ErrorCode,
    pub current_leader: Option<LeaderIdAndEpoch>,
    pub records: Vec<SendChunk>,
    /// First offset, last offset and delivery count.
    pub acquired: Vec<(i64, i64, i16)>,
}

impl ShareFetchResponse {
    /// Encodes the response as a frame.
    pub fn into_pieces(self, correlation_id: i32) -> Vec<SendChunk> {
        let encoding = Encoding::Flexible;
        let mut head = BytesMut::with_capacity(256);
        head.put_i32(0);
        write_response_header(correlation_id, encoding, &mut head);
        let mut out = Writer::new(head, encoding);
        let mut cuts = Vec::new();
        out.i32(self.throttle_time_ms);
        out.i16(self.error.code());
        out.nullable_string(None);
        out.i32(self.acquisition_lock_timeout_ms);
        out.length(Some(self.topics.len()));
        for topic in self.topics {
            out.uuid(topic.topic_id);
            out.length(Some(topic.partitions.len()));
            for partition in topic.partitions {
                partition.write_head(&mut out);
                if !partition.records.is_empty() {
                    cuts.push((out.get_ref().len(), partition.records));
                }
                out.array_of(&partition.acquired, |out, (first, last, count)| {
                    out.i64(*first);
                    out.i64(*last);
                    out.i16(*count);
                    out.end_struct();
                });
                out.end_struct();
            }
            out.end_struct();
        }
        out.value(&self.node_endpoints, 0);
        out.end_struct();
        interleave(out.into_inner(), cuts)
    }
}

impl ShareFetchPartitionResponse {
    fn write_head(&self, out: &mut Writer<BytesMut>) {
        out.i32(self.index);
        out.i16(self.error.code());
        out.nullable_string(None);
        out.i16(self.acknowledge_error.code());
        out.nullable_string(None);
        out.value(&self.current_leader.unwrap_or_default(), 0);
        out.length(Some(self.records.iter().map(SendChunk::len).sum()));
    }
}

#[cfg(test)]
mod tests {
    use bytes::{Buf, Bytes};
    use kafka_protocol::messages::{ResponseHeader, ShareFetchResponse as Theirs};
    use kafka_protocol::protocol::Decodable;

    use super::*;

    /// Breaks in production: share consumers cannot read a response.
    #[test]
    fn kafka_protocol_reads_it() {
        let records = Bytes::from_static(b"hello records");
        let response = ShareFetchResponse {
            throttle_time_ms: 2,
            error: ErrorCode::None,
            acquisition_lock_timeout_ms: 30_000,
            topics: vec![ShareFetchTopicResponse {
                topic_id: Uuid::from_u128(8),
                partitions: vec![ShareFetchPartitionResponse {
                    index: 3,
                    error: ErrorCode::None,
                    acknowledge_error: ErrorCode::InvalidRecordState,
                    current_leader: None,
                    records: vec![SendChunk::Bytes(records.clone())],
                    acquired: vec![(5, 9, 2)],
                }],
            }],
            node_endpoints: vec![NodeEndpoint {
                node_id: 1,
                host: "h".into(),
                port: 1,
                rack: None,
            }],
        };
        let mut frame = BytesMut::new();
        for piece in response.into_pieces(21) {
            let SendChunk::Bytes(bytes) = piece else {
                panic!("only bytes here")
            };
            frame.extend_from_slice(&bytes);
        }
        let mut frame = frame.freeze();
        assert_eq!(frame.get_i32() as usize, frame.len());
        assert_eq!(ResponseHeader::decode(&mut frame, 1).unwrap().correlation_id, 21);
        let theirs = Theirs::decode(&mut frame, 1).unwrap();
        assert!(frame.is_empty());
        let partition = &theirs.responses[0].partitions[0];
        assert_eq!(partition.records.as_ref(), Some(&records));
        assert_eq!(
            partition.acknowledge_error_code,
            ErrorCode::InvalidRecordState.code()
        );
        assert_eq!(partition.acquired_records[0].last_offset, 9);
        assert_eq!(theirs.node_endpoints.len(), 1);
    }
}
