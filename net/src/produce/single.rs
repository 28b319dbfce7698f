//! A Produce request for one partition outside of transactions, read and answered without lists. librdkafka sends one partition in each
//! request, and so does Java's producer under a light load.

use std::ops::Range;

use bytes::{Buf, Bytes, BytesMut};
use uuid::Uuid;

use super::response::{ProducePartitionResponse, begin_frame, write_topic_key};
use super::{FLEXIBLE_SINCE, ProduceRequest, TOPIC_ID_SINCE};
use crate::frame::{finish_frame, leave_frame};
use crate::wire::{Encoding, Reader, Writer};

/// The fields of such a request.
#[derive(Debug, PartialEq, Eq)]
pub struct SingleProduce<'a> {
    pub acks: i16,
    pub timeout_ms: i32,
    /// Empty since v13.
    pub name: &'a str,
    /// Nil up to v12.
    pub topic_id: Uuid,
    pub index: i32,
    /// The place of the records in the body.
    pub records: Range<usize>,
}

impl<'a> SingleProduce<'a> {
    /// `None` for any other request, also a malformed one: [`ProduceRequest::parse`] reads those.
    #[inline]
    pub fn parse(version: i16, body: &'a [u8]) -> Option<SingleProduce<'a>> {
        let mut reader = Reader::new(body, Encoding::of(version, FLEXIBLE_SINCE));
        let is_served = (ProduceRequest::VERSION_MIN..=ProduceRequest::VERSION_MAX).contains(&version);
        if !is_served || reader.nullable_str().ok()?.is_some() {
            return None;
        }
        let (acks, timeout_ms) = (reader.i16().ok()?, reader.i32().ok()?);
        reader.array_count(1).ok().filter(|topics| *topics == 1)?;
        let (name, topic_id) = match version {
            TOPIC_ID_SINCE.. => ("", reader.uuid().ok()?),
            _ => (reader.str().ok()?, Uuid::nil()),
        };
        reader.array_count(1).ok().filter(|partitions| *partitions == 1)?;
        let (index, records) = (reader.i32().ok()?, reader.nullable_bytes_range().ok()??);
        // the ends of the partition, the topic and the request
        for _ in 0..3 {
            reader.end_struct().ok()?;
        }
        Some(SingleProduce {
            acks,
            timeout_ms,
            name,
            topic_id,
            index,
            records,
        })
    }

    /// Takes the records out of the body, with the same copies as [`ProduceRequest::parse`].
    pub fn take_records(mut body: BytesMut, records: Range<usize>) -> BytesMut {
        if leave_frame(records.len(), body.len()) {
            return BytesMut::from(&body[records]);
        }
        body.truncate(records.end);
        body.advance(records.start);
        body
    }

    pub fn begin_response(&self, version: i16, correlation_id: i32) -> SingleResponse {
        let mut out = begin_frame(version, correlation_id);
        out.length(Some(1));
        write_topic_key(version, self.name, self.topic_id, &mut out);
        let name = out.get_ref().len() - self.name.len()..out.get_ref().len();
        out.length(Some(1));
        SingleResponse { out, name, version }
    }
}

/// A response that is encoded up to its partition, so the request need not be kept.
#[derive(Debug)]
pub struct SingleResponse {
    out: Writer,
    name: Range<usize>,
    version: i16,
}

impl SingleResponse {
    /// The topic's name in the request.
    pub fn name(&self) -> String {
        String::from_utf8_lossy(&self.out.get_ref()[self.name.clone()]).into_owned()
    }

    /// The frame for a client that is not throttled, and needs no address of another leader.
    pub fn finish(mut self, partition: &ProducePartitionResponse) -> Bytes {
        partition.write(self.version, &mut self.out);
        self.out.end_struct();
        self.out.i32(0); // the throttle time
        self.out.end_struct();
        finish_frame(self.out.into_inner())
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::protocol::StrBytes;
    use reactor::SendChunk;

    use super::*;
    use crate::header::RequestHeader;
    use crate::produce::{ProducePartition, ProduceResponse, ProduceTopic, ProduceTopicResponse};

    fn body(version: i16, record_bytes: usize, change: fn(&mut ProduceRequest)) -> BytesMut {
        let records = Some((0..record_bytes).map(|at| at as u8).collect());
        let topic = ProduceTopic {
            name: StrBytes::from_static_str("orders"),
            topic_id: Uuid::from_u128(7),
            partitions: vec![ProducePartition { index: 5, records }],
        };
        let mut request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: 900,
            topics: vec![topic],
        };
        change(&mut request);
        let header = RequestHeader {
            api_key: 0,
            api_version: version,
            correlation_id: 1,
            client_id: StrBytes::new(),
        };
        let mut frame = BytesMut::new();
        for piece in request.to_pieces(version, &header) {
            let SendChunk::Bytes(bytes) = piece else {
                panic!("a request is in memory")
            };
            frame.extend_from_slice(&bytes);
        }
        frame.advance(4);
        RequestHeader::split_from(&mut frame).unwrap();
        frame
    }

    /// Breaks in production: a producer's records or its response depend on the number of partitions in its request.
    #[test]
    fn it_agrees_with_the_general_request_and_response() {
        for (version, record_bytes) in
            (3..=13).flat_map(|version| [(version, 0), (version, 100), (version, 9_000)])
        {
            let body = body(version, record_bytes, |_| {});
            let single = SingleProduce::parse(version, &body).unwrap();
            let ProduceTopic {
                name,
                topic_id,
                partitions,
            } = ProduceRequest::parse(version, body.clone())
                .unwrap()
                .topics
                .remove(0);
            assert_eq!((single.acks, single.timeout_ms, single.index), (-1, 900, 5));
            assert_eq!((single.name, single.topic_id), (&*name, topic_id));
            let records = SingleProduce::take_records(body.clone(), single.records.clone());
            assert_eq!(Some(records), partitions[0].records);

            let begun = single.begin_response(version, 44);
            assert_eq!(begun.name(), &*name);
            let partitions = vec![ProducePartitionResponse::appended(5, 10, 11, 2)];
            let frame = begun.finish(&partitions[0]);
            let general = ProduceResponse {
                topics: vec![ProduceTopicResponse {
                    name,
                    topic_id,
                    partitions,
                }],
                ..ProduceResponse::default()
            };
            assert_eq!(frame, general.to_frame(version, 44));
        }
    }

    /// Breaks in production: further partitions get no answer, or a transactional id is not authorized.
    #[test]
    fn other_requests_are_left_alone() {
        let changes: [fn(&mut ProduceRequest); 5] = [
            |request| request.transactional_id = Some(StrBytes::new()),
            |request| request.topics.clear(),
            |request| request.topics.push(ProduceTopic::default()),
            |request| request.topics[0].partitions.push(ProducePartition::default()),
            |request| request.topics[0].partitions[0].records = None,
        ];
        for version in 3..=13 {
            for change in changes {
                assert_eq!(SingleProduce::parse(version, &body(version, 100, change)), None);
            }
            let whole = body(version, 100, |_| {});
            assert!((0..whole.len()).all(|end| SingleProduce::parse(version, &whole[..end]).is_none()));
        }
    }
}
