//! The records of one partition that a share group works on.
//!
//! ```text
//!              start                                              end
//! done ... done | acquired | available, 2nd time | acquired | ... | not fetched yet
//! ```
//!
//! Invariants: `records` has one entry for each record below `end` from the first one on that is not done, in the order of
//! their offsets. An offset between them without an entry is a gap: the log has no record there. A gap counts as done,
//! and takes no memory and none of the group's locks.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

use types::ErrorCode;

use super::acknowledgement::{Acknowledgement, AcknowledgementBatch};
use super::dead_letter::{ArchivedCounts, Cause, DeadLetter};
use super::delivery::{Portion, Record, State, gap, is_gap};
use super::state::{Progress, StateBatch, StateWrite, flattened, joined};
use crate::clock::MonotonicMs;
use crate::planted::{self, Bug};

/// Limits of a share group's members (`share.*`).
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct InFlightLimits {
    /// `share.record.lock.duration.ms`
    pub lock_ms: i64,
    /// `share.delivery.count.limit`
    pub delivery_count: i16,
    /// `share.partition.max.record.locks`
    pub records: usize,
    /// `share.renew.acknowledge.enable`
    pub may_renew: bool,
    /// Whether records that the group gives up go to a dead-letter queue.
    pub has_dead_letters: bool,
}

/// More records than any limit allows. A damaged record must not fill the memory.
const STORED_MAX: usize = 20_000;

/// Consecutive records that a member got.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct AcquiredRecords {
    pub first_offset: i64,
    pub last_offset: i64,
    pub delivery_count: i16,
}

impl AcquiredRecords {
    pub fn count(&self) -> usize {
        usize::try_from(self.last_offset - self.first_offset + 1).unwrap_or(0)
    }

    /// Adds the next record that a member got.
    fn add(acquired: &mut Vec<AcquiredRecords>, offset: i64, delivery_count: i16) {
        match acquired.last_mut() {
            Some(last) if last.last_offset + 1 == offset && last.delivery_count == delivery_count => {
                last.last_offset = offset;
            }
            _ => acquired.push(AcquiredRecords {
                first_offset: offset,
                last_offset: offset,
                delivery_count,
            }),
        }
    }
}

/// A change that has to be stored before it counts.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChangeId(u64);

/// See the module's documentation.
#[derive(Debug)]
pub struct InFlight {
    limits: InFlightLimits,
    records: VecDeque<Record>,
    /// The first offset that the group has not fetched yet.
    end: i64,
    /// The offsets of each change that is not stored yet.
    changes: BTreeMap<ChangeId, Vec<i64>>,
    last_change: u64,
    /// Records that nobody has begun to write to the dead-letter queue.
    dead_letters: Vec<DeadLetter>,
    archived: ArchivedCounts,
}

impl InFlight {
    /// Continues after a change of the leader. The attempts that were under way are forgotten.
    pub fn new(progress: &Progress, limits: InFlightLimits) -> InFlight {
        let mut in_flight = InFlight {
            limits,
            records: VecDeque::new(),
            end: progress.start_offset,
            changes: BTreeMap::new(),
            last_change: 0,
            dead_letters: Vec::new(),
            archived: ArchivedCounts::default(),
        };
        // Kafka's snapshots may have overlapping batches, in any order.
        for batch in flattened(&progress.batches) {
            if !in_flight.extend_to(batch.first_offset, STORED_MAX) {
                break;
            }
            let behind = batch.last_offset.saturating_add(1);
            if is_gap(&batch) {
                in_flight.end = in_flight.end.max(behind);
            }
            while in_flight.end < behind && in_flight.records.len() < STORED_MAX {
                let record = Record::restored(in_flight.end, &batch, limits.delivery_count);
                in_flight.records.push_back(record);
                in_flight.end += 1;
            }
        }
        // The former leader may have written some of them. Twice is better than never.
        in_flight.dead_letters = in_flight.records.iter().filter_map(dead_letter).collect();
        in_flight.drop_done();
        in_flight
    }

    pub fn set_limits(&mut self, limits: InFlightLimits) {
        self.limits = limits;
    }

    pub fn start(&self) -> i64 {
        self.records.front().map_or(self.end, |record| record.offset)
    }

    /// Index of the first record at or after `offset`.
    fn position(&self, offset: i64) -> usize {
        self.records.partition_point(|record| record.offset < offset)
    }

    /// Adds the records below `offset`, up to `count_max` records in all. Returns whether it has reached the offset.
    fn extend_to(&mut self, offset: i64, count_max: usize) -> bool {
        while self.end < offset && self.records.len() < count_max {
            self.records.push_back(Record::new(self.end));
            self.end += 1;
        }
        self.end >= offset
    }

