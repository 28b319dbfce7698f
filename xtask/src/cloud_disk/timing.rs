//! The time at which the disk completes a request. The limits are those of a default gp3 volume of AWS.

use std::time::Duration;

const BYTES_PER_S: u64 = 125 << 20;
const OPERATIONS_PER_S: u64 = 3_000;
/// A larger request counts as several operations, and sequential smaller ones count as one.
const OPERATION_BYTES: u64 = 256 << 10;
const LATENCY: Duration = Duration::from_millis(1);
/// An idle disk saves up its limits for this long.
const BURST: Duration = Duration::from_millis(100);
/// The number of sequential streams that the disk recognises. AWS does not document it, so this is a guess.
const STREAMS: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    Read,
    Write,
}

#[derive(Debug, Clone, Copy)]
pub struct Request {
    pub direction: Direction,
    pub offset: u64,
    pub bytes: u64,
}

/// The effect of all earlier requests. Times count from the start of the disk.
#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    bytes_spent_until: Duration,
    operations_spent_until: Duration,
    /// The most recently used stream is the first.
    streams: [Option<Stream>; STREAMS],
}

#[derive(Debug, Clone, Copy)]
struct Stream {
    direction: Direction,
    end: u64,
    /// Bytes that still fit into the stream's last operation.
    room: u64,
}

/// Returns the usage after a request that arrives at `now`, and the time of its completion. Requests complete in their order of arrival.
pub fn admit(usage: Usage, now: Duration, request: Request) -> (Usage, Duration) {
    let mut streams = usage.streams;
    let is_continued =
        |stream: &Stream| (stream.direction, stream.end) == (request.direction, request.offset);
    let continued = streams
        .iter()
        .position(|stream| stream.as_ref().is_some_and(is_continued));
    let room = continued
        .and_then(|at| streams[at])
        .map_or(0, |stream| stream.room);
    let operations = request.bytes.saturating_sub(room).div_ceil(OPERATION_BYTES);
    streams[..=continued.unwrap_or(STREAMS - 1)].rotate_right(1);
    streams[0] = Some(Stream {
        direction: request.direction,
        end: request.offset + request.bytes,
        room: room + operations * OPERATION_BYTES - request.bytes,
    });

    let spend = |until: Duration, amount: u64, per_s: u64| {
        until.max(now.saturating_sub(BURST)) + Duration::from_nanos(amount * 1_000_000_000 / per_s)
    };
    let after = Usage {
        bytes_spent_until: spend(usage.bytes_spent_until, request.bytes, BYTES_PER_S),
        operations_spent_until: spend(usage.operations_spent_until, operations, OPERATIONS_PER_S),
        streams,
    };
    let begins = now.max(after.bytes_spent_until).max(after.operations_spent_until);
    (after, begins + LATENCY)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every figure of the cloud disk in the documents depends on these limits.
    #[test]
    fn an_idle_disk_completes_requests_within_its_limits() {
        // name, requests, KiB of each, streams that take turns, KiB between a stream's requests, ms until the last completion
        let cases = [
            ("one request takes the latency", 1, 4, 1, 0, 1),
            ("a burst of operations", 300, 4, 1, 4, 1),
            ("a burst of bytes", 50, 256, 1, 4, 1),
            ("the limit of operations", 3_300, 4, 1, 4, 1_001),
            ("the limit of bytes", 550, 256, 1, 4, 1_001),
            ("large requests", 125, 1024, 1, 4, 901),
            ("sequential requests merge", 8_000, 16, 1, 0, 901),
            ("so do eight streams", 8_000, 16, 8, 0, 901),
            ("nine streams do not", 3_300, 16, 9, 0, 1_001),
        ];
        let now = Duration::from_secs(60);
        for (name, count, kib, streams, gap_kib, expected_ms) in cases {
            let request = |index: u64| Request {
                direction: Direction::Write,
                offset: ((index % streams) << 40) + index / streams * (kib + gap_kib) * 1024,
                bytes: kib * 1024,
            };
            let start = (Usage::default(), now);
            let (_, last) = (0..count).fold(start, |(usage, _), index| admit(usage, now, request(index)));
            let ms = ((last - now).as_secs_f64() * 1e3).round();
            assert_eq!(ms, f64::from(expected_ms), "{name}");
        }
    }

    #[test]
    fn an_operation_has_one_direction_and_at_most_256_kib() {
        use Direction::{Read, Write};
        let mut usage = Usage::default();
        // direction, offset and length in KiB, operations so far
        for (direction, at, kib, operations) in [
            (Write, 0, 200, 1),
            (Write, 200, 56, 1),
            (Write, 256, 4, 2),
            (Read, 260, 4, 3),
            (Write, 4096, 513, 6),
        ] {
            let request = Request {
                direction,
                offset: at * 1024,
                bytes: kib * 1024,
            };
            usage = admit(usage, Duration::ZERO, request).0;
            let spent = usage.operations_spent_until.as_secs_f64() * OPERATIONS_PER_S as f64;
            assert_eq!(spent.round(), f64::from(operations), "{request:?}");
        }
    }
}
