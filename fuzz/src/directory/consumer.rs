//! Reads a whole log as a consumer does, and compares it with the records that were written.
//!
//! | harm | rule |
//! |---|---|
//! | any | a batch with a valid CRC has only records that were written to this topic |
//! | any | a batch behind the recovery point has a valid CRC; a consumer rejects the others itself |
//! | none in a segment | each record has the offset at which it was written |
//! | only in derived files | every read succeeds; every acknowledged record and every abort is served |

use std::collections::BTreeSet;

use engine::batch::{Batch, Batches};
use engine::log::Log;
use reactor::SendChunk;
use types::{LeaderEpoch, Offset, Timestamp};

use super::damage::Harm;
use super::topics::{NOW, Topic, Written, content};

/// Less than a segment, so that some reads end at their limit.
const FETCH_BYTES: u32 = 500;

pub struct Consumer<'a> {
    pub topic: Topic,
    pub log: &'a Log,
    pub written: &'a Written,
    pub harm: Harm,
    /// The start has checked the batches from this offset on.
    pub checked_from: Option<Offset>,
}

impl Consumer<'_> {
    pub async fn read_everything(&self) {
        let (mut served, mut next) = (BTreeSet::new(), Some(self.log.start_offset()));
        while let Some(from) = next.filter(|from| *from < self.log.end_offset()) {
            let reached = self.fetch(from, &mut served).await;
            // After an error the consumer seeks to the next record. Damage may have raised the end offset beyond any count of steps.
            let following = || self.written.records.keys().copied().find(|offset| *offset > from);
            next = (reached > from).then_some(reached).or_else(following);
        }
        // These reads go through the indexes.
        for from in self.written.records.keys().rev().step_by(3) {
            if (self.log.start_offset()..self.log.end_offset()).contains(from) {
                let mut found = BTreeSet::new();
                self.fetch(*from, &mut found).await;
                let is_found = found.contains(from) || !served.contains(from);
                self.require(is_found, || format!("a seek misses the record at {from}"));
            }
        }
        self.look_up();
        self.check_complete(&served);
    }

    /// Returns the offset behind the last batch that the consumer accepts.
    async fn fetch(&self, from: Offset, served: &mut BTreeSet<Offset>) -> Offset {
        let read = match self.log.read(from, FETCH_BYTES, self.log.end_offset(), true) {
            Ok(slice) => SendChunk::gather(&slice.pieces)
                .await
                .map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        self.require(read.is_ok(), || format!("a read at {from} fails: {read:?}"));
        let (bytes, mut reached) = (read.unwrap_or_default(), from);
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            let base = batch.base_offset();
            if batch.verify_crc().is_err() {
                let was_checked = self
                    .checked_from
                    .is_some_and(|checked| base.min(reached) >= checked);
                assert!(
                    !was_checked,
                    "{:?}: recovery has kept an invalid batch at {base}",
                    self.topic
                );
                self.require(false, || format!("the batch at {base} is invalid"));
                break;
            }
            self.check_records(&batch, served);
            reached = reached.max(batch.next_offset());
        }
        reached
    }

    fn check_records(&self, batch: &Batch<'_>, served: &mut BTreeSet<Offset>) {
        let Written {
            records, replaced, ..
        } = self.written;
        for record in &batch.records(0).expect("no batch is compressed") {
            let record = record.expect("a valid batch has valid records");
            let found = content(&record);
            let was_moved =
                || self.harm == Harm::Segment && records.values().chain(replaced).any(|one| *one == found);
            assert!(
                records.get(&record.offset) == Some(&found) || was_moved(),
                "{:?}: nobody wrote the record at {}",
                self.topic,
                record.offset
            );
            served.insert(record.offset);
        }
    }

    fn look_up(&self) {
        for number in [0, 5, 13, 3000] {
            let found = self.log.offset_for_timestamp(Timestamp(NOW.0 - 2000 + number));
            self.require(found.is_ok(), || format!("a lookup by time fails: {found:?}"));
        }
        let found = self.log.offset_of_max_timestamp();
        self.require(found.is_ok(), || {
            format!("the lookup of the latest time fails: {found:?}")
        });
        let epoch_end = self.log.offset_for_leader_epoch(LeaderEpoch(0));
        let is_inside = epoch_end.is_none_or(|(_, end)| end <= self.log.end_offset());
        self.require(is_inside, || {
            format!("an epoch ends behind the log: {epoch_end:?}")
        });
    }

    fn check_complete(&self, served: &BTreeSet<Offset>) {
        let Written {
            records,
            start,
            acknowledged,
            ..
        } = self.written;
        for (offset, (key, _)) in records
            .iter()
            .filter(|(offset, _)| (*start..*acknowledged).contains(*offset))
        {
            let is_compacted = || {
                self.topic == Topic::Profiles
                    && records.range(offset.next()..).any(|(_, (later, _))| later == key)
            };
            self.require(served.contains(offset) || is_compacted(), || {
                format!("the acknowledged record at {offset} is lost")
            });
        }
        let aborted = self
            .log
            .aborted_transactions(self.log.start_offset(), self.log.end_offset());
        let markers = aborted.map(|aborted| BTreeSet::from_iter(aborted.iter().map(|one| one.last_offset)));
        let is_right = markers
            .as_ref()
            .is_ok_and(|markers| *markers == &self.written.aborts & served);
        self.require(is_right, || {
            format!("the aborted transactions end at {markers:?}")
        });
    }

    /// A rule for a log whose segments and bookkeeping are intact.
    fn require(&self, holds: bool, fault: impl FnOnce() -> String) {
        assert!(
            holds || self.harm > Harm::Derived,
            "{:?}: {}",
            self.topic,
            fault()
        );
    }
}