    /// Where the next member has to read. `None` while as many records are locked as the group may have.
    pub fn next_fetch_offset(&self) -> Option<i64> {
        match self.records.iter().find(|record| record.is_available()) {
            Some(record) => Some(record.offset),
            None if self.records.len() < self.limits.records => Some(self.end),
            None => None,
        }
    }

    /// Notes offsets at which the log has no records, in ascending order. Members never get them. Records that were
    /// released and then removed by compaction are among them.
    pub fn pass_gaps(&mut self, gaps: &[Range<i64>]) {
        if gaps.is_empty() {
            return;
        }
        let is_missing = |offset: i64| {
            let next = gaps.get(gaps.partition_point(|gap| gap.end <= offset));
            next.is_some_and(|gap| gap.contains(&offset))
        };
        self.records
            .retain(|record| !(record.is_available() && is_missing(record.offset)));
        self.drop_done();
        for gap in gaps {
            if !self.extend_to(gap.start, self.limits.records) {
                break;
            }
            self.end = self.end.max(gap.end);
        }
    }

    /// Begins a change that stores only the gaps, for a group that has no record to acknowledge after them.
    pub fn store_gaps(&mut self) -> ChangeId {
        self.last_change += 1;
        ChangeId(self.last_change)
    }

    /// How many records a member can get now, whatever it wants.
    pub fn portion_max(&self) -> usize {
        let next = self.records.iter().find(|record| record.is_available());
        let portion = next.map(|next| Portion::of(next, self.limits.delivery_count));
        portion.and_then(|portion| portion.max).unwrap_or(usize::MAX)
    }

    /// Locks records for a member: those from `from` on that are available, at most `count`, and below `below`. Fewer
    /// if they were delivered often: see `Portion`.
    pub fn acquire(
        &mut self,
        now: MonotonicMs,
        member: &Arc<str>,
        from: i64,
        below: i64,
        count: usize,
    ) -> Vec<AcquiredRecords> {
        let mut acquired: Vec<AcquiredRecords> = Vec::new();
        let mut taken = 0;
        let mut portion: Option<Portion> = None;
        let limit = self.limits.delivery_count;
        let until = now.after_ms(self.limits.lock_ms);
        for at in self.position(from).. {
            if taken == count {
                break;
            }
            if at == self.records.len() {
                self.extend_to(below.min(self.end.saturating_add(1)), self.limits.records);
            }
            let Some(record) = self.records.get_mut(at).filter(|record| record.offset < below) else {
                break;
            };
            if record.offset < from || !record.is_available() {
                continue;
            }
            let portion = portion.get_or_insert_with(|| Portion::of(record, limit));
            if !portion.has_room(taken, record, limit) {
                break;
            }
            record.delivery_count = record.delivery_count.saturating_add(1);
            record.state = State::Acquired {
                by: member.clone(),
                until,
            };
            taken += 1;
            AcquiredRecords::add(&mut acquired, record.offset, record.delivery_count);
        }
        for offset in acquired.iter().flat_map(|got| got.first_offset..=got.last_offset) {
            if let Some(record) = self.record_mut(offset).filter(|record| record.batch_count == 0) {
                record.batch_count = taken;
            }
        }
        acquired
    }

    /// Takes records that nobody needs out of those that a member has just got.
    pub fn skip(
        &mut self,
        acquired: Vec<AcquiredRecords>,
        unneeded: &[RangeInclusive<i64>],
    ) -> (Vec<AcquiredRecords>, Option<ChangeId>) {
        if unneeded.is_empty() {
            return (acquired, None);
        }
        let mut kept = Vec::with_capacity(acquired.len());
        let mut decided = Vec::new();
        for records in acquired {
            for offset in records.first_offset..=records.last_offset {
                match unneeded.iter().any(|range| range.contains(&offset)) {
                    true => decided.push((offset, State::Archived(None))),
                    false => AcquiredRecords::add(&mut kept, offset, records.delivery_count),
                }
            }
        }
        (kept, self.begin(decided))
    }

