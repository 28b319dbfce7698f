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

    /// Where the bytes after the extent must go, if [`Seams::range`] has any.
    pub fn next(&mut self) -> Option<oneshot::Sender<Vec<u8>>> {
        self.tail.take().map(|(_, next)| next)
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
            let mut answer = object[range.start as usize..range.end as usize].to_vec();
            if let Some(next) = seams.next() {
                let seam = answer.split_off((extent.positions.end - range.start) as usize);
                next.send(seam).unwrap();
            }
            let head = seams.head().now_or_never().unwrap().unwrap();
            assert_eq!(
                [head, answer].concat(),
                object[start as usize..extent.positions.end as usize]
            );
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
