//! The sizes of the batches above the high watermark. They tell a waiting fetch how much a new high watermark lets it read.

use std::collections::VecDeque;
use std::ops::Range;

use types::Offset;

use super::signal::Signal;

/// Producers with `acks=1` go on while the high watermark stands still.
const BATCHES_MAX: usize = 4096;

/// The offsets and bytes of batches, oldest first. It lacks those from before the log was opened, and those beyond its limit.
#[derive(Default)]
pub(super) struct Unreadable(VecDeque<(Range<Offset>, u64)>);

impl Unreadable {
    #[inline]
    pub(super) fn push(&mut self, offsets: Range<Offset>, bytes: usize) {
        if self.0.len() < BATCHES_MAX {
            self.0.push_back((offsets, bytes as u64));
        }
    }

    pub(super) fn truncate(&mut self, end: Offset) {
        self.0.retain(|(offsets, _)| offsets.end <= end);
    }

    /// Removes the batches that a rise of the high watermark has passed, and returns their bytes. If it lacks one, the result makes every
    /// fetch look for itself.
    pub(super) fn take(&mut self, risen: Range<Offset>) -> u64 {
        let (mut known_to, mut sum) = (risen.start, 0);
        while let Some((offsets, bytes)) = self.0.front().filter(|(offsets, _)| offsets.end <= risen.end) {
            if offsets.start <= known_to {
                known_to = offsets.end;
            }
            sum += bytes;
            self.0.pop_front();
        }
        if known_to < risen.end { Signal::URGENT } else { sum }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: after a leader's restart, a record that becomes readable wakes no consumer.
    #[test]
    fn batches_of_unknown_size_wake_every_fetch() {
        let mut unreadable = Unreadable::default();
        for start in [5, 7, 9, 11] {
            unreadable.push(Offset(start)..Offset(start + 2), 100);
        }
        let taken =
            [0..2, 2..7, 7..11, 11..14].map(|risen| unreadable.take(Offset(risen.start)..Offset(risen.end)));
        assert_eq!(taken, [Signal::URGENT, Signal::URGENT, 200, Signal::URGENT]);
    }
}
