//! ProduceRequest. Each partition owns its records exclusively, so that they can be patched in place.
//!
//! Long records are split off the frame without a copy: they share its allocation, which lives as long as any of them.
//! Short records and names are copied, so that they do not keep it.

use std::ops::Range;

use bytes::{Buf, BufMut, BytesMut};
use kafka_protocol::protocol::StrBytes;
use reactor::SendChunk;
use uuid::Uuid;

use super::{FLEXIBLE_SINCE, TOPIC_ID_SINCE};
use crate::frame::{interleave, leave_frame};
use crate::header::RequestHeader;
use crate::shape::ShapeError;
use crate::wire::{Encoding, Reader, WireError, Writer};

#[derive(Debug, Default)]
pub struct ProduceRequest {
    pub transactional_id: Option<StrBytes>,
    /// 0, 1 or -1 (all). The handler rejects other values.
    pub acks: i16,
    pub timeout_ms: i32,
    pub topics: Vec<ProduceTopic>,
}

/// The records for one topic. Requests have its name up to v12, and its id since v13.
#[derive(Debug, Default)]
pub struct ProduceTopic {
    pub name: StrBytes,
    pub topic_id: Uuid,
    pub partitions: Vec<ProducePartition>,
}

#[derive(Debug, Default)]
pub struct ProducePartition {
    pub index: i32,
    /// Exclusively owned: base offset and leader epoch are patched in place.
    pub records: Option<BytesMut>,
}

impl ProduceRequest {
    pub const VERSION_MIN: i16 = 3;
    pub const VERSION_MAX: i16 = 13;

    /// Decodes the body of a Produce request. Bytes after the message are ignored.
    pub fn parse(version: i16, body: BytesMut) -> Result<ProduceRequest, ShapeError> {
        Self::parse_counting(version, body, usize::MAX).map(|(request, _)| request)
    }

    /// Like [`ProduceRequest::parse`], and counts the elements of all arrays. It fails before it allocates for more than
    /// `count_max`.
    pub fn parse_counting(
        version: i16,
        body: BytesMut,
        count_max: usize,
    ) -> Result<(ProduceRequest, usize), ShapeError> {
        if !(Self::VERSION_MIN..=Self::VERSION_MAX).contains(&version) {
            return Err(ShapeError::UnsupportedVersion {
                api: "Produce",
                version,
            });
        }
        let mut long = Vec::new();
        let mut reader = Reader::new(&body, Encoding::of(version, FLEXIBLE_SINCE));
        let counted = reader.counting_elements(count_max, |reader| read(version, reader, &body, &mut long));
        let (mut request, count) = counted.map_err(|source| ShapeError::Malformed {
            api: "Produce",
            version,
            field: "TopicData",
            source,
        })?;
        let (mut rest, mut at) = (body, 0);
        for LongRecords {
            topic,
            partition,
            range,
        } in long
        {
            rest.advance(range.start - at);
            request.topics[topic].partitions[partition].records = Some(rest.split_to(range.len()));
            at = range.end;
        }
        Ok((request, count))
    }

    /// Encodes the request as a frame, without copying the records.
    pub fn to_pieces(self, version: i16, header: &RequestHeader) -> Vec<SendChunk> {
        let encoding = Encoding::of(version, FLEXIBLE_SINCE);
        let mut head = BytesMut::with_capacity(256);
        head.put_i32(0);
        header.write(encoding, &mut head);
        let mut out = Writer::new(head, encoding);
        let mut cuts = Vec::new();
        out.nullable_string(self.transactional_id.as_deref());
        out.i16(self.acks);
        out.i32(self.timeout_ms);
        out.length(Some(self.topics.len()));
        for topic in self.topics {
            if version >= TOPIC_ID_SINCE {
                out.uuid(topic.topic_id);
            } else {
                out.string(&topic.name);
            }
            out.length(Some(topic.partitions.len()));
            for partition in topic.partitions {
                out.i32(partition.index);
                out.length(partition.records.as_ref().map(|records| records.len()));
                if let Some(records) = partition.records {
                    cuts.push((out.get_ref().len(), vec![SendChunk::Bytes(records.freeze())]));
                }
                out.end_struct();
            }
            out.end_struct();
        }
        out.end_struct();
        interleave(out.into_inner(), cuts)
    }
}

/// Records that stay in the frame: the positions of their topic and partition in the request, and their bytes.
struct LongRecords {
    topic: usize,
    partition: usize,
    range: Range<usize>,
}

/// Reads all but the long records. The frame can be split only when the reader has finished with it.
fn read(
    version: i16,
    reader: &mut Reader<'_>,
    body: &[u8],
    long: &mut Vec<LongRecords>,
) -> Result<ProduceRequest, WireError> {
    let transactional_id = read_name(reader)?;
    let acks = reader.i16()?;
    let timeout_ms = reader.i32()?;
    // a topic takes at least a name or an id and a count, a partition an index and a length
    let topic_count = reader.array_count(2)?;
    let mut topics = Vec::with_capacity(topic_count);
    for topic in 0..topic_count {
        let at = reader.position();
        let (name, topic_id) = if version >= TOPIC_ID_SINCE {
            (StrBytes::new(), reader.uuid()?)
        } else {
            (
                read_name(reader)?.ok_or(WireError::UnexpectedNull { at })?,
                Uuid::nil(),
            )
        };
        let partition_count = reader.array_count(5)?;
        let mut partitions = Vec::with_capacity(partition_count);
        for partition in 0..partition_count {
            let index = reader.i32()?;
            let records = match reader.nullable_bytes_range()? {
                Some(range) if leave_frame(range.len(), body.len()) => Some(BytesMut::from(&body[range])),
                Some(range) => {
                    long.push(LongRecords {
                        topic,
                        partition,
                        range,
                    });
                    None
                }
                None => None,
            };
            reader.end_struct()?;
            partitions.push(ProducePartition { index, records });
        }
        reader.end_struct()?;
        topics.push(ProduceTopic {
            name,
            topic_id,
            partitions,
        });
    }
    reader.end_struct()?;
    Ok(ProduceRequest {
        transactional_id,
        acks,
        timeout_ms,
        topics,
    })
}

