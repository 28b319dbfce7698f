//! The load that measures end-to-end latency at a fixed rate (open loop).

use super::load::Load;

/// Records per second. Then the most records that Kafka's clients put into a batch of `batch.size` = 16 KiB.
const RATE: u32 = 10_000;
const BATCH_RECORDS_MAX: u32 = 15;
const LIGHT_RATE: u32 = 2_000;

/// One producer connection without linger: a request takes all records that are due when it is sent.
pub fn stream() -> Load {
    at_rate(RATE, "")
}

/// The same at a rate at which nearly every record has its own request. With the five requests in flight of Kafka's producer, a slow
/// broker gets larger batches instead of a long queue.
pub fn light() -> Load {
    at_rate(LIGHT_RATE, "--in-flight 5")
}

fn at_rate(rate: u32, options: &str) -> Load {
    Load::new(&format!(
        "latency --rate {rate} --record-bytes 1024 --coalesce {BATCH_RECORDS_MAX} --connections 1 --partitions 1 --acks all {options}"
    ))
}
