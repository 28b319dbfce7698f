//! Produce requests and answers as bytes. The general client would need more CPU time for them than the broker.

use std::collections::BTreeMap;

use bytes::{BufMut, BytesMut};
use client::Acks;
use net::header::{RequestHeader, response_encoding};
use net::wire::{Encoding, Reader, WireError, Writer};
use reactor::SendChunk;
use types::ErrorCode;

use crate::payload::Encoded;

const PRODUCE: i16 = 0;
const FLEXIBLE_SINCE: i16 = 9;
/// Kafka's default of `request.timeout.ms`.
const TIMEOUT_MS: i32 = 30_000;
/// Versions with topics by name; 13 has ids.
pub const VERSIONS: (i16, i16) = (3, 12);
/// Where the correlation id lies in a frame, length included.
const CORRELATION_ID_AT: usize = 8;
/// Larger batches are sent from their own memory.
const COPIED_BYTES_MAX: usize = 2048;

/// Writes the requests of one connection.
pub struct Frames {
    encoding: Encoding,
    /// The common prefix of all requests, up to the number of partitions.
    head: BytesMut,
    written: BytesMut,
    chunks: Vec<SendChunk>,
}

impl Frames {
    pub fn new(version: i16, topic: &str, acks: Acks) -> Frames {
        let encoding = Encoding::of(version, FLEXIBLE_SINCE);
        let mut head = BytesMut::new();
        head.put_i32(0);
        let header = RequestHeader {
            api_key: PRODUCE,
            api_version: version,
            correlation_id: 0,
            client_id: "ringlog-bench".into(),
        };
        header.write(encoding, &mut head);
        let mut head = Writer::new(head, encoding);
        head.nullable_string(None); // transactional id
        head.i16(acks.code());
        head.i32(TIMEOUT_MS);
        head.length(Some(1));
        head.string(topic);
        Frames {
            encoding,
            head: head.into_inner(),
            written: BytesMut::new(),
            chunks: Vec::new(),
        }
    }

    /// Appends a request with a batch for each of these partitions.
    pub fn write(&mut self, correlation_id: i32, batches: Vec<(i32, Encoded)>) {
        let mut out = Writer::new(std::mem::take(&mut self.written), self.encoding);
        let start = out.get_ref().len();
        out.raw(&self.head);
        out.length(Some(batches.len()));
        // each with its place among the written bytes
        let mut shared = Vec::new();
        for (partition, batch) in batches {
            out.i32(partition);
            out.length(Some(batch.size_bytes()));
            out.raw(batch.header.as_ref().map_or(&[], |header| header));
            match batch.rest.len() {
                ..=COPIED_BYTES_MAX => out.raw(&batch.rest),
                _ => shared.push((out.get_ref().len(), batch.rest)),
            }
            out.end_struct();
        }
        out.end_struct(); // of the topic
        out.end_struct();
        self.written = out.into_inner();
        let shared_bytes: usize = shared.iter().map(|(_, bytes)| bytes.len()).sum();
        let length = (self.written.len() - start - 4 + shared_bytes) as i32;
        for (at, number) in [(start, length), (start + CORRELATION_ID_AT, correlation_id)] {
            self.written[at..at + 4].copy_from_slice(&number.to_be_bytes());
        }
        let mut split = 0;
        for (at, bytes) in shared {
            let before = self.written.split_to(at - split).freeze();
            self.chunks.extend([before, bytes].map(SendChunk::Bytes));
            split = at;
        }
    }

