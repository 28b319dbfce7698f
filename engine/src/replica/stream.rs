//! The stream from a leader to a follower: what the leader may send without waiting, and which responses the follower may use (ADR 21).
//!
//! ```text
//! follower   fetch from 0 ---------- append 0..3, 3..5 -- fsync -- report 3 --- append 5..6 -- fsync -- report 6
//! leader            \--> send 0..3, send 3..5 ----------------- send 5..6 --\--> high watermark 3          \--> 6
//! ```
//! A partition's stream begins at the position with which it enters the fetch session. Later positions only report the follower's durable
//! end. To begin again, the follower removes the partition from the session and adds it, in one fetch.

use types::{LeaderEpoch, Offset};

use super::follower::{FetchPosition, Follower, FollowerState};
use crate::planted::{self, Bug};

/// The leader's side of one partition's stream.
#[derive(Clone, Copy, Debug)]
pub struct Sending {
    reported: Offset,
    sent_to: Offset,
    /// An estimate for the records between both offsets.
    unreported_bytes: u64,
}

impl Sending {
    pub fn new(from: Offset) -> Sending {
        Sending {
            reported: from,
            sent_to: from,
            unreported_bytes: 0,
        }
    }

    /// The offset at which the next response continues.
    pub fn sent_to(&self) -> Offset {
        self.sent_to
    }

    /// Whether the partition may have another response. Without this limit, one slow log would take the window of all others.
    pub fn has_room(&self, max_bytes: u32) -> bool {
        self.unreported_bytes < u64::from(max_bytes.max(1))
    }

    pub fn handle_sent(&mut self, next_offset: Offset, bytes: u32) {
        if next_offset > self.sent_to {
            self.sent_to = next_offset;
            self.unreported_bytes += u64::from(bytes);
        }
    }

    pub fn handle_report(&mut self, durable: Offset) {
        if durable >= self.sent_to {
            *self = Sending::new(durable);
        } else if durable > self.reported {
            let unreported = |from: Offset| u128::from(self.sent_to.0.abs_diff(from.0));
            let bytes = u128::from(self.unreported_bytes) * unreported(durable) / unreported(self.reported);
            (self.reported, self.unreported_bytes) = (durable, bytes as u64);
        }
    }
}

/// The position and the stream of a partition, as the follower's fetches have announced them to the leader.
#[derive(Clone, Copy, Debug)]
pub struct Announced {
    epoch: LeaderEpoch,
    position: FetchPosition,
    stream_number: u64,
    /// The number of the fetch with which the stream began.
    since_fetch: u64,
}

/// The change to the leader's fetch session that the next fetch must carry for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Announcement {
    Nothing,
    /// The fetch names the position.
    Report,
    /// The fetch removes the partition from the session, and names the position.
    Restart,
}

impl Announced {
    /// The partition enters the session with the fetch of this number, which begins a new stream.
    pub fn new(follower: &mut Follower, fetch: u64) -> Announced {
        follower.end_stream();
        Announced {
            epoch: follower.leader_epoch(),
            position: follower.position(),
            stream_number: follower.stream_number(),
            since_fetch: fetch,
        }
    }

    /// Prepares the fetch of this number. Without a stream, the leader reads from the last position anyway.
    pub fn update(&mut self, follower: &mut Follower, fetch: u64, is_streaming: bool) -> Announcement {
        let has_moved = (self.epoch, self.position) != (follower.leader_epoch(), follower.position());
        let has_ended = self.stream_number != follower.stream_number();
        match has_ended {
            true => *self = Announced::new(follower, fetch),
            false => self.position = follower.position(),
        }
        if has_ended && is_streaming {
            Announcement::Restart
        } else if has_moved {
            Announcement::Report
        } else {
            Announcement::Nothing
        }
    }

    /// Whether a response to the fetch of this number belongs to the follower's present stream.
    ///
    /// Timeline of the loss otherwise: a leader lacks a record, and tells the follower to truncate it. In a later epoch the record is
    /// committed, with the follower's report. Then the old response arrives.
    pub fn accepts(&self, follower: &Follower, fetch: u64) -> bool {
        let is_current = self.stream_number == follower.stream_number() && fetch >= self.since_fetch;
        follower.state() == FollowerState::Fetching && (is_current || planted::is(Bug::LateResponseUsed))
    }
}

/// The follower's limit for all partitions of a connection. It bounds the records that wait for the follower's disk.
#[derive(Debug)]
pub struct Window {
    size_bytes: u64,
    received_bytes: u64,
    /// The limit in the last fetch.
    granted: u64,
}

impl Window {
    pub fn new(size_bytes: u32) -> Window {
        Window {
            size_bytes: size_bytes.max(1).into(),
            received_bytes: 0,
            granted: 0,
        }
    }

    /// Counts the records of every response, also if they are dropped.
    pub fn handle_received(&mut self, bytes: u64) {
        self.received_bytes += bytes;
    }

    /// The limit for the next fetch, in bytes since the session began. `undurable_bytes` of the received records wait for the disk.
    pub fn grant(&mut self, undurable_bytes: u64) -> u64 {
        self.granted = self.limit(undurable_bytes);
        self.granted
    }

    /// Whether the window is worth a fetch of its own. Reports usually renew it, but dropped responses cause none.
    pub fn is_grant_due(&self, undurable_bytes: u64) -> bool {
        self.limit(undurable_bytes) > self.granted + self.size_bytes / 4
    }

    fn limit(&self, undurable_bytes: u64) -> u64 {
        match planted::is(Bug::WindowNotReopened) {
            true => self.size_bytes,
            false => (self.received_bytes + self.size_bytes).saturating_sub(undurable_bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a log on a slow disk stops the other partitions of its connection, or is never sent more.
    #[test]
    fn a_partition_has_a_limit_of_unreported_bytes() {
        let mut sending = Sending::new(Offset(10));
        sending.handle_sent(Offset(20), 1_000);
        assert!(sending.has_room(1_001) && !sending.has_room(1_000));
        sending.handle_report(Offset(16));
        assert!(sending.has_room(401) && !sending.has_room(400));
        assert_eq!(sending.sent_to(), Offset(20));
        sending.handle_report(Offset(20));
        assert!(sending.has_room(0));
    }

    /// Breaks in production: a follower with a hung disk fills its memory, or a stream stops after responses that were dropped.
    #[test]
    fn the_window_moves_with_the_records_that_no_longer_wait() {
        let mut window = Window::new(100);
        assert_eq!(window.grant(0), 100);
        window.handle_received(100);
        assert!(!window.is_grant_due(80) && window.is_grant_due(70));
        assert_eq!((window.grant(100), window.grant(0)), (100, 200));
    }
}
