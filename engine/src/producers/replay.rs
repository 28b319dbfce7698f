//! Reads the producers and the aborted transactions of an open log again, from the start of a segment to the end of the log.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::producer_snapshot;
use super::scan::ProducerScan;
use super::states::ProducerStates;
use crate::format::{AbortedTransaction, ScanError};
use crate::segment::Found;
use types::Offset;

pub(crate) struct ProducerReplay {
    /// The state after the last of `segments`.
    pub(crate) states: ProducerStates,
    pub(crate) segments: Vec<ReplayedSegment>,
    /// The rebuilt markers of the bad ranges that lie ahead. Without them, their transactions would stay open.
    markers: BTreeMap<Offset, Bytes>,
}

pub(crate) struct ReplayedSegment {
    pub(crate) base_offset: Offset,
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// No damage has hidden a batch.
    pub(crate) is_complete: bool,
    /// The end of a closed segment, and the snapshot there.
    pub(crate) snapshot: Option<(Offset, Vec<u8>)>,
}

impl ProducerReplay {
    /// `states` end where a segment begins.
    pub(crate) fn new(states: ProducerStates, markers: BTreeMap<Offset, Bytes>) -> ProducerReplay {
        ProducerReplay {
            states,
            segments: Vec::new(),
            markers,
        }
    }

    /// Continues to `end`, where the segments of the scan end. Blocking.
    pub(crate) fn read_closed(
        &mut self,
        scan: &ProducerScan,
        end: Offset,
        expiration_ms: i64,
    ) -> Result<(), ScanError> {
        let from = self.states.end_offset();
        let mut segments = scan
            .segments()
            .iter()
            .filter(|segment| segment.base_offset >= from)
            .peekable();
        while let Some(segment) = segments.next() {
            let next = segments.peek().map_or(end, |next| next.base_offset);
            let mut replayed = self.read(scan, segment)?;
            self.note_markers(scan, next, &mut replayed.aborted);
            self.states.advance_to(next);
            replayed.snapshot = Some((next, producer_snapshot::encode(&self.states, expiration_ms)));
            self.segments.push(replayed);
        }
        self.states.advance_to(end);
        Ok(())
    }

    /// Reads the last segment of the scan, and the batches that its file lacks.
    pub(crate) fn read_active<'b>(
        &mut self,
        scan: &ProducerScan,
        unwritten: impl Iterator<Item = &'b [u8]>,
    ) -> Result<(), ScanError> {
        if let Some(active) = scan.segments().last() {
            let mut replayed = self.read(scan, active)?;
            let aborted = unwritten.filter_map(|batch| scan.note_in_memory(batch, &mut self.states));
            replayed.aborted.extend(aborted);
            self.segments.push(replayed);
        }
        Ok(())
    }

    fn read(&mut self, scan: &ProducerScan, segment: &Found) -> Result<ReplayedSegment, ScanError> {
        let (base_offset, mut aborted) = (segment.base_offset, Vec::new());
        let is_complete = scan.each_header(segment, base_offset, |header, marker| {
            self.note_markers(scan, header.base_offset(), &mut aborted);
            aborted.extend(scan.note(header, marker, &mut self.states));
        })?;
        Ok(ReplayedSegment {
            base_offset,
            aborted,
            is_complete,
            snapshot: None,
        })
    }

    fn note_markers(&mut self, scan: &ProducerScan, below: Offset, aborted: &mut Vec<AbortedTransaction>) {
        while let Some(marker) = self.markers.first_entry().filter(|marker| *marker.key() < below) {
            aborted.extend(scan.note_in_memory(&marker.remove(), &mut self.states));
        }
    }
}