    /// The requests since the last call.
    pub fn take(&mut self) -> Vec<SendChunk> {
        if !self.written.is_empty() {
            self.chunks.push(SendChunk::Bytes(self.written.split().freeze()));
        }
        std::mem::take(&mut self.chunks)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    pub correlation_id: i32,
    /// The partitions with an error.
    pub refused: BTreeMap<i32, ErrorCode>,
    pub throttle_ms: i32,
}

/// Reads the error codes of all partitions.
pub fn read_answer(version: i16, frame: &[u8]) -> Result<Answer, WireError> {
    let mut reader = Reader::new(frame, response_encoding(PRODUCE, version));
    let correlation_id = reader.i32()?;
    reader.end_struct()?;
    let mut answer = Answer {
        correlation_id,
        refused: BTreeMap::new(),
        throttle_ms: 0,
    };
    for _ in 0..reader.array_count(2)? {
        reader.str()?;
        for _ in 0..reader.array_count(22)? {
            let partition = reader.i32()?;
            let error = ErrorCode::from_code(reader.i16()?);
            if !error.is_ok() {
                answer.refused.insert(partition, error);
            }
            reader.i64()?; // base offset
            reader.i64()?; // log append time
            if version >= 5 {
                reader.i64()?; // log start offset
            }
            if version >= 8 {
                for _ in 0..reader.array_count(5)? {
                    reader.i32()?; // a record that was refused
                    reader.nullable_str()?; // why
                    reader.end_struct()?;
                }
                reader.nullable_str()?; // error message
            }
            reader.end_struct()?;
        }
        reader.end_struct()?;
    }
    answer.throttle_ms = reader.i32()?;
    Ok(answer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
    use kafka_protocol::messages::{ProduceRequest, ProduceResponse, TopicName};
    use kafka_protocol::protocol::Decodable;

    #[test]
    fn requests_read_back_as_what_was_meant_in_every_version() {
        // A wrong byte here would measure how quickly a broker closes connections.
        for version in VERSIONS.0..=VERSIONS.1 {
            let mut frames = Frames::new(version, "orders", Acks::All);
            let large = Bytes::from(vec![5; COPIED_BYTES_MAX + 1]);
            for (partitions, rest) in [(&[3][..], Bytes::from_static(b"a batch")), (&[3, 9], large)] {
                let batch = || Encoded {
                    header: Some([1; 61]),
                    rest: rest.clone(),
                };
                frames.write(
                    77,
                    partitions.iter().map(|partition| (*partition, batch())).collect(),
                );
                let mut frame = joined(frames.take());
                let length = i32::from_be_bytes(*frame.first_chunk().unwrap());
                assert_eq!(length as usize, frame.len() - 4);
                let mut frame = frame.split_off(4);
                let header = RequestHeader::split_from(&mut frame).unwrap();
                assert_eq!(
                    (header.api_key, header.api_version, header.correlation_id),
                    (0, version, 77)
                );
                let mut body = frame.freeze();
                let request = ProduceRequest::decode(&mut body, version).unwrap();
                assert!(body.is_empty(), "v{version}");
                assert_eq!(request.acks, -1);
                let topic = &request.topic_data[0];
                assert_eq!(&*topic.name.0, "orders");
                let found: Vec<i32> = topic.partition_data.iter().map(|data| data.index).collect();
                assert_eq!(found, partitions);
                for data in &topic.partition_data {
                    assert_eq!(data.records.as_deref(), Some(&[&[1; 61][..], &rest].concat()[..]));
                }
            }
        }
    }

    fn joined(pieces: Vec<SendChunk>) -> BytesMut {
        let mut frame = BytesMut::new();
        for piece in pieces {
            match piece {
                SendChunk::Bytes(bytes) => frame.extend_from_slice(&bytes),
                SendChunk::File { .. } => unreachable!("a request has no file"),
            }
        }
        frame
    }

    #[test]
    fn answers_of_every_version_give_their_error() {
        for version in VERSIONS.0..=VERSIONS.1 {
            let partition = |index, code| {
                PartitionProduceResponse::default()
                    .with_index(index)
                    .with_error_code(code)
            };
            let answer = ProduceResponse::default()
                .with_throttle_time_ms(250)
                .with_responses(vec![
                    TopicProduceResponse::default()
                        .with_name(TopicName("orders".into()))
                        .with_partition_responses(vec![partition(2, 0), partition(3, 10), partition(4, 6)]),
                ]);
            let frame = net::message::encode_response(version, 77, &answer).unwrap();
            assert_eq!(
                read_answer(version, &frame[4..]),
                Ok(Answer {
                    correlation_id: 77,
                    refused: [
                        (3, ErrorCode::MessageTooLarge),
                        (4, ErrorCode::NotLeaderOrFollower)
                    ]
                    .into(),
                    throttle_ms: 250,
                })
            );
            assert!(read_answer(version, &frame[4..12]).is_err());
        }
    }
}
