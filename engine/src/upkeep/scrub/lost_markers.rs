//! Rebuilds the transaction markers of bad ranges that no replica can repair.
//!
//! Timeline of the loss otherwise: a new replica or a coordinator passes a range without its abort marker, so that transaction stays open.
//! The producer's next transaction commits, and the aborted records count as committed.
//!
//! The transaction indexes and the producer snapshots around the damaged segment were written while the markers were intact:
//!
//! | a transaction has no readable marker, and | decision |
//! |---|---|
//! | an index has it | it was aborted, at the offset in the index |
//! | its producer begins an aborted transaction, or has another one or none open at the end of the segment | it was committed before that |
//! | it is open at the end of the segment | no marker is lost |
//!
//! No file has the offset of a commit marker. Any lost offset between the transaction's last batch and its producer's next one will do.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;

use bytes::Bytes;

use crate::batch::{BatchBuilder, BatchHeader, ControlRecordType, EndTransactionMarker};
use crate::format::{AbortedTransaction, BadRange, Marker, ScanError};
use crate::log::{Log, State};
use crate::planted::{self, Bug};
use crate::producers::{ProducerScan, ProducerStates};
use crate::segment::Found;
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

/// The rebuilt markers of a log, as batches. Replicas with the same damage rebuild the same bytes.
#[derive(Debug, Default)]
pub struct LostMarkers(pub(super) BTreeMap<Offset, Bytes>);

impl LostMarkers {
    pub fn within(&self, offsets: Range<Offset>) -> impl Iterator<Item = &Bytes> {
        self.0.range(offsets).map(|(_, batch)| batch)
    }

    /// The first batch that a follower stores in place of `lost`: a marker, or an empty batch up to the next one.
    pub fn filler(&self, log: &Log, lost: Range<Offset>) -> Option<Bytes> {
        match self.0.range(lost.clone()).next() {
            Some((offset, marker)) if *offset == lost.start => Some(marker.clone()),
            Some((offset, _)) => log.empty_batch(lost.start..*offset),
            None => log.empty_batch(lost),
        }
    }
}

impl Log {
    /// Reads the batch headers of each segment that has bad ranges, on a helper thread.
    pub async fn lost_markers(&self) -> io::Result<LostMarkers> {
        let damaged: Vec<Offset> = self.state().segments.quarantines().keys().copied().collect();
        let mut markers = LostMarkers::default();
        for base_offset in damaged {
            let job = marker_job(&self.state(), base_offset)?;
            let Some(job) = job else { continue };
            for marker in reactor::background(job).await.map_err(ScanError::into_io)? {
                let is_left_out = planted::is(match marker.kind {
                    ControlRecordType::Abort => Bug::LostAbortNotRebuilt,
                    _ => Bug::LostCommitNotRebuilt,
                });
                if !is_left_out {
                    let epoch = self.state().epochs.epoch_of(marker.offset);
                    let batch = marker.to_batch(epoch.unwrap_or(LeaderEpoch::NONE))?;
                    markers.0.insert(marker.offset, batch);
                }
            }
        }
        Ok(markers)
    }
}

/// The blocking search in one segment. `None` if the segment has no bad range any more, or its transaction index is lost, too.
fn marker_job(
    state: &State,
    base_offset: Offset,
) -> io::Result<Option<impl FnOnce() -> Result<Vec<LostMarker>, ScanError> + Send + use<>>> {
    let Some(quarantine) = state.segments.quarantines().get(&base_offset) else {
        return Ok(None);
    };
    let (ranges, end) = (quarantine.ranges().to_vec(), state.segments.end_of(base_offset));
    let aborted = match state.transaction_reader().aborted(base_offset, end) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            tracing::error!(partition = %state.partition, segment = %base_offset, %error, "cannot rebuild lost transaction markers");
            return Ok(None);
        }
        aborted => aborted?,
    };
    let scan = ProducerScan::of(&state.segments, end);
    let segment = Found {
        base_offset,
        size_bytes: state.segments.readable_bytes(base_offset),
    };
    Ok(Some(move || {
        let mut snapshots: Vec<Offset> = scan.segments().iter().map(|one| one.base_offset).collect();
        let before = scan.states_at(base_offset, &snapshots)?;
        snapshots.push(end);
        let mut search = Search::new(&before, scan.states_at(end, &snapshots)?, &aborted);
        scan.each_header(&segment, base_offset, |header, marker| {
            search.handle_batch(header, marker.map(|(marker, _)| marker))
        })?;
        Ok(search.finish(&ranges))
    }))
}

struct LostMarker {
    offset: Offset,
    kind: ControlRecordType,
    last: LastBatch,
    coordinator_epoch: i32,
}

impl LostMarker {
    fn to_batch(&self, leader_epoch: LeaderEpoch) -> io::Result<Bytes> {
        let value = EndTransactionMarker {
            coordinator_epoch: self.coordinator_epoch,
        };
        let mut batch = BatchBuilder::new(self.offset)
            .leader_epoch(leader_epoch)
            .producer(self.last.producer, self.last.epoch, Sequence::NONE)
            .transactional()
            .control();
        batch.append(self.last.timestamp, Some(&self.kind.key()), Some(&value.value()));
        batch.build().map(Bytes::from).map_err(io::Error::other)
    }
}

