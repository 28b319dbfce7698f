//! The response to a consumer's Fetch, from v7 on, decoded without copying the records. A mirror appends them to its logs.

use std::ops::Range;

use bytes::BytesMut;
use kafka_protocol::protocol::StrBytes;
use types::ErrorCode;
use uuid::Uuid;

use super::{FLEXIBLE_SINCE, TOPIC_ID_SINCE};
use crate::frame::without_frame;
use crate::shape::ShapeError;
use crate::wire::{Encoding, Reader, Tag, WireError};

#[derive(Debug)]
pub struct ConsumerFetchResponse {
    pub throttle_time_ms: i32,
    pub error: ErrorCode,
    /// 0 = the broker keeps no session.
    pub session_id: i32,
    pub partitions: Vec<ConsumerFetchedPartition>,
}

#[derive(Debug)]
pub struct ConsumerFetchedPartition {
    /// Up to v12.
    pub topic: StrBytes,
    /// From v13 on.
    pub topic_id: Uuid,
    pub index: i32,
    pub error: ErrorCode,
    pub high_watermark: i64,
    pub log_start_offset: i64,
    /// The response has a `DivergingEpoch`.
    pub is_diverging: bool,
    /// The id and the epoch of the leader, if the broker knows a later one (KIP-951).
    pub current_leader: Option<(i32, i32)>,
    /// The last batch may be incomplete. Long records share the frame's memory.
    pub records: BytesMut,
}

impl ConsumerFetchResponse {
    /// Decodes a frame behind its correlation id.
    pub fn parse(version: i16, mut frame: BytesMut) -> Result<ConsumerFetchResponse, ShapeError> {
        let mut reader = Reader::new(&frame, Encoding::of(version, FLEXIBLE_SINCE));
        let (mut response, ranges) = read(version, &mut reader).map_err(|source| ShapeError::Malformed {
            api: "Fetch",
            version,
            field: "Responses",
            source,
        })?;
        // The ranges ascend, so each one is behind the last split.
        let (mut taken, frame_bytes) = (0, frame.len());
        for (at, range) in ranges {
            drop(frame.split_to(range.start - taken));
            response.partitions[at].records = without_frame(frame.split_to(range.len()), frame_bytes);
            taken = range.end;
        }
        Ok(response)
    }
}

/// The partitions that have records, by their positions in the response, and where those are in the frame.
type Ranges = Vec<(usize, Range<usize>)>;

/// The least sizes of a topic, a partition and an aborted transaction in any version.
const TOPIC_BYTES_MIN: usize = 3;
const PARTITION_BYTES_MIN: usize = 37;
const TRANSACTION_BYTES: usize = 16;

const DIVERGING_EPOCH_TAG: u32 = 0;
const CURRENT_LEADER_TAG: u32 = 1;

fn read(version: i16, reader: &mut Reader<'_>) -> Result<(ConsumerFetchResponse, Ranges), WireError> {
    reader.end_struct()?; // of the header
    let mut response = ConsumerFetchResponse {
        throttle_time_ms: reader.i32()?,
        error: ErrorCode::from_code(reader.i16()?),
        session_id: reader.i32()?,
        partitions: Vec::new(),
    };
    let mut ranges = Vec::new();
    for _ in 0..reader.array_count(TOPIC_BYTES_MIN)? {
        let (topic, topic_id) = match version >= TOPIC_ID_SINCE {
            true => (StrBytes::new(), reader.uuid()?),
            false => (reader.string()?, Uuid::nil()),
        };
        for _ in 0..reader.array_count(PARTITION_BYTES_MIN)? {
            let (partition, range) = read_partition(version, topic.clone(), topic_id, reader)?;
            ranges.extend(range.map(|range| (response.partitions.len(), range)));
            response.partitions.push(partition);
        }
        reader.end_struct()?;
    }
    reader.end_struct()?;
    Ok((response, ranges))
}

