//! One Fetch response, as a mirror reads it from a broker of another cluster: it is rejected or decoded. Of a decoded response, the
//! rules of the copy append only whole batches that begin at or after the log end.
//!
//! Input: a byte that selects the version, a byte that is the end of the mirror's log, then the frame behind its correlation id.

use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use engine::batch::Batches;
use kafka_protocol::messages::FetchResponse;
use kafka_protocol::protocol::Decodable;
use mirror::copy::{Action, Leadership, LogFacts, MirrorLog, PartitionCopy, Response};
use net::fetch::{ConsumerFetchResponse, ConsumerFetchedPartition, TOPIC_ID_SINCE};
use net::message::encode_response;
use reactor::Instant;
use types::{ErrorCode, LeaderEpoch, Offset, Timestamp};
use uuid::Uuid;

/// The versions of Fetch that a mirror sends.
pub(crate) const VERSIONS: RangeInclusive<u8> = 10..=18;
pub(crate) const FLEXIBLE_SINCE: i16 = 12;

const SOURCE_EPOCH: LeaderEpoch = LeaderEpoch(2);
const MIRROR_EPOCH: LeaderEpoch = LeaderEpoch(1_002);

pub fn run(data: &[u8]) {
    let Some((&[selector, end], frame)) = data.split_first_chunk::<2>() else {
        return;
    };
    let version = i16::from(VERSIONS.start() + selector % (VERSIONS.end() - VERSIONS.start() + 1));
    let Ok(response) = ConsumerFetchResponse::parse(version, BytesMut::from(frame)) else {
        return;
    };
    // kafka-protocol allocates by unchecked lengths, also within tagged fields that the mirror skips. So it gets no flexible frame.
    if version < FLEXIBLE_SINCE {
        let decoded = FetchResponse::decode(&mut Bytes::copy_from_slice(frame), version);
        let expected = decoded.expect("kafka-protocol decodes what the mirror accepts");
        assert_same(version, &response, &expected);
        compare_flexible_versions(expected);
    }
    for fetched in &response.partitions {
        pass_to_rules(Offset(end.into()), fetched);
    }
}

/// Fills the fields that classic versions lack from other fields of the input, and has kafka-protocol encode the response.
fn compare_flexible_versions(mut expected: FetchResponse) {
    for (id, topic) in (1..).zip(&mut expected.responses) {
        topic.topic_id = Uuid::from_u128(id);
        for partition in &mut topic.partitions {
            partition.diverging_epoch.epoch = partition.last_stable_offset as i32;
            partition.current_leader.leader_id = partition.preferred_read_replica;
            partition.current_leader.leader_epoch = partition.high_watermark as i32;
        }
    }
    for version in FLEXIBLE_SINCE..=i16::from(*VERSIONS.end()) {
        let frame = encode_response(version, 0, &expected).expect("the version has all fields");
        let response = ConsumerFetchResponse::parse(version, BytesMut::from(&frame[8..]));
        assert_same(version, &response.expect("a valid response"), &expected);
    }
}

fn assert_same(version: i16, response: &ConsumerFetchResponse, expected: &FetchResponse) {
    assert_eq!(response.throttle_time_ms, expected.throttle_time_ms);
    assert_eq!(response.error, ErrorCode::from_code(expected.error_code));
    assert_eq!(response.session_id, expected.session_id);
    let mut partitions = response.partitions.iter();
    for topic in &expected.responses {
        for partition in &topic.partitions {
            let fetched = partitions.next().expect("no partition is missing");
            match version >= TOPIC_ID_SINCE {
                true => assert_eq!(fetched.topic_id, topic.topic_id),
                false => assert_eq!(fetched.topic, topic.topic.0),
            }
            assert_eq!(fetched.index, partition.partition_index);
            assert_eq!(fetched.error, ErrorCode::from_code(partition.error_code));
            assert_eq!(fetched.high_watermark, partition.high_watermark);
            assert_eq!(fetched.log_start_offset, partition.log_start_offset);
            assert_eq!(fetched.is_diverging, partition.diverging_epoch.epoch >= 0);
            let leader = &partition.current_leader;
            let hint = (leader.leader_id.0 >= 0).then_some((leader.leader_id.0, leader.leader_epoch));
            assert_eq!(fetched.current_leader, hint);
            let records: &[u8] = partition.records.as_deref().unwrap_or_default();
            assert_eq!(&fetched.records[..], records);
        }
    }
    assert!(partitions.next().is_none(), "no partition is added");
}

/// Passes the partition to a mirror whose log ends at `end`, and checks the actions.
fn pass_to_rules(end: Offset, fetched: &ConsumerFetchedPartition) {
    let (now, log) = (Instant::default(), CompactedLog { end });
    let leadership = Leadership {
        leader_epoch: MIRROR_EPOCH,
        source_topic_id: Uuid::nil(),
        created_ms: 0,
        may_be_adopted: false,
    };
    let mut copy = PartitionCopy::new(now, 0, leadership, None);
    copy.handle_log(LogFacts {
        start: Offset::ZERO,
        end,
        last_epoch: log
            .end_of_epoch(SOURCE_EPOCH)
            .map_or(LeaderEpoch::NONE, |(epoch, _)| epoch),
    });
    copy.handle_last_timestamp(Timestamp(0));
    copy.handle_route(now, Uuid::nil(), SOURCE_EPOCH);
    let response = match fetched.error {
        ErrorCode::None if fetched.is_diverging => Response::Diverging,
        ErrorCode::None => Response::Fetched {
            high_watermark: Offset(fetched.high_watermark),
            log_start: Offset(fetched.log_start_offset),
        },
        code => Response::Refused(code),
    };
    copy.handle_response(now, response, &fetched.records, Some(&log))
        .expect("the rules have the log");
    while let Some(action) = copy.poll_action() {
        match action {
            Action::Append(bytes) => check_appended(end, &fetched.records[bytes]),
            Action::FollowStart(start) => assert!(start <= end, "the log start stays within the log"),
            Action::StartEmptyAt(_) => assert!(!log.has_had_records(), "no response erases records"),
            Action::AwaitReplicas(_) | Action::RaiseEpochs(_) | Action::Stop(_) | Action::PauseUntil(_) => {}
        }
    }
}

/// The log checks the CRCs and the order of the later batches.
fn check_appended(end: Offset, records: &[u8]) {
    assert!(!records.is_empty(), "an append has a batch");
    for (position, batch) in Batches::new(records).enumerate() {
        let batch = batch.expect("only whole batches are appended");
        let least = if position == 0 { end } else { Offset::ZERO };
        assert!(batch.base_offset() >= least, "no offset is used twice");
        assert!(batch.leader_epoch() < MIRROR_EPOCH, "the mirror's epoch leads");
    }
}

/// A log whose records from offset 0 to `end` all have [`SOURCE_EPOCH`].
struct CompactedLog {
    end: Offset,
}

impl MirrorLog for CompactedLog {
    fn has_had_records(&self) -> bool {
        self.end > Offset::ZERO
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        (self.has_had_records() && epoch >= SOURCE_EPOCH).then_some((SOURCE_EPOCH, self.end))
    }

    fn tiered_end(&self) -> Option<Offset> {
        None
    }

    fn delete_retention(&self) -> Option<Duration> {
        Some(Duration::from_secs(60))
    }
}
