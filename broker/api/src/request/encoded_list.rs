//! A long list of a response, encoded entry by entry. A handler can then pause between entries, and never holds them all.

use std::marker::PhantomData;

use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::{Encodable, HeaderVersion};
use net::connection::Reply;
use net::message::EncodeError;
use net::messages::Throttled;

use super::{Call, Outcome};

/// The length of a frame, and of a list in the classic encoding.
const LENGTH_BYTES: usize = size_of::<u32>();

pub struct EncodedList<E> {
    version: i16,
    count: u32,
    bytes: BytesMut,
    entry: PhantomData<E>,
}

impl<E: Encodable> EncodedList<E> {
    pub fn new(version: i16) -> EncodedList<E> {
        EncodedList {
            version,
            count: 0,
            bytes: BytesMut::new(),
            entry: PhantomData,
        }
    }

    pub fn push(&mut self, entry: &E) -> Result<(), EncodeError> {
        self.count += 1;
        let encoded = entry.encode(&mut self.bytes, self.version);
        encoded.map_err(|error| EncodeError {
            version: self.version,
            reason: format!("{error:#}"),
        })
    }

    /// Like [`EncodedList::push`], for an entry with a long list of its own. `entry` puts the items that it gets into the place of `list`.
    pub fn push_with_list<I: Encodable + Default>(
        &mut self,
        list: &EncodedList<I>,
        entry: impl Fn(Vec<I>) -> E,
    ) -> Result<(), EncodeError> {
        let (mut empty, mut single) = (EncodedList::new(self.version), EncodedList::new(self.version));
        empty.push(&entry(Vec::new()))?;
        single.push(&entry(vec![I::default()]))?;
        self.count += 1;
        list.splice(&empty.bytes, &single.bytes, &mut self.bytes);
        Ok(())
    }

    /// Puts the list into the frame `empty`. The frame `single` has one entry.
    fn insert(&self, empty: &[u8], single: &[u8]) -> Bytes {
        let mut frame = BytesMut::with_capacity(LENGTH_BYTES + empty.len() + self.bytes.len());
        frame.put_u32(0);
        self.splice(&empty[LENGTH_BYTES..], &single[LENGTH_BYTES..], &mut frame);
        let length = (frame.len() - LENGTH_BYTES) as u32;
        frame[..LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
        frame.freeze()
    }

    /// Appends the structure `empty` to `output`, with the list in it. The structure `single` has one entry, so the two first differ in
    /// the last byte of the list's length: 0 against 1 in the classic encoding, and 1 against 2 in the flexible one.
    fn splice(&self, empty: &[u8], single: &[u8], output: &mut BytesMut) {
        let common = empty.iter().zip(single).take_while(|(one, other)| one == other);
        let (head, tail) = empty.split_at(common.count() + 1);
        if head.ends_with(&[0]) {
            output.put_slice(&head[..head.len() - LENGTH_BYTES]);
            output.put_u32(self.count);
        } else {
            output.put_slice(&head[..head.len() - 1]);
            let mut varint = self.count + 1;
            while varint >= 0x80 {
                output.put_u8(varint as u8 | 0x80);
                varint >>= 7;
            }
            output.put_u8(varint as u8);
        }
        output.put_slice(&self.bytes);
        output.put_slice(tail);
    }
}

impl Call {
    /// Like [`Call::reply`]. `response` puts the entries that it gets into the place of `list`.
    pub fn reply_with_list<E, T>(&self, list: &EncodedList<E>, response: impl Fn(Vec<E>) -> T) -> Outcome
    where
        E: Encodable + Default,
        T: Encodable + HeaderVersion + Throttled,
    {
        let throttle_time_ms = self.context.throttle_time_ms();
        let empty = self.encode(&response(Vec::new()), throttle_time_ms)?;
        let single = self.encode(&response(vec![E::default()]), throttle_time_ms)?;
        Ok(Reply::from(list.insert(&empty, &single)))
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::MetadataResponse;
    use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
    use net::message::encode_response;

    use super::*;

    /// Breaks in production: clients of some version cannot parse the metadata of a cluster with many topics.
    #[test]
    fn the_frame_is_that_of_the_whole_response() {
        for version in 0..=13 {
            let frame = |topics| {
                let response = MetadataResponse::default().with_topics(topics);
                encode_response(version, 7, &response).unwrap()
            };
            let (empty, single) = (frame(Vec::new()), frame(vec![MetadataResponseTopic::default()]));
            for count in [0, 1, 126, 127, 20_000] {
                let topics = (0..count).map(|code| MetadataResponseTopic::default().with_error_code(code));
                let topics: Vec<_> = topics.collect();
                let mut list = EncodedList::new(version);
                for topic in &topics {
                    list.push(topic).unwrap();
                }
                assert_eq!(list.insert(&empty, &single), frame(topics), "{version} {count}");
            }
        }
    }

    /// Breaks in production: clients of some version cannot parse the metadata of a topic with many partitions.
    #[test]
    fn an_entry_with_a_list_is_encoded_as_the_whole_entry() {
        let topic = |partitions| {
            let topic = MetadataResponseTopic::default().with_error_code(1);
            topic.with_is_internal(true).with_partitions(partitions)
        };
        for version in 0..=13 {
            let (mut whole, mut spliced) = (EncodedList::new(version), EncodedList::new(version));
            for count in [0, 1, 126, 127, 20_000] {
                let partition = |index| MetadataResponsePartition::default().with_partition_index(index);
                whole.push(&topic((0..count).map(partition).collect())).unwrap();
                let mut partitions = EncodedList::new(version);
                for index in 0..count {
                    partitions.push(&partition(index)).unwrap();
                }
                spliced.push_with_list(&partitions, topic).unwrap();
                assert_eq!(
                    (spliced.count, &spliced.bytes),
                    (whole.count, &whole.bytes),
                    "{version} {count}"
                );
            }
        }
    }
}
