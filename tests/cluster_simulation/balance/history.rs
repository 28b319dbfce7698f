//! Replays the metadata log of the simulated store. It has every image, and the time at which the controller wrote it.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use config::{BalanceChange, MoveMark};
use engine::batch::Batch;
use metadata::controller::{running_mark, running_marks};
use metadata::image::{ClusterImage, ConfigResource, MetadataPosition, TransactionAssembler};
use metadata::record::Record;
use metadata::store::kv::memory::MemoryCluster;
use reactor::Instant;
use types::{BrokerId, ControllerEpoch, TopicIdPartition};

use super::images;

const UNPACKED_BYTES_MAX: usize = 1 << 24;
/// The position of the leader's id in the control record LeaderChange.
const LEADER_AT: usize = 2;
/// A failure lists this many of the last moves.
const MOVES_LISTED: usize = 15;

pub struct History {
    store: MemoryCluster,
    /// The store's number of transactions at the last read.
    transaction_count: u64,
    /// Entries of the log that were read, and are not applied yet.
    unapplied: VecDeque<Vec<u8>>,
    assembler: TransactionAssembler,
    /// One for each batch, after the empty one.
    images: Vec<(Instant, Rc<ClusterImage>)>,
    /// All moves that the balancer has begun, the oldest first.
    pub moves: Vec<Move>,
    pub controller: Option<BrokerId>,
}

#[derive(Clone, Debug)]
pub struct Move {
    pub began: Instant,
    pub key: TopicIdPartition,
    pub mark: MoveMark,
}

impl Move {
    /// The brokers that get a new replica.
    pub fn added(&self) -> Vec<BrokerId> {
        added_by(&self.mark)
    }
}

pub fn added_by(mark: &MoveMark) -> Vec<BrokerId> {
    match &mark.change {
        BalanceChange::Replicas { added, .. } => added.iter().map(|place| place.broker).collect(),
        BalanceChange::Directory(_) | BalanceChange::Recreate(_) => Vec::new(),
    }
}

impl History {
    pub fn new(store: MemoryCluster, now: Instant) -> History {
        History {
            store,
            transaction_count: 0,
            unapplied: VecDeque::new(),
            assembler: TransactionAssembler::default(),
            images: vec![(now, Rc::new(ClusterImage::empty("")))],
            moves: Vec::new(),
            controller: None,
        }
    }

    /// Whether the store has changed since the last read. This is cheap.
    pub fn is_behind(&self) -> bool {
        self.store.written().0 != self.transaction_count
    }

    pub fn image(&self) -> &Rc<ClusterImage> {
        &self.images[self.images.len() - 1].1
    }

    /// The image before the latest one.
    pub fn previous(&self) -> &ClusterImage {
        &self.images[self.images.len().saturating_sub(2)].1
    }

    /// The time of the latest image.
    pub fn written_at(&self) -> Instant {
        self.images[self.images.len() - 1].0
    }

    /// Applies the next batch, and returns the moves that it begins. `None` if there is no batch.
    pub fn advance(&mut self, now: Instant) -> Option<Vec<Move>> {
        if self.unapplied.is_empty() && self.is_behind() {
            self.read();
        }
        let entry = self.unapplied.pop_front()?;
        let before = self.image().clone();
        let after = Rc::new(self.apply(&entry));
        let state = ConfigResource::all_brokers();
        let mut begun = Vec::new();
        // An ended mark runs again if its replica leaves the ISR before the sweep. That is no new move.
        if before.config(&state) != after.config(&state) {
            let new = running_marks(&after)
                .filter(|(key, mark)| running_mark(&before, *key).as_ref() != Some(mark));
            begun.extend(new.map(|(key, mark)| Move {
                began: now,
                key,
                mark,
            }));
        }
        self.moves.extend_from_slice(&begun);
        self.images.push((now, after));
        Some(begun)
    }

