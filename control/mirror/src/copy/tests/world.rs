//! A source that answers as Kafka does, a mirror's log, and the rules between them.

use std::time::Duration;

use config::MirrorStop;
use engine::batch::{Batch, BatchBuilder, Batches};
use engine::format::epoch_cache::EpochCache;
use reactor::Instant;
use types::{ErrorCode, LeaderEpoch, Offset, Timestamp};
use uuid::Uuid;

use crate::copy::{
    Action, Leadership, LogFacts, MirrorLog, PartitionCopy, Response, SourceRequest, Truncation,
};

pub const TOPIC_ID: Uuid = Uuid::from_u128(1);
const OWN_EPOCH: LeaderEpoch = LeaderEpoch(1_000);
const CREATED_MS: i64 = 1_000_000;
const STEP: Duration = Duration::from_millis(100);

pub fn view(batch: &[u8]) -> Batch<'_> {
    Batch::only(batch).unwrap()
}

#[derive(Default)]
pub struct Source {
    pub topic_id: Uuid,
    pub epoch: LeaderEpoch,
    pub start: Offset,
    pub end: Offset,
    pub batches: Vec<Vec<u8>>,
    epochs: EpochCache,
}

impl Source {
    pub fn new(topic_id: Uuid, epoch: LeaderEpoch) -> Source {
        let mut source = Source {
            topic_id,
            epoch,
            ..Source::default()
        };
        source.epochs.assign(epoch, Offset::ZERO);
        source
    }

    /// A new leader, which lacks the last `lost_count` batches.
    pub fn elect(&mut self, lost_count: usize) {
        self.lose(lost_count);
        self.epoch = LeaderEpoch(self.epoch.0 + 1);
        self.epochs.assign(self.epoch, self.end);
    }

    pub fn lose(&mut self, count: usize) {
        for _ in 0..count {
            if let Some(lost) = self.batches.pop_if(|last| view(last).base_offset() >= self.start) {
                self.end = view(&lost).base_offset();
            }
        }
    }

    pub fn delete_before(&mut self, offset: i64) {
        self.start = Offset(offset).clamp(self.start, self.end);
        self.batches
            .retain(|batch| view(batch).next_offset() > self.start);
        self.epochs.truncate_from_start(self.start);
    }

    /// A fetch gets two batches and a part of the third.
    fn answer(&self, ask: SourceRequest) -> (Response, Vec<u8>) {
        let position = match ask {
            SourceRequest::Fetch(position) => position,
            SourceRequest::Offsets => {
                let (start, end) = (self.start, self.end);
                return (Response::Offsets { start, end }, Vec::new());
            }
            SourceRequest::EpochEnd(asked) => {
                let found = self.epochs.end_offset_of(asked, self.end);
                let (epoch, end) = found.unwrap_or((LeaderEpoch::NONE, Offset::NONE));
                return (Response::EpochEnd { epoch, end }, Vec::new());
            }
        };
        let out_of_range = (Response::Refused(ErrorCode::OffsetOutOfRange), Vec::new());
        match self.epochs.end_offset_of(position.last_epoch, self.end) {
            _ if position.offset < self.start => return out_of_range,
            Some((epoch, end)) if epoch < position.last_epoch || end < position.offset => {
                return (Response::Diverging, Vec::new());
            }
            None if position.last_epoch.is_some() || position.offset > self.end => return out_of_range,
            _ => {}
        }
        let mut batches = self
            .batches
            .iter()
            .filter(|batch| view(batch).next_offset() > position.offset);
        let mut records: Vec<u8> = batches.by_ref().take(2).flatten().copied().collect();
        records.extend(batches.take(1).flat_map(|batch| &batch[..40]));
        let fetched = Response::Fetched {
            high_watermark: self.end,
            log_start: self.start,
        };
        (fetched, records)
    }
}

#[derive(Default)]
pub struct Log {
    pub start: Offset,
    pub end: Offset,
    pub batches: Vec<Vec<u8>>,
    pub has_had_records: bool,
    pub tiered_end: Option<Offset>,
    pub delete_retention: Option<Duration>,
}

impl MirrorLog for Log {
    fn has_had_records(&self) -> bool {
        self.has_had_records
    }

    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let mut epochs = EpochCache::default();
        for batch in &self.batches {
            epochs.assign(view(batch).leader_epoch(), view(batch).base_offset());
        }
        epochs.end_offset_of(epoch, self.end)
    }

    fn tiered_end(&self) -> Option<Offset> {
        self.tiered_end
    }

    fn delete_retention(&self) -> Option<Duration> {
        self.delete_retention
    }
}

impl Log {
    fn facts(&self) -> LogFacts {
        LogFacts {
            start: self.start,
            end: self.end,
            last_epoch: self
                .batches
                .last()
                .map_or(LeaderEpoch::NONE, |last| view(last).leader_epoch()),
        }
    }

    pub fn truncate(&mut self, truncation: Truncation) {
        let (kept_end, empty_at) = match truncation {
            Truncation::To(end) => (end, end),
            Truncation::StartOverAt(start) => (Offset::ZERO, start),
            Truncation::CopyAnew { .. } => (Offset::ZERO, Offset::ZERO),
        };
        self.batches.retain(|batch| view(batch).next_offset() <= kept_end);
        match self.batches.last() {
            Some(last) => self.end = view(last).next_offset(),
            None => (self.start, self.end, self.has_had_records) = (empty_at, empty_at, false),
        }
    }
}

pub struct World {
    pub now: Instant,
    pub fetch_version: i16,
    pub source: Source,
    pub log: Log,
    pub copy: PartitionCopy,
    /// The high watermark stays at 0.
    pub has_stuck_follower: bool,
    /// The actions that change no log.
    pub actions: Vec<Action>,
}