    /// Checks all batches, and begins their change. `None` if there is nothing to store.
    ///
    /// # Errors
    /// No batch counts: a record does not belong to the member, or a batch is malformed.
    pub fn acknowledge(
        &mut self,
        now: MonotonicMs,
        member: &str,
        batches: &[AcknowledgementBatch],
    ) -> Result<Option<ChangeId>, ErrorCode> {
        let mut decided = Vec::new();
        let mut renewed = Vec::new();
        let mut behind = i64::MIN;
        for batch in batches {
            let count = batch.last_offset.checked_sub(batch.first_offset).unwrap_or(-1);
            let has_all_types = batch.types.len() == 1 || batch.types.len() as i64 == count.saturating_add(1);
            if count < 0 || batch.first_offset < behind || !has_all_types {
                return Err(ErrorCode::InvalidRequest);
            }
            behind = batch.last_offset.saturating_add(1);
            if batch.last_offset >= self.end {
                return Err(ErrorCode::InvalidRequest);
            }
            // Offsets without an entry are done: retention or compaction has deleted their records, for example.
            for record in self
                .records
                .range(self.position(batch.first_offset)..self.position(behind))
            {
                let offset = record.offset;
                let which = usize::try_from(offset - batch.first_offset).unwrap_or(0);
                let kind = batch.types.get(which).or(batch.types.first()).copied();
                let kind = kind.ok_or(ErrorCode::InvalidRequest)?;
                let is_held = matches!(&record.state, State::Acquired { by, .. }
                    if **by == *member || planted::is(Bug::LateAcknowledgementCounts));
                if !is_held || record.next.is_some() {
                    return Err(ErrorCode::InvalidRecordState);
                }
                let next = match kind {
                    Acknowledgement::Accept => State::Acknowledged,
                    Acknowledgement::Reject => self.given_up(Cause::Rejected),
                    Acknowledgement::Gap => State::Archived(None),
                    Acknowledgement::Release => self.released(record),
                    Acknowledgement::Renew if self.limits.may_renew => {
                        renewed.push(offset);
                        continue;
                    }
                    Acknowledgement::Renew => return Err(ErrorCode::InvalidRecordState),
                };
                decided.push((offset, next));
            }
        }
        let longer = now.after_ms(self.limits.lock_ms);
        for offset in renewed {
            if let Some(Record {
                state: State::Acquired { until, .. },
                ..
            }) = self.record_mut(offset)
            {
                *until = longer;
            }
        }
        Ok(self.begin(decided))
    }

    /// Gives back everything that a member has.
    pub fn release_member(&mut self, member: &str) -> Option<ChangeId> {
        self.release(|by, _| by == member)
    }

    /// Gives back what members got before `since`.
    pub fn release_older(&mut self, since: MonotonicMs) -> Option<ChangeId> {
        let until_min = since.after_ms(self.limits.lock_ms);
        self.release(|_, until| until < until_min)
    }

    /// Gives back records whose locks have ended.
    pub fn expire(&mut self, now: MonotonicMs) -> Option<ChangeId> {
        self.release(|_, until| until <= now && !planted::is(Bug::LockNeverExpires))
    }

    fn release(&mut self, is_wanted: impl Fn(&str, MonotonicMs) -> bool) -> Option<ChangeId> {
        let records = self.records.iter();
        let decided = records
            .filter(|record| {
                let is_wanted =
                    matches!(&record.state, State::Acquired { by, until } if is_wanted(by, *until));
                is_wanted && record.next.is_none()
            })
            .map(|record| (record.offset, self.released(record)))
            .collect();
        self.begin(decided)
    }

    /// A record that was delivered too often is not delivered again.
    fn released(&self, record: &Record) -> State {
        match record.delivery_count >= self.limits.delivery_count {
            true => self.given_up(Cause::DeliveredTooOften),
            false => State::Available,
        }
    }

    fn given_up(&self, cause: Cause) -> State {
        match self.limits.has_dead_letters {
            true => State::Archiving(cause),
            false => State::Archived(Some(cause)),
        }
    }

    fn begin(&mut self, decided: Vec<(i64, State)>) -> Option<ChangeId> {
        if decided.is_empty() {
            return None;
        }
        self.last_change += 1;
        let id = ChangeId(self.last_change);
        let mut offsets = Vec::with_capacity(decided.len());
        for (offset, next) in decided {
            if let Some(record) = self.record_mut(offset) {
                record.next = Some(next);
                offsets.push(offset);
            }
        }
        self.changes.insert(id, offsets);
        Some(id)
    }

    fn record_mut(&mut self, offset: i64) -> Option<&mut Record> {
        let at = self.position(offset);
        self.records.get_mut(at).filter(|record| record.offset == offset)
    }

    /// The state to store for a change. Acquired records count as available, without the delivery attempt under way.
    pub fn write(&self, change: ChangeId, epochs: (i32, i32)) -> StateWrite {
        let of_change = self.changes.get(&change).map_or(&[][..], Vec::as_slice);
        let mut batches: Vec<StateBatch> = Vec::new();
        let mut complete_count = 0;
        for record in &self.records {
            let offset = record.offset;
            let next = record
                .next
                .as_ref()
                .filter(|_| of_change.binary_search(&offset).is_ok());
            let state = next.unwrap_or(&record.state);
            if state.is_done() && batches.is_empty() {
                continue;
            }
            complete_count += add_gap(&mut batches, offset) + i64::from(state.is_done());
            let (delivery_state, delivery_count) = record.stored(state);
            batches.push(StateBatch {
                first_offset: offset,
                last_offset: offset,
                delivery_state,
                delivery_count,
            });
        }
        complete_count += add_gap(&mut batches, self.end);
        StateWrite {
            state_epoch: epochs.0,
            leader_epoch: epochs.1,
            start_offset: batches.first().map_or(self.end, |first| first.first_offset),
            delivery_complete_count: i32::try_from(complete_count).unwrap_or(i32::MAX),
            batches: joined(batches),
        }
    }