    /// Whether `holds` was true all the time, from `oldest` until `newest` before the latest image. That image does not count.
    pub fn has_held(
        &self,
        oldest: Duration,
        newest: Duration,
        holds: impl Fn(&ClusterImage) -> bool,
    ) -> bool {
        for (written_at, image) in self.images.iter().rev().skip(1) {
            let age = self.written_at().saturating_since(*written_at);
            if age >= newest && !holds(image) {
                return false;
            }
            if age >= oldest {
                return true;
            }
        }
        false
    }

    /// For how long `holds` was true in all, since it was last false for `gap`.
    pub fn time_held(&self, gap: Duration, holds: impl Fn(&ClusterImage) -> bool) -> Duration {
        let (mut held, mut failed, mut until) = (Duration::ZERO, Duration::ZERO, self.written_at());
        for (written_at, image) in self.images.iter().rev().skip(1) {
            let lasted = std::mem::replace(&mut until, *written_at).saturating_since(*written_at);
            match holds(image) {
                true => (held, failed) = (held + lasted, Duration::ZERO),
                false if failed + lasted >= gap => break,
                false => failed += lasted,
            }
        }
        held
    }

    pub fn images_since(&self, time: Instant) -> impl Iterator<Item = &ClusterImage> {
        let later = self.images.iter().filter(move |(at, _)| *at > time);
        later.map(|(_, image)| &**image)
    }

    pub fn moves_since(&self, time: Instant) -> impl Iterator<Item = &Move> {
        self.moves.iter().filter(move |one| one.began > time)
    }

    pub fn describe_move(&self, one: &Move) -> String {
        let topic = self.image().topic(one.key.topic_id);
        let change = match &one.mark.change {
            BalanceChange::Replicas { target, .. } => {
                let (target, added) = (images::numbers(target), images::numbers(&one.added()));
                format!("to {target:?}, adding {added:?}")
            }
            BalanceChange::Directory(place) => format!("to another directory of broker {}", place.broker),
            BalanceChange::Recreate(place) => format!("anew on broker {}", place.broker),
        };
        format!(
            "the move of {}-{} at {} us ({}: {change})",
            topic.map_or("a deleted topic", |topic| &*topic.name),
            one.key.partition,
            one.began.as_nanos() / 1_000,
            one.mark.goal.name()
        )
    }

    /// The latest image and the last moves, with the times of the trace.
    pub fn describe(&self) -> String {
        let mut lines = vec![format!(
            "the image of {} us, {:?}, by controller {:?}:",
            self.written_at().as_nanos() / 1_000,
            self.image().position(),
            self.controller
        )];
        lines.extend(images::describe(self.image()));
        let last = &self.moves[self.moves.len().saturating_sub(MOVES_LISTED)..];
        lines.extend(last.iter().map(|one| self.describe_move(one)));
        lines.join("\n  ")
    }

    fn read(&mut self) {
        self.transaction_count = self.store.written().0;
        let last = self.image().position().offset.0;
        for (key, value) in self.store.backup() {
            let offset = key
                .split_once("/log/")
                .and_then(|(_, digits)| digits.parse::<i64>().ok());
            if offset.is_some_and(|offset| offset > last) {
                self.unapplied.push_back(value);
            }
        }
    }

    /// An entry is one byte for its layout, and a batch.
    fn apply(&mut self, entry: &[u8]) -> ClusterImage {
        let batch = Batch::only(&entry[1..]).expect("a batch of the metadata log");
        let unpacked = batch.records(UNPACKED_BYTES_MAX).expect("its records");
        let mut records = Vec::new();
        for value in unpacked.iter().flatten().filter_map(|record| record.value) {
            if batch.attributes().is_control() {
                let leader = value[LEADER_AT..].first_chunk().expect("a leader change");
                self.controller = Some(BrokerId(i32::from_be_bytes(*leader)));
            } else {
                records.push(Record::decode(value).expect("a metadata record"));
            }
        }
        let records = self.assembler.push(records).expect("whole transactions");
        let (image, _) = self.image().apply(&records).expect("records that fit the image");
        image.at(MetadataPosition {
            offset: batch.last_offset(),
            epoch: ControllerEpoch(batch.leader_epoch().0),
        })
    }
}