fn read_partition(
    version: i16,
    topic: StrBytes,
    topic_id: Uuid,
    reader: &mut Reader<'_>,
) -> Result<(ConsumerFetchedPartition, Option<Range<usize>>), WireError> {
    let mut partition = ConsumerFetchedPartition {
        topic,
        topic_id,
        index: reader.i32()?,
        error: ErrorCode::from_code(reader.i16()?),
        high_watermark: reader.i64()?,
        log_start_offset: -1,
        is_diverging: false,
        current_leader: None,
        records: BytesMut::new(),
    };
    let _last_stable_offset = reader.i64()?;
    partition.log_start_offset = reader.i64()?;
    for _ in 0..reader.nullable_array_count(TRANSACTION_BYTES)?.unwrap_or(0) {
        reader.take(TRANSACTION_BYTES)?;
        reader.end_struct()?;
    }
    if version >= 11 {
        let _preferred_read_replica = reader.i32()?;
    }
    let range = reader.nullable_bytes_range()?.filter(|range| !range.is_empty());
    // Some brokers send these fields with their defaults of -1.
    reader.tagged_fields(|tag, reader| {
        match tag {
            DIVERGING_EPOCH_TAG => {
                let (epoch, _end_offset) = (reader.i32()?, reader.i64()?);
                partition.is_diverging = epoch >= 0;
            }
            CURRENT_LEADER_TAG => {
                let (id, epoch) = (reader.i32()?, reader.i32()?);
                partition.current_leader = (id >= 0).then_some((id, epoch));
            }
            _ => return Ok(Tag::Unknown),
        }
        reader.end_struct()?;
        Ok(Tag::Known)
    })?;
    Ok((partition, range))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kafka_protocol::messages::fetch_response::{
        EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, PartitionData,
    };
    use kafka_protocol::messages::{BrokerId, FetchResponse, TopicName};

    use super::*;
    use crate::message::encode_response;

    static LONG: [u8; 5000] = [7; 5000];

    /// A response that another implementation has encoded.
    fn frame(version: i16) -> BytesMut {
        let partition = |index: i32, records: &'static [u8]| {
            PartitionData::default()
                .with_partition_index(index)
                .with_high_watermark(10)
                .with_log_start_offset(1)
                .with_records(Some(Bytes::from_static(records)))
        };
        let mut hinted = partition(1, b"");
        if version >= FLEXIBLE_SINCE {
            hinted = hinted
                .with_diverging_epoch(EpochEndOffset::default().with_epoch(3).with_end_offset(30))
                .with_current_leader(
                    LeaderIdAndEpoch::default()
                        .with_leader_id(BrokerId(2))
                        .with_leader_epoch(4),
                );
        }
        let topic = FetchableTopicResponse::default()
            .with_topic(TopicName("orders".into()))
            .with_topic_id(Uuid::from_u128(9))
            .with_partitions(vec![partition(0, b"short"), hinted, partition(2, &LONG)]);
        let response = FetchResponse::default()
            .with_throttle_time_ms(8)
            .with_session_id(5)
            .with_responses(vec![topic]);
        BytesMut::from(&encode_response(version, 21, &response).unwrap()[8..])
    }

    /// Breaks in production: a mirror appends the records of another partition, or copies every byte once more.
    #[test]
    fn every_version_is_read_without_copying_long_records() {
        for version in 10..=18 {
            let frame = frame(version);
            let memory = frame.as_ptr_range();
            let response = ConsumerFetchResponse::parse(version, frame).unwrap();
            assert_eq!((response.throttle_time_ms, response.session_id), (8, 5));
            let [short, hinted, long] = &response.partitions[..] else {
                panic!("v{version}: {response:?}");
            };
            assert_eq!(
                (&short.records[..], &long.records[..]),
                (&b"short"[..], &LONG[..])
            );
            assert!(memory.contains(&long.records.as_ptr()));
            assert_eq!(
                (long.index, long.high_watermark, long.log_start_offset),
                (2, 10, 1)
            );
            match version >= TOPIC_ID_SINCE {
                true => assert_eq!(long.topic_id, Uuid::from_u128(9)),
                false => assert_eq!(long.topic.as_str(), "orders"),
            }
            let has_tags = version >= FLEXIBLE_SINCE;
            assert_eq!(
                (hinted.is_diverging, hinted.current_leader),
                (has_tags, has_tags.then_some((2, 4)))
            );
            assert!(!short.is_diverging && hinted.records.is_empty());
        }
    }

    /// Breaks in production: a broken source stops the broker.
    #[test]
    fn a_truncated_response_is_an_error() {
        for version in [10, 12, 17] {
            let frame = frame(version);
            for end in 0..frame.len() {
                assert!(ConsumerFetchResponse::parse(version, BytesMut::from(&frame[..end])).is_err());
            }
        }
    }
}
