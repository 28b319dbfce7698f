//! Removes empty segments that lie inside the previous one.
//!
//! In 0.2.0 and earlier, a roll that failed could leave the new segment's file, while the log continued in the old segment. Such a file
//! would hide the old segment's later records.

use reactor::{OpenMode, disk};

use super::Recovery;
use crate::format::{SCAN_BYTES, ScanError, Window};
use crate::segment::{Found, OpenError, floor_position, remove_indexes};
use types::Offset;

impl Recovery {
    pub(super) fn remove_stray_segments(&mut self) -> Result<(), OpenError> {
        let mut at = 1;
        while let Some([previous, segment]) = self.segments.get(at - 1..=at) {
            let base_offset = segment.base_offset;
            if segment.size_bytes > 0
                || !self.may_be_stray(base_offset)
                || !self.reaches(previous, base_offset)?
            {
                at += 1;
                continue;
            }
            tracing::warn!(partition = %self.partition, segment = %base_offset, "empty segment inside the previous one removed");
            // An index without its log would count as a lost segment.
            remove_indexes(&self.dir, base_offset).map_err(self.failed("remove index"))?;
            self.remove_segment(base_offset, false)?;
            disk::sync_dir(&self.dir).map_err(self.failed("sync directory"))?;
            self.segments.remove(at);
            self.indexed.remove(&base_offset);
            self.transactions.remove(base_offset);
            self.report.segments_removed += 1;
        }
        Ok(())
    }

    /// Where the synced records end, batches of the previous segment are the remains of a failed write. A last segment after the
    /// recovery point is left to [`Self::check_segments`], which reads the previous one anyway.
    fn may_be_stray(&self, base_offset: Offset) -> bool {
        let recovery_point = self.start.recovery_point.unwrap_or(Offset::ZERO);
        let is_last = self.segments.last().map(|last| last.base_offset) == Some(base_offset);
        self.synced != Some(base_offset)
            && (base_offset < recovery_point || base_offset > recovery_point && !is_last)
    }

    /// Whether the segment has a record at `offset` or after it.
    fn reaches(&self, segment: &Found, offset: Offset) -> Result<bool, OpenError> {
        let (base_offset, size_bytes) = (segment.base_offset, segment.size_bytes);
        let file = self.open_segment(base_offset, OpenMode::Read)?;
        let position = floor_position(&self.dir, base_offset, &file, size_bytes, offset);
        match Window::new(&file, size_bytes, SCAN_BYTES)
            .find(position, |batch| batch.header.last_offset() >= offset)
        {
            Ok(found) => Ok(found.is_some()),
            Err(ScanError::Damaged(_)) => Ok(false),
            Err(ScanError::Io(source)) => Err(self.io("read segment", source)),
        }
    }
}
