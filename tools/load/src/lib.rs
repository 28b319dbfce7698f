//! `ringlog bench`: a load generator for any Kafka broker.
//!
//! The load is an open loop: at a given rate, every request has an intended time, which is fixed before the
//! run. Latency counts from that time, so a broker that stalls cannot hide the stall by delaying the load
//! (coordinated omission). Everything runs on one thread, so that `taskset` selects the core of the load.
//!
//! `pace` has the schedule and `load` builds batches. `produce_lane` and `fetch_lane` are connections
//! that write and read frames themselves, because the general client would need more processor time than the
//! broker. `tally` counts, and `usage` measures processor times. `first_ack` measures a start, and
//! `ceiling` is a server without a broker's work, as an upper limit. `disk` and `disk_files` measure a disk alone.
//! `groups` and `transactions` measure coordinators, `connections` handshakes and authentication.

mod ceiling;
mod connections;
mod consume;
mod disk;
mod disk_files;
mod fetch_lane;
mod fetch_wire;
mod first_ack;
mod groups;
mod latency;
mod load;
mod pace;
mod produce;
mod produce_lane;
mod produce_wire;
mod progress;
mod setup;
mod stamp;
mod tally;
mod transactions;
mod usage;

use clap::{Args, Subcommand};
use cli::CliError;
use cli::arguments::{AcksArg, parse_codec, parse_pair};
use cli::target::Target;
use client::Cluster;
use engine::batch::Codec;

/// Measure a broker with an open-loop load and a histogram of latencies.
#[derive(Debug, Args)]
pub struct Bench {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Produce pre-built batches. Latency: from the intended send time to the acknowledgement.
    Produce(produce::Produce),
    /// Fetch a topic as fast as possible, without decompression. Latency: of each fetch.
    Consume(consume::Consume),
    /// Produce and consume. Latency: from a record's intended send time to its arrival at a consumer of this
    /// process.
    Latency(latency::Latency),
    /// Measure the time until a starting broker acknowledges its first record.
    FirstAck(first_ack::FirstAck),
    /// Run a server that receives and acknowledges batches without checking them, to measure the upper limit
    /// for any broker.
    Ceiling(ceiling::Ceiling),
    /// Measure a disk without a broker: synced writes and appends, reads, small synced writes, writes to many files.
    Disk(disk::Disk),
    /// Measure a large consumer group: the time until it is stable, heartbeats and commits.
    Groups(groups::Groups),
    /// Open many connections, with their handshakes and authentication. Latency: until the first answer.
    Connections(connections::Connections),
    /// Commit small transactions. Latency: of each commit.
    Transactions(transactions::Transactions),
}

impl Bench {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::Produce(command) => command.run(),
            Action::Consume(command) => command.run(),
            Action::Latency(command) => command.run(),
            Action::FirstAck(command) => command.run(),
            Action::Ceiling(command) => command.run(),
            Action::Disk(command) => command.run(),
            Action::Groups(command) => command.run(),
            Action::Connections(command) => command.run(),
            Action::Transactions(command) => command.run(),
        }
    }
}

/// Options that all loads share.
#[derive(Debug, Args)]
struct Common {
    #[command(flatten)]
    target: Target,
    /// The topic. It is created with --partitions if it does not exist.
    #[arg(long, value_name = "TOPIC", default_value = "ringlog-bench")]
    topic: String,
    /// Number of partitions, if the topic is created.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..))]
    partitions: i32,
    /// Number of replicas, if the topic is created. -1: the broker's default.replication.factor.
    #[arg(long, value_name = "N", default_value_t = -1)]
    replication_factor: i16,
    /// A config, if the topic is created; can be repeated.
    #[arg(long = "topic-config", value_name = "KEY=VALUE", value_parser = parse_pair)]
    topic_configs: Vec<(String, String)>,
    /// Connections to each broker that leads partitions of the topic.
    #[arg(long, value_name = "C", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=4096))]
    connections: u32,
    /// Stop after this number of records.
    #[arg(long, value_name = "N")]
    records: Option<u64>,
    /// Stop after this number of seconds, without the warm-up.
    #[arg(long, value_name = "S")]
    seconds: Option<f64>,
    /// Seconds of warm-up, which are not measured.
    #[arg(long, value_name = "S", default_value_t = 0.0)]
    warmup: f64,
    /// A process on this machine, usually the broker, whose processor time is also reported.
    #[arg(long, value_name = "PID")]
    watch_pid: Option<u32>,
}

impl Common {
    /// Runs a load and prints its figures. `latency` says what was timed.
    fn run(
        &self,
        latency: &str,
        measure: impl AsyncFnOnce(Cluster) -> Result<tally::Result, CliError>,
    ) -> Result<(), CliError> {
        self.target.run(measure)?.print(self.target.json, latency)
    }
}

/// Options for the produced records.
#[derive(Debug, Args)]
struct Shape {
    /// Size of a record's value.
    #[arg(long, value_name = "B", default_value_t = 1024)]
    record_bytes: usize,
    /// Records per batch.
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..))]
    batch_records: u32,
    /// Maximum number of unacknowledged requests per connection [default: 5, or 100 with --rate].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    in_flight: Option<u32>,
    /// Wait for the acknowledgement of 0 (no broker), 1 (the leader) or all in-sync replicas.
    #[arg(long, value_enum, allow_hyphen_values = true, default_value = "all")]
    acks: AcksArg,
    /// none, gzip, snappy, lz4 or zstd.
    #[arg(long, value_name = "CODEC", default_value = "none", value_parser = parse_codec)]
    compression: Codec,
    /// Records per second, evenly spread. 0: as fast as possible.
    #[arg(long, value_name = "R", default_value_t = 0.0)]
    rate: f64,
}

/// The default of Kafka's producers (`max.in.flight.requests.per.connection`).
const IN_FLIGHT_FAST: u32 = 5;
/// With a rate, the broker must be the bottleneck, not this limit: a batch that waits here has latency, too,
/// but is not sent.
const IN_FLIGHT_AT_RATE: u32 = 100;

impl Shape {
    fn in_flight_max(&self) -> usize {
        let default = if self.rate > 0.0 {
            IN_FLIGHT_AT_RATE
        } else {
            IN_FLIGHT_FAST
        };
        self.in_flight.unwrap_or(default) as usize
    }
}