fn read_name(reader: &mut Reader<'_>) -> Result<Option<StrBytes>, WireError> {
    let name = reader.nullable_str()?;
    Ok(name.map(|name| StrBytes::from_string(name.to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::set_frame_length;
    use bytes::Bytes;
    use kafka_protocol::messages::ProduceRequest as Theirs;
    use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use kafka_protocol::protocol::Encodable;

    static LONG: [u8; 5000] = [b'a'; 5000];

    fn theirs(version: i16) -> Theirs {
        let partition = |index: i32, records: Option<&'static [u8]>| {
            PartitionProduceData::default()
                .with_index(index)
                .with_records(records.map(Bytes::from_static))
        };
        let topic = |name: &'static str, id: u128, partitions| {
            let topic = TopicProduceData::default().with_partition_data(partitions);
            if version >= 13 {
                topic.with_topic_id(Uuid::from_u128(id))
            } else {
                topic.with_name(StrBytes::from_static_str(name).into())
            }
        };
        Theirs::default()
            .with_transactional_id(Some(StrBytes::from_static_str("tx").into()))
            .with_acks(-1)
            .with_timeout_ms(1500)
            .with_topic_data(vec![
                topic(
                    "first",
                    1,
                    vec![
                        partition(0, Some(&LONG)),
                        partition(7, None),
                        partition(1, Some(b"bb")),
                    ],
                ),
                topic("none", 2, vec![]),
                topic("second", 3, vec![partition(3, Some(b""))]),
            ])
    }

    #[test]
    fn every_version_is_read_and_long_records_are_not_copied() {
        for version in 3..=13 {
            let mut body = BytesMut::new();
            theirs(version).encode(&mut body, version).unwrap();
            body.extend_from_slice(b"ignored");
            let span = body.as_ptr_range();
            let mut request = ProduceRequest::parse(version, body).unwrap();
            assert_eq!(request.transactional_id.as_deref(), Some("tx"));
            assert_eq!((request.acks, request.timeout_ms), (-1, 1500));
            assert_eq!(request.topics.len(), 3);
            let names: Vec<_> = request
                .topics
                .iter()
                .map(|topic| topic.name.to_string())
                .collect();
            let ids: Vec<_> = request
                .topics
                .iter()
                .map(|topic| topic.topic_id.as_u128())
                .collect();
            if version >= 13 {
                assert_eq!(ids, [1, 2, 3]);
            } else {
                assert_eq!(names, ["first", "none", "second"], "v{version}");
            }
            let first = &mut request.topics[0].partitions;
            assert_eq!(first.iter().map(|p| p.index).collect::<Vec<_>>(), [0, 7, 1]);
            assert!(first[1].records.is_none());
            let records = first[0].records.as_mut().unwrap();
            assert!(span.contains(&records.as_ptr()));
            records[0] = b'x'; // patched in place
            assert_eq!((&records[..2], records.len()), (&b"xa"[..], LONG.len()));
            assert_eq!(first[2].records.as_deref(), Some(&b"bb"[..]));
            assert_eq!(request.topics[2].partitions[0].records.as_deref(), Some(&b""[..]));
        }
    }

    #[test]
    fn a_frame_of_pieces_is_the_frame_kafka_protocol_writes() {
        for version in 3..=13 {
            let mut body = BytesMut::new();
            theirs(version).encode(&mut body, version).unwrap();
            let request = ProduceRequest::parse(version, body.clone()).unwrap();
            let header = RequestHeader {
                api_key: 0,
                api_version: version,
                correlation_id: 9,
                client_id: "bench".into(),
            };
            let mut expected = BytesMut::new();
            expected.put_i32(0);
            header.write(Encoding::of(version, 9), &mut expected);
            expected.unsplit(body);
            let length = expected.len() - 4;
            set_frame_length(&mut expected, length);
            let mut sent = BytesMut::new();
            for piece in request.to_pieces(version, &header) {
                let SendChunk::Bytes(bytes) = piece else {
                    panic!("only bytes here")
                };
                sent.extend_from_slice(&bytes);
            }
            assert_eq!(sent, expected, "v{version}");
        }
    }

    /// Breaks in production: the entries of a request take more memory than the broker counts or allows.
    #[test]
    fn entries_are_counted_and_limited() {
        for version in 3..=13 {
            let mut body = BytesMut::new();
            theirs(version).encode(&mut body, version).unwrap();
            let count = crate::shape::count_elements(0, version, &body);
            let counted =
                |max| ProduceRequest::parse_counting(version, body.clone(), max).map(|(_, count)| count);
            assert_eq!((count, counted(count)), (7, Ok(7)), "v{version}");
            assert!(counted(count - 1).is_err(), "v{version}");
        }
    }

    #[test]
    fn truncated_and_lying_requests_are_errors() {
        for version in 3..=13 {
            let mut body = BytesMut::new();
            theirs(version).encode(&mut body, version).unwrap();
            for end in 0..body.len() {
                assert!(
                    ProduceRequest::parse(version, BytesMut::from(&body[..end])).is_err(),
                    "v{version} {end}"
                );
            }
            for at in 0..body.len() {
                for value in [0, 1, 0x7f, 0x80, 0xff] {
                    let mut changed = BytesMut::from(&body[..]);
                    changed[at] = value;
                    let _ = ProduceRequest::parse(version, changed);
                }
            }
        }
    }
}
