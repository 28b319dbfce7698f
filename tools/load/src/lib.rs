//! `ringlog bench`: a load generator for any Kafka broker.
//!
//! The load is an open loop: at a given rate, every request has an intended time, which is fixed before the
//! run. Latency counts from that time, so a broker that stalls cannot hide the stall by delaying the load
//! (coordinated omission). Everything runs on one thread, so that `taskset` selects the core of the load.
//!
//! `schedule` says when records are due, and `payload` builds their batches. `producer` and `consumer` write and read frames
//! themselves, because the general client would need more CPU time than the broker. `run` has the course of a run, `tally` counts,
//! `ledger` matches each `stamp` that arrives with its acknowledgement, and `usage` measures CPU times. `properties` applies the files of
//! clients, and `environment` and `limits` say what a result has measured. The other modules are commands.

mod ceiling;
mod connections;
mod consume;
mod consumer;
mod disk;
mod environment;
mod figures;
mod first_ack;
mod flags;
mod groups;
mod input;
mod latency;
mod leaders;
mod ledger;
mod limits;
mod payload;
mod produce;
mod producer;
mod progress;
mod properties;
mod report;
mod run;
mod schedule;
mod setup;
mod stamp;
mod tally;
mod transactions;
mod usage;
mod workload;

use clap::{Args, Subcommand};
use cli::CliError;

/// Measure a broker with an open-loop load and a histogram of latencies.
#[derive(Debug, Args)]
pub struct Bench {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Run a workload file of the OpenMessaging Benchmark, with producers and consumer groups like those of Kafka's Java client.
    Run(workload::RunWorkload),
    /// Write an HTML page that compares the JSON results of runs.
    Report(report::Report),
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
    /// Measure a disk without a broker, name its file system, and estimate what a broker can write there.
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
            Action::Run(command) => command.run(),
            Action::Report(command) => command.run(),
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
