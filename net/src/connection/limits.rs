//! Limits of one connection.

use std::time::Duration;

/// At [`Limits::in_flight_max`] and [`Limits::unsent_bytes_max`] the broker reads no more from the connection until
/// answers have left, and TCP holds the client back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// `socket.request.max.bytes`: a longer frame closes the connection.
    pub request_bytes_max: usize,
    /// Requests that were read and whose answers are not sent. A smaller value saves memory, a larger one allows
    /// deeper pipelining. Kafka has 1.
    pub in_flight_max: usize,
    /// Bytes of answers that are ready, but not sent. One answer may be larger; then the next request waits.
    pub unsent_bytes_max: usize,
    /// `connections.max.idle.ms`: the longest time without a whole request or answer while no request is being handled.
    pub idle_max: Duration,
    /// How long a connection waits for memory. Then the connections are closed whose clients keep most of it, with
    /// requests that they do not complete or answers that they do not read.
    pub memory_wait_max: Duration,
    /// Received bytes of all connections of a shard that wait for room in the budget. A further connection is closed.
    pub held_back_bytes_max: usize,
    /// Memory of all connections of a shard for unsent answers and decoded entries, at which no request begins.
    pub work_bytes_max: usize,
}

impl Default for Limits {
    /// Kafka's defaults of its properties. The other numbers are guesses.
    fn default() -> Limits {
        Limits {
            request_bytes_max: 100 * 1024 * 1024,
            in_flight_max: 128,
            unsent_bytes_max: 4 * 1024 * 1024,
            idle_max: Duration::from_secs(600),
            memory_wait_max: Duration::from_secs(1),
            held_back_bytes_max: 64 * 1024 * 1024,
            work_bytes_max: 128 * 1024 * 1024,
        }
    }
}