    /// The change is stored. Returns whether members that wait for records may find some now.
    pub fn commit(&mut self, change: ChangeId) -> bool {
        let was_full = self.next_fetch_offset().is_none();
        let mut is_released = false;
        for offset in self.changes.remove(&change).unwrap_or_default() {
            if let Some(record) = self.record_mut(offset)
                && let Some(next) = record.next.take()
            {
                is_released |= next == State::Available;
                let given_up = match next {
                    State::Archiving(cause) | State::Archived(Some(cause)) => Some(cause),
                    _ => None,
                };
                record.state = next;
                let dead = dead_letter(record);
                self.dead_letters.extend(dead);
                self.archived.add(given_up);
            }
        }
        self.drop_done();
        is_released || (was_full && self.next_fetch_offset().is_some())
    }

    /// The change was not stored. The members still have their records.
    pub fn fail(&mut self, change: ChangeId) {
        for offset in self.changes.remove(&change).unwrap_or_default() {
            if let Some(record) = self.record_mut(offset) {
                record.next = None;
            }
        }
    }

    fn drop_done(&mut self) {
        while self.records.front().is_some_and(|record| record.state.is_done()) {
            self.records.pop_front();
        }
    }

    /// Starts at `offset`, unless the group has passed it: the log has no earlier records any more.
    pub fn advance_to(&mut self, offset: i64) {
        let deleted = self.position(offset);
        self.records.drain(..deleted);
        self.end = self.end.max(offset);
        self.drop_done();
    }

    pub fn has_dead_letters(&self) -> bool {
        !self.dead_letters.is_empty()
    }

    /// The records that have to be written to the dead-letter queue now. The caller archives them afterwards, also if
    /// the queue did not take them. In the order of their offsets.
    pub fn take_dead_letters(&mut self) -> Vec<DeadLetter> {
        let mut letters = std::mem::take(&mut self.dead_letters);
        letters.sort_by_key(|letter| letter.offset);
        letters
    }

    /// Begins to archive records that were written to the dead-letter queue. `None`: retention has deleted all of them.
    pub fn archive(&mut self, written: &[DeadLetter]) -> Option<ChangeId> {
        let mut decided = Vec::with_capacity(written.len());
        for letter in written {
            let record = self.record_mut(letter.offset);
            if record
                .is_some_and(|record| matches!(record.state, State::Archiving(_)) && record.next.is_none())
            {
                decided.push((letter.offset, State::Archived(None)));
            }
        }
        self.begin(decided)
    }

    /// When the next lock ends.
    pub fn next_deadline(&self) -> Option<MonotonicMs> {
        let locks = self.records.iter().filter(|record| record.next.is_none());
        locks
            .filter_map(|record| match &record.state {
                State::Acquired { until, .. } => Some(*until),
                _ => None,
            })
            .min()
    }

    /// Number of records that members have.
    pub fn locked_count(&self) -> usize {
        let states = self.records.iter().map(|record| &record.state);
        states
            .filter(|state| matches!(state, State::Acquired { .. }))
            .count()
    }

    /// The records that the group has given up since the last call.
    pub fn take_archived(&mut self) -> ArchivedCounts {
        std::mem::take(&mut self.archived)
    }

    pub fn has_locks(&self) -> bool {
        let mut records = self.records.iter();
        records.any(|record| matches!(record.state, State::Acquired { .. }))
    }

    /// Whether members have records, or some are on their way to the dead-letter queue.
    pub fn has_work(&self) -> bool {
        let mut records = self.records.iter();
        records.any(|record| matches!(record.state, State::Acquired { .. } | State::Archiving(_)))
    }
}

/// Adds the gap between the last batch and `offset`, if there is one. Returns its length.
fn add_gap(batches: &mut Vec<StateBatch>, offset: i64) -> i64 {
    let first = batches.last().map_or(offset, |last| last.last_offset + 1);
    if first < offset {
        batches.push(gap(first..offset));
    }
    offset - first
}

fn dead_letter(record: &Record) -> Option<DeadLetter> {
    let State::Archiving(cause) = record.state else {
        return None;
    };
    Some(DeadLetter {
        offset: record.offset,
        delivery_count: record.delivery_count,
        cause,
    })
}
