//! The elections that have deposed a broker as a leader, and that it has not read from the metadata log yet.
//!
//! A broker can reach the controller but not the store. If its heartbeats renewed its session, it would acknowledge `acks=1` for
//! partitions that another broker leads. So its session counts from the oldest of these elections (invariant 14). Other unread
//! records cost it nothing: a broker may take long to apply a large change.

use std::collections::VecDeque;
use std::time::Duration;

use reactor::Instant;
use types::Offset;

/// Beyond this number, an election counts from the time of an earlier one. A guess.
const UNREAD_MAX: usize = 64;

/// Offsets in the metadata log with the times of their commits, the oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Deposals(VecDeque<(Offset, Instant)>);

impl Deposals {
    pub(super) fn push(&mut self, now: Instant, offset: Offset) {
        let is_full = self.0.len() >= UNREAD_MAX;
        match self.0.back_mut() {
            Some((last, _)) if is_full => *last = offset,
            Some(_) | None => self.0.push_back((offset, now)),
        }
    }

    pub(super) fn read_up_to(&mut self, read: Offset) {
        self.0.retain(|(offset, _)| *offset > read);
    }

    /// The age of the oldest one. `None` if the broker has read all.
    pub(super) fn unread_for(&self, now: Instant) -> Option<Duration> {
        self.0.front().map(|(_, at)| now.saturating_since(*at))
    }
}
