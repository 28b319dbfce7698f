//! ProduceResponse v0 to v13. Versions 0 to 2 are advertised, because old librdkafka looks for them, but no client
//! uses them.

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::{FLEXIBLE_SINCE, TOPIC_ID_SINCE};
use crate::fetch::{LeaderIdAndEpoch, NodeEndpoint};
use crate::frame::{finish_frame, start_frame};
use crate::header::write_response_header;
use crate::wire::{Encoding, Writer};
use types::ErrorCode;

#[derive(Debug, Clone, Default)]
pub struct ProduceResponse {
    pub topics: Vec<ProduceTopicResponse>,
    pub throttle_time_ms: i32,
    /// Addresses of the leaders in `current_leader` (since v10).
    pub node_endpoints: Vec<NodeEndpoint>,
}

#[derive(Debug, Clone, Default)]
pub struct ProduceTopicResponse {
    /// Written up to v12.
    pub name: StrBytes,
    /// Written from v13 on.
    pub topic_id: Uuid,
    pub partitions: Vec<ProducePartitionResponse>,
}

#[derive(Debug, Clone)]
pub struct ProducePartitionResponse {
    pub index: i32,
    pub error: ErrorCode,
    /// -1 with an error.
    pub base_offset: i64,
    /// -1 unless the topic's timestamps are append times.
    pub log_append_time_ms: i64,
    pub log_start_offset: i64,
    /// The records for which the batch was rejected (since v8).
    pub record_errors: Vec<BatchIndexError>,
    pub error_message: Option<String>,
    /// The leader, with NOT_LEADER_OR_FOLLOWER (since v10).
    pub current_leader: Option<LeaderIdAndEpoch>,
}

/// A record of the batch, and why it was rejected.
#[derive(Debug, Clone)]
pub struct BatchIndexError {
    pub batch_index: i32,
    pub message: Option<String>,
}

impl ProducePartitionResponse {
    pub fn appended(index: i32, base_offset: i64, log_append_time_ms: i64, log_start_offset: i64) -> Self {
        ProducePartitionResponse {
            index,
            error: ErrorCode::None,
            base_offset,
            log_append_time_ms,
            log_start_offset,
            record_errors: Vec::new(),
            error_message: None,
            current_leader: None,
        }
    }

    pub fn refused(index: i32, error: ErrorCode) -> Self {
        ProducePartitionResponse {
            error,
            ..Self::appended(index, -1, -1, -1)
        }
    }
}

impl ProduceResponse {
    /// Encodes the response as a frame.
    pub fn to_frame(&self, version: i16, correlation_id: i32) -> Bytes {
        let mut out = begin_frame(version, correlation_id);
        out.array_of(&self.topics, |out, topic| topic.write(version, out));
        if version >= 1 {
            out.i32(self.throttle_time_ms);
        }
        match &self.node_endpoints {
            endpoints if version >= 10 && !endpoints.is_empty() => {
                out.tagged_fields(&[(0, out.to_tagged(endpoints, version))])
            }
            _ => out.end_struct(),
        }
        finish_frame(out.into_inner())
    }
}

#[inline]
pub(super) fn begin_frame(version: i16, correlation_id: i32) -> Writer {
    let encoding = Encoding::of(version, FLEXIBLE_SINCE);
    let mut frame = start_frame();
    write_response_header(correlation_id, encoding, &mut frame);
    Writer::new(frame, encoding)
}

pub(super) fn write_topic_key(version: i16, name: &str, topic_id: Uuid, out: &mut Writer) {
    if version >= TOPIC_ID_SINCE {
        out.uuid(topic_id);
    } else {
        out.string(name);
    }
}

impl ProduceTopicResponse {
    fn write(&self, version: i16, out: &mut Writer<BytesMut>) {
        write_topic_key(version, &self.name, self.topic_id, out);
        out.array_of(&self.partitions, |out, partition| partition.write(version, out));
        out.end_struct();
    }
}

impl ProducePartitionResponse {
    pub(super) fn write(&self, version: i16, out: &mut Writer<BytesMut>) {
        out.i32(self.index);
        out.i16(self.error.code());
        out.i64(self.base_offset);
        if version >= 2 {
            out.i64(self.log_append_time_ms);
        }
        if version >= 5 {
            out.i64(self.log_start_offset);
        }
        if version >= 8 {
            out.array_of(&self.record_errors, |out, error| {
                out.i32(error.batch_index);
                out.nullable_string(error.message.as_deref());
                out.end_struct();
            });
            out.nullable_string(self.error_message.as_deref());
        }
        match self.current_leader {
            Some(leader) if version >= 10 => out.tagged_fields(&[(0, out.to_tagged(&leader, version))]),
            _ => out.end_struct(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Buf;
    use kafka_protocol::messages::{ProduceResponse as Theirs, ResponseHeader};
    use kafka_protocol::protocol::Decodable;

    #[test]
    fn kafka_protocol_reads_every_version() {
        let response = ProduceResponse {
            topics: vec![ProduceTopicResponse {
                name: "t".into(),
                topic_id: Uuid::from_u128(5),
                partitions: vec![
                    ProducePartitionResponse::appended(0, 42, -1, 7),
                    ProducePartitionResponse {
                        record_errors: vec![BatchIndexError {
                            batch_index: 2,
                            message: Some("no key".into()),
                        }],
                        error_message: Some("one record is invalid".into()),
                        ..ProducePartitionResponse::refused(1, ErrorCode::InvalidRecord)
                    },
                    ProducePartitionResponse {
                        current_leader: Some(LeaderIdAndEpoch {
                            leader_id: 2,
                            leader_epoch: 9,
                        }),
                        ..ProducePartitionResponse::refused(2, ErrorCode::NotLeaderOrFollower)
                    },
                ],
            }],
            throttle_time_ms: 3,
            node_endpoints: vec![NodeEndpoint {
                node_id: 2,
                host: "b2".into(),
                port: 9092,
                rack: Some("r".into()),
            }],
        };
        for version in 3..=13 {
            let mut frame = response.to_frame(version, 11);
            assert_eq!(frame.get_i32() as usize, frame.len());
            let header = ResponseHeader::decode(&mut frame, i16::from(version >= 9)).unwrap();
            assert_eq!(header.correlation_id, 11);
            let read = Theirs::decode(&mut frame, version).unwrap();
            assert!(frame.is_empty(), "v{version}");
            assert_eq!(read.throttle_time_ms, 3);
            let topic = &read.responses[0];
            if version >= 13 {
                assert_eq!(topic.topic_id, Uuid::from_u128(5));
            } else {
                assert_eq!(&*topic.name.0, "t");
            }
            let [ok, invalid, moved] = &topic.partition_responses[..] else {
                panic!("three partitions")
            };
            assert_eq!((ok.index, ok.error_code, ok.base_offset), (0, 0, 42));
            assert_eq!(ok.log_start_offset, if version >= 5 { 7 } else { -1 });
            assert_eq!((invalid.error_code, invalid.base_offset), (87, -1));
            if version >= 8 {
                assert_eq!(invalid.record_errors[0].batch_index, 2);
                assert_eq!(invalid.error_message.as_deref(), Some("one record is invalid"));
            }
            if version >= 10 {
                assert_eq!(
                    (*moved.current_leader.leader_id, moved.current_leader.leader_epoch),
                    (2, 9)
                );
                assert_eq!(
                    (&*read.node_endpoints[0].host, read.node_endpoints[0].port),
                    ("b2", 9092)
                );
            }
        }
        assert_eq!(response.to_frame(0, 1)[..8], [0, 0, 0, 57, 0, 0, 0, 1]); // v0: the shortest body
    }
}
