//! The times, sizes and rates of the scenario `balance`. Minutes become seconds, and gigabytes become kilobytes.

use std::time::Duration;

/// The first one is only for seeds that damage a replica, because the scrubber costs more than an idle broker.
pub const PROPERTIES: &[&str] = &[
    "ringlog.scrub.interval.ms=1000",
    "ringlog.balance.window.ms=1000",
    "ringlog.balance.dead.ms=5000",
    "leader.imbalance.check.interval.seconds=3",
    "log.segment.delete.delay.ms=500",
    // Otherwise one fetch could copy a whole partition, whatever the rate is.
    "replica.fetch.max.bytes=16384",
];
pub const WINDOW: Duration = Duration::from_secs(1);
pub const DEAD: Duration = Duration::from_secs(5);
/// A moved partition has a cooldown of 36 windows.
pub const COOLDOWN_TIME: Duration = Duration::from_secs(36);

pub const REPLICATION_FACTOR: usize = 3;
pub const PARTITIONS: usize = 12;
/// Each partition begins with so many batches of [`BATCH_BYTES`].
pub const BATCH_COUNT: usize = 12;
pub const BATCH_BYTES: usize = 16_000;

pub const MODE_NAME: &str = "ringlog.balance";
pub const RATE_NAME: &str = "ringlog.balance.bytes.per.second";
/// A move takes twelve seconds, so a fault can interrupt it.
pub const SLOW: u64 = 16_000;
/// A move takes three seconds.
pub const MEDIUM: u64 = 64_000;
/// Each episode begins and ends with this rate. Simulated time costs processor time, also while brokers wait for a throttle.
pub const FAST: u64 = 1_000_000;