/// The last readable batch of a transaction so far.
#[derive(Clone, Copy)]
struct LastBatch {
    producer: ProducerId,
    epoch: ProducerEpoch,
    timestamp: Timestamp,
    /// The start of the segment, if the batch lies in an earlier one.
    next_offset: Offset,
}

/// Where a transaction begins or ends, according to an index or a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Boundary {
    Begin,
    Abort,
}

/// Follows the transactions through the readable batches of one segment.
struct Search {
    open: BTreeMap<ProducerId, LastBatch>,
    boundaries: BTreeSet<(Offset, ProducerId, Boundary)>,
    /// Transactions that have passed a boundary without a readable marker.
    ended: Vec<(LastBatch, Offset, Boundary)>,
    at_end: ProducerStates,
}

impl Search {
    fn new(before: &ProducerStates, at_end: ProducerStates, aborted: &[AbortedTransaction]) -> Search {
        let open = before.iter().filter_map(|(producer, entry)| {
            let last = LastBatch {
                producer,
                epoch: entry.epoch,
                timestamp: entry.last_timestamp,
                next_offset: before.end_offset(),
            };
            entry.current_transaction_start.map(|_| (producer, last))
        });
        let open_at_end = at_end.iter().filter_map(|(producer, entry)| {
            Some((entry.current_transaction_start?, producer, Boundary::Begin))
        });
        let of_aborted = aborted.iter().flat_map(|aborted| {
            [
                (aborted.first_offset, aborted.producer_id, Boundary::Begin),
                (aborted.last_offset, aborted.producer_id, Boundary::Abort),
            ]
        });
        let boundaries = open_at_end.chain(of_aborted);
        Search {
            open: open.collect(),
            boundaries: boundaries
                .filter(|(offset, ..)| *offset >= before.end_offset())
                .collect(),
            ended: Vec::new(),
            at_end,
        }
    }

    fn handle_batch(&mut self, header: &BatchHeader, marker: Option<Marker>) {
        let Some(producer) = header
            .producer()
            .filter(|_| header.attributes().is_transactional())
        else {
            return;
        };
        if let Some(marker) = marker {
            let offset = header.base_offset();
            // An abort marker that no index has ends a transaction without records here. So that transaction begins at its marker.
            let is_indexed = self.boundaries.contains(&(offset, producer.id, Boundary::Abort));
            if marker == Marker::Of(ControlRecordType::Abort) && !is_indexed {
                self.boundaries.insert((offset, producer.id, Boundary::Begin));
                return self.pass_boundaries(offset.next());
            }
            self.pass_boundaries(offset);
            self.open.remove(&producer.id);
        } else {
            self.pass_boundaries(header.next_offset());
            let last = LastBatch {
                producer: producer.id,
                epoch: producer.epoch,
                timestamp: header.max_timestamp(),
                next_offset: header.next_offset(),
            };
            self.open.insert(producer.id, last);
        }
    }

    fn pass_boundaries(&mut self, below: Offset) {
        while self
            .boundaries
            .first()
            .is_some_and(|(offset, ..)| *offset < below)
            && let Some((offset, producer, boundary)) = self.boundaries.pop_first()
        {
            let ended = self.open.remove(&producer);
            self.ended.extend(ended.map(|last| (last, offset, boundary)));
        }
    }

    fn finish(mut self, ranges: &[BadRange]) -> Vec<LostMarker> {
        let end = self.at_end.end_offset();
        self.pass_boundaries(end);
        let has_ended = |last: &&LastBatch| {
            let entry = self.at_end.get(last.producer);
            entry.is_none_or(|entry| entry.current_transaction_start.is_none())
        };
        let ended = self.open.values().filter(has_ended);
        self.ended.extend(ended.map(|last| (*last, end, Boundary::Begin)));
        // Aborts have fixed offsets. Then each commit takes its last free offset, from the last transaction to the first. In this order
        // no commit takes the only offset of another one.
        self.ended
            .sort_by_key(|(last, _, boundary)| Reverse((*boundary, last.next_offset)));
        // A gap may be a segment that has vanished with its index, so a transaction without an entry may be aborted.
        let has_all_aborts = !ranges.iter().any(BadRange::is_gap);
        let mut markers = BTreeMap::new();
        for (last, at, boundary) in self.ended {
            let (kind, possible) = match boundary {
                Boundary::Abort => (ControlRecordType::Abort, at..at.next()),
                Boundary::Begin if has_all_aborts => (ControlRecordType::Commit, last.next_offset..at),
                Boundary::Begin => continue,
            };
            let lost = ranges.iter().flat_map(|range| {
                range.first_offset.max(possible.start).0..range.next_offset.min(possible.end).0
            });
            if let Some(offset) = lost.map(Offset).rfind(|offset| !markers.contains_key(offset)) {
                let entry = self.at_end.get(last.producer);
                let marker = LostMarker {
                    offset,
                    kind,
                    last,
                    coordinator_epoch: entry.map_or(-1, |entry| entry.coordinator_epoch),
                };
                markers.insert(offset, marker);
            }
        }
        markers.into_values().collect()
    }
}
