//! Reads the producers and the aborted transactions of an open log again, from the start of a segment to the end of the log.

use super::producer_snapshot;
use super::scan::ProducerScan;
use super::states::ProducerStates;
use crate::format::{AbortedTransaction, FileKind, ScanError};
use crate::segment::{Found, write_whole};
use types::Offset;

pub(crate) struct Replay {
    /// The state after the last of `segments`.
    pub(crate) states: ProducerStates,
    pub(crate) segments: Vec<ReplayedSegment>,
}

pub(crate) struct ReplayedSegment {
    pub(crate) base_offset: Offset,
    pub(crate) aborted: Vec<AbortedTransaction>,
    /// No damage has hidden a batch.
    pub(crate) is_complete: bool,
}

impl Replay {
    /// `states` end where a segment begins.
    pub(crate) fn from(states: ProducerStates) -> Replay {
        Replay {
            states,
            segments: Vec::new(),
        }
    }

    /// Continues to `end`, where the segments of the scan end, and replaces the snapshot after each. Blocking.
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
            self.read(scan, segment, std::iter::empty())?;
            let next = segments.peek().map_or(end, |next| next.base_offset);
            self.states.advance_to(next);
            let bytes = producer_snapshot::encode(&self.states, expiration_ms);
            write_whole(&FileKind::ProducerSnapshot.path(&scan.dir, next), &bytes)?.sync_data_blocking()?;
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
        let active = scan.segments().last();
        active.map_or(Ok(()), |active| self.read(scan, active, unwritten))
    }

    fn read<'b>(
        &mut self,
        scan: &ProducerScan,
        segment: &Found,
        unwritten: impl Iterator<Item = &'b [u8]>,
    ) -> Result<(), ScanError> {
        let (base_offset, mut aborted) = (segment.base_offset, Vec::new());
        let is_complete = scan.replay_segment(segment, base_offset, &mut self.states, &mut aborted)?;
        aborted.extend(unwritten.filter_map(|batch| scan.note_unwritten(batch, &mut self.states)));
        self.segments.push(ReplayedSegment {
            base_offset,
            aborted,
            is_complete,
        });
        Ok(())
    }
}
