//! Lets large requests begin and end where the parts of an object do.
//!
//! A store keeps each part of an upload on its own. SeaweedFS reads every part that a range touches as a whole, so ranges of one part's
//! size that straddle two cost it twice the time. But a block has whole chunks, which end anywhere. So a download continues to the end of
//! its part, and passes these bytes on to the next one.
//!
//! ```text
//! parts      |-----------|-----------|-----------|
//! requests   |-----------|-----------|-----------|
//! blocks     |---------|------------|------------|
//!                       ^^ the seam: requested for the first block, and the head of the second
//! ```

use std::ops::Range;

use reactor::oneshot;

use super::block::Extent;

/// Bytes that one download gets for the next.
pub(super) struct Seam {
    key: String,
    positions: Range<u64>,
    bytes: oneshot::Receiver<Vec<u8>>,
}

/// How the request for an extent differs from the extent.
#[derive(Default)]
pub(super) struct Seams {
    head: Option<Seam>,
    /// The end of the part, and the way to the next download.
    tail: Option<(u64, oneshot::Sender<Vec<u8>>)>,
}

impl Seams {
    /// `before` is the seam of the previous block. Also returns the seam for the next one, if the request continues to `part_end`.
    pub fn new(extent: &Extent, before: Option<Seam>, part_end: Option<u64>) -> (Seams, Option<Seam>) {
        let begins_extent = |seam: &Seam| {
            seam.key == extent.key
                && seam.positions.start == extent.positions.start
                && seam.positions.end < extent.positions.end
        };
        let (sender, bytes) = reactor::oneshot();
        let next = part_end.map(|end| Seam {
            key: extent.key.clone(),
            positions: extent.positions.end..end,
            bytes,
        });
        let seams = Seams {
            head: before.filter(begins_extent),
            tail: part_end.map(|end| (end, sender)),
        };
        (seams, next)
    }

    /// The range to request.
    pub fn range(&self, extent: &Extent) -> Range<u64> {
        let start = self.head.as_ref().map(|seam| seam.positions.end);
        let end = self.tail.as_ref().map(|(end, _)| *end);
        start.unwrap_or(extent.positions.start)..end.unwrap_or(extent.positions.end)
    }

    /// The size of [`Seams::head`]. The answer leaves room for it.
    pub fn gap_bytes(&self) -> usize {
        let positions = self.head.as_ref().map(|seam| &seam.positions);
        positions.map_or(0, |positions| (positions.end - positions.start) as usize)
    }

    /// If [`Seams::range`] ends after the extent: a job that passes those bytes of an answer on, and returns the others.
    pub fn cut(&mut self, extent: &Extent) -> Option<impl FnOnce(Vec<u8>) -> Vec<u8> + Send + use<>> {
        let ((_, next), end) = (self.tail.take()?, extent.bytes());
        Some(move |mut answer: Vec<u8>| {
            // A copy, because a slice would keep the whole buffer in memory until the next download begins.
            let _next_may_not_come = next.send(answer.split_off(end));
            answer
        })
    }

    /// The extent's bytes before [`Seams::range`]. If the previous download has failed, their positions.
    pub async fn head(self) -> Result<Vec<u8>, Range<u64>> {
        match self.head {
            Some(seam) => seam.bytes.await.map_err(|_| seam.positions),
            None => Ok(Vec::new()),
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// Breaks in production: a block lacks the bytes at the end of a part, or a store is asked for them twice.
    #[test]
    fn requests_follow_the_parts_and_blocks_get_all_their_bytes() {
        let object = Vec::<u8>::from_iter(0..=255);
        let mut before = None;
        let mut requests = Vec::new();
        let mut start = 0;
        while start < 250 {
            let mut extent = Extent::of_chunks(start..250, 10);
            let part_end = extent.end_in_part(64, 20);
            let (mut seams, next) = Seams::new(&extent, before, part_end);
            let range = seams.range(&extent);
            let gap_bytes = seams.gap_bytes();
            let mut answer = vec![0; gap_bytes];
            answer.extend(&object[range.start as usize..range.end as usize]);
            if let Some(cut) = seams.cut(&extent) {
                answer = cut(answer);
            }
            answer[..gap_bytes].copy_from_slice(&seams.head().now_or_never().unwrap().unwrap());
            assert_eq!(answer, object[start as usize..extent.positions.end as usize]);
            requests.push(range);
            (start, before) = (extent.positions.end, next);
        }
        assert_eq!(requests, [0..64, 64..128, 128..192, 192..250]);
    }

    #[test]
    fn seam_of_a_failed_download_is_requested_again() {
        let mut first = Extent::of_chunks(0..250, 10);
        let part_end = first.end_in_part(64, 20);
        let (failed, next) = Seams::new(&first, None, part_end);
        drop(failed);
        let (seams, _) = Seams::new(&Extent::of_chunks(60..250, 10), next, None);
        assert_eq!(seams.head().now_or_never(), Some(Err(60..64)));
    }

    #[test]
    fn large_batch_makes_no_large_seam() {
        let mut extent = Extent::of_chunks(0..200, 40);
        assert_eq!(extent.end_in_part(64, 20), None);
        assert_eq!(extent.positions, 0..200);
    }
}