const LEADERSHIP: Leadership = Leadership {
    leader_epoch: OWN_EPOCH,
    source_topic_id: TOPIC_ID,
    created_ms: CREATED_MS,
    may_be_adopted: false,
};

impl World {
    pub fn new() -> World {
        let mut world = World {
            now: Instant::default(),
            fetch_version: 16,
            source: Source::new(TOPIC_ID, LeaderEpoch(0)),
            log: Log::default(),
            copy: PartitionCopy::new(Instant::default(), CREATED_MS, LEADERSHIP, None),
            has_stuck_follower: false,
            actions: Vec::new(),
        };
        world.elect();
        world
    }

    fn wall_ms(&self) -> i64 {
        CREATED_MS + (self.now.as_nanos() / 1_000_000) as i64
    }

    /// Another broker leads the mirror, and knows only the log.
    pub fn elect(&mut self) {
        self.copy = PartitionCopy::new(self.now, self.wall_ms(), LEADERSHIP, None);
        self.copy.handle_log(self.log.facts());
        let last = self.log.batches.last();
        self.copy
            .handle_last_timestamp(last.map_or(Timestamp::NONE, |last| view(last).max_timestamp()));
    }

    /// The link is paused for this time.
    pub fn pause(&mut self, duration: Duration) {
        self.copy = PartitionCopy::new(self.now, self.wall_ms(), LEADERSHIP, Some(&self.copy));
        self.copy.handle_log(self.log.facts());
        self.now += duration;
    }

    /// The source gets batches of ten records. Their values differ from those of other epochs and topics.
    pub fn produce(&mut self, batch_count: usize) {
        for _ in 0..batch_count {
            let value = format!("{} {}", self.source.topic_id, self.source.epoch);
            let mut batch = BatchBuilder::new(self.source.end).leader_epoch(self.source.epoch);
            for _ in 0..10 {
                batch.append(Timestamp(self.wall_ms()), None, Some(value.as_bytes()));
            }
            self.source.end = batch.next_offset();
            self.source.batches.push(batch.build().unwrap().to_vec());
        }
    }

    /// Each step is one request.
    pub fn run(&mut self, step_count: usize) {
        for _ in 0..step_count {
            self.now += STEP;
            match self.copy.ask(self.fetch_version) {
                None => {
                    self.copy
                        .handle_route(self.now, self.source.topic_id, self.source.epoch);
                    self.execute(&[]);
                }
                Some(_) if self.copy.source().0 != self.source.topic_id => {
                    self.respond(Response::Refused(ErrorCode::UnknownTopicId), &[])
                }
                Some(_) if self.copy.source().1 != self.source.epoch => {
                    self.respond(Response::Refused(ErrorCode::FencedLeaderEpoch), &[])
                }
                Some(ask) => {
                    let (response, records) = self.source.answer(ask);
                    self.respond(response, &records);
                }
            }
            self.truncate(false);
        }
    }

    pub fn respond(&mut self, response: Response, records: &[u8]) {
        self.copy
            .handle_response(self.now, response, records, Some(&self.log))
            .unwrap();
        if self.execute(records) {
            self.respond(response, records);
        }
    }

    /// Returns whether the rules had a truncation.
    pub fn truncate(&mut self, is_permitted: bool) -> bool {
        let Some(truncation) = self.copy.truncation(is_permitted) else {
            return false;
        };
        assert!(is_permitted, "no deletion: {truncation:?} was not permitted");
        self.log.truncate(truncation);
        self.elect();
        true
    }

    /// Returns whether the log has started anew.
    fn execute(&mut self, records: &[u8]) -> bool {
        let mut has_started = false;
        while let Some(action) = self.copy.poll_action() {
            match action {
                Action::Append(bytes) => self.append(&records[bytes]),
                Action::StartEmptyAt(start) => {
                    assert!(!self.log.has_had_records, "no deletion: the log has had records");
                    self.log.truncate(Truncation::StartOverAt(start));
                    self.copy.handle_log(self.log.facts());
                    has_started = true;
                }
                Action::FollowStart(start) => {
                    assert!(
                        start <= self.log.end.min(self.source.start),
                        "no deletion: log start {start}"
                    );
                    self.log.start = start;
                    self.log.batches.retain(|batch| view(batch).next_offset() > start);
                }
                action => self.actions.push(action),
            }
        }
        has_started
    }

    fn append(&mut self, records: &[u8]) {
        assert_eq!(
            self.source.topic_id, TOPIC_ID,
            "one source: records of another topic"
        );
        if self.log.delete_retention.is_none() {
            let mut held = self
                .log
                .batches
                .iter()
                .filter(|batch| view(batch).next_offset() > self.source.start);
            assert!(
                held.all(|batch| self.source.batches.contains(batch)),
                "prefix: the source lacks a batch"
            );
        }
        let high_watermark = if self.has_stuck_follower {
            Offset::ZERO
        } else {
            self.log.end
        };
        for batch in Batches::new(records).map(Result::unwrap) {
            assert!(batch.base_offset() >= self.log.end);
            (self.log.end, self.log.has_had_records) = (batch.next_offset(), true);
            self.log.batches.push(batch.bytes().to_vec());
        }
        self.copy
            .handle_appended(self.now, self.log.facts(), high_watermark);
    }

    pub fn assert_equal(&self) {
        assert_eq!(self.copy.stop(), None::<MirrorStop>);
        assert_eq!(
            (self.log.start, self.log.end),
            (self.source.start, self.source.end)
        );
        assert_eq!(self.log.batches, self.source.batches);
        assert!(self.copy.is_verified() && self.copy.problem(self.now).is_none());
    }
}
