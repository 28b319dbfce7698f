//! Flags that several loads share.

use std::time::Duration;

use clap::Args;
use cli::arguments::{AcksArg, parse_codec, parse_pair};
use cli::target::Target;
use cli::{CliError, output};
use client::{Acks, FetchConfig, Topic};
use engine::batch::Codec;
use serde_json::{Value, json};

use crate::figures::Figures;
use crate::progress::{Intervals, Progress, Shown};
use crate::run::Run;

/// The default of Kafka's producers (`max.in.flight.requests.per.connection`).
pub const IN_FLIGHT_OF_KAFKA: u32 = 5;
/// With a rate, the broker must be the bottleneck, not this limit.
const IN_FLIGHT_AT_RATE: u32 = 100;
/// Ten times the default of `socket.request.max.bytes`.
pub const BATCH_BYTES_MAX: u64 = 1 << 30;
pub const RATE_MAX: f64 = 1e9;

/// `inf` lasts until a signal.
pub fn parse_seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse::<f64>().ok().filter(|seconds| !seconds.is_nan());
    let seconds = seconds.ok_or("expected a number of seconds")?;
    Ok(Duration::try_from_secs_f64(seconds.max(0.0)).unwrap_or(Duration::MAX))
}

pub fn parse_interval(text: &str) -> Result<Duration, String> {
    let is_usual = |interval: &Duration| (0.1..=3600.0).contains(&interval.as_secs_f64());
    let interval = parse_seconds(text).ok().filter(is_usual);
    interval.ok_or_else(|| "expected 0.1 to 3600".to_owned())
}

fn parse_rate(text: &str) -> Result<f64, String> {
    let rate = text.parse::<f64>().ok().filter(|rate| *rate <= RATE_MAX);
    rate.ok_or_else(|| "expected 0 to 1000000000".to_owned())
}

/// The flags of a load on one topic.
#[derive(Debug, Args)]
pub struct Common {
    #[command(flatten)]
    pub target: Target,
    /// The topic [default: ringlog-bench]. A load that produces creates it if it does not exist.
    #[arg(long, value_name = "TOPIC")]
    pub topic: Option<String>,
    /// Number of partitions, if the topic is created [default: 1].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    pub partitions: Option<i32>,
    #[command(flatten)]
    pub creation: Creation,
    /// Connections to each broker that leads partitions of the topic.
    #[arg(long, value_name = "C", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub connections: u32,
    /// Stop after this number of records.
    #[arg(long, value_name = "N")]
    pub records: Option<u64>,
    /// Stop after this number of seconds, without the warm-up. inf: at Ctrl-C.
    #[arg(long, value_name = "S", value_parser = parse_seconds)]
    pub seconds: Option<Duration>,
    /// Seconds of warm-up, which are not measured.
    #[arg(long, value_name = "S", default_value = "0", value_parser = parse_seconds)]
    pub warmup: Duration,
    /// A process on this machine, usually the broker, whose processor time is also reported.
    #[arg(long, value_name = "PID")]
    pub watch_pid: Option<u32>,
    #[command(flatten)]
    pub intervals: Intervals,
}

#[derive(Debug, Args)]
pub struct Creation {
    /// Number of replicas of a new topic. -1: the broker's default.replication.factor.
    #[arg(long, value_name = "N", default_value_t = -1)]
    pub replication_factor: i16,
    /// A config of a new topic; can be repeated.
    #[arg(long = "topic-config", value_name = "KEY=VALUE", value_parser = parse_pair)]
    pub topic_configs: Vec<(String, String)>,
}

impl Creation {
    /// The topic as it is, whatever the flags have asked for.
    pub fn to_json(&self, topic: &Topic) -> Value {
        let configs = self
            .topic_configs
            .iter()
            .map(|(key, value)| format!("{key}={value}"));
        json!({
            "partitions": topic.partitions.len(),
            "replication_factor": topic.replication_factor(),
            "topic_configs": configs.collect::<Vec<_>>(),
        })
    }
}

/// The keys of several JSON objects in one.
pub fn merged<const N: usize>(objects: [Value; N]) -> Value {
    let entries = objects.into_iter().filter_map(|object| match object {
        Value::Object(entries) => Some(entries),
        _ => None,
    });
    Value::Object(entries.flatten().collect())
}

/// The settings that every run has. `latency` names the start and the end of what is timed.
pub fn settings(command: &str, bootstrap: &str, latency: &str) -> Value {
    json!({
        "command": command,
        "bootstrap": bootstrap,
        "latency": latency,
        "version": env!("CARGO_PKG_VERSION"),
        "started_unix_ms": reactor::wall_ms(),
    })
}

impl Common {
    pub fn progress(&self, shown: Shown, records: Option<u64>) -> Result<Progress, CliError> {
        Progress::start(&self.intervals, self.target.json, shown, records)
    }

    pub fn to_json(&self, topic: &Topic) -> Value {
        let own = json!({
            "topic": topic.name,
            "connections": self.connections,
            "records": self.records,
            "seconds": self.seconds.filter(|seconds| *seconds < Duration::MAX).map(|seconds| seconds.as_secs_f64()),
            "warmup_s": self.warmup.as_secs_f64(),
        });
        merged([own, self.creation.to_json(topic)])
    }

    /// Prints the result, also of a run that has failed.
    pub fn report(
        &self,
        run: &Run,
        progress: Progress,
        figures: &Figures,
        settings: Value,
    ) -> Result<(), CliError> {
        let latency = settings["latency"].as_str().unwrap_or_default().to_owned();
        let to_json = || {
            merged([
                figures.to_json(),
                json!({"settings": settings, "failure": run.failure(figures)}),
            ])
        };
        output::emit(self.target.json, to_json, || figures.to_text(&latency));
        run.verdict(figures).and(progress.result())
    }
}

/// Options for the produced records.
#[derive(Debug, Args)]
pub struct Shape {
    /// Size of a record's value.
    #[arg(long, value_name = "B", default_value_t = 1024)]
    pub record_bytes: usize,
    /// Records per batch.
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..))]
    pub batch_records: u32,
    /// Maximum number of unacknowledged requests per connection [default: 5, or 100 with --rate].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub in_flight: Option<u32>,
    #[command(flatten)]
    pub delivery: Delivery,
    /// Records per second, evenly spread. 0: as fast as possible.
    #[arg(long, value_name = "R", default_value_t = 0.0, value_parser = parse_rate)]
    pub rate: f64,
}

impl Shape {
    pub fn in_flight_max(&self) -> usize {
        let default = if self.rate > 0.0 {
            IN_FLIGHT_AT_RATE
        } else {
            IN_FLIGHT_OF_KAFKA
        };
        self.in_flight.unwrap_or(default) as usize
    }

    /// Refuses requests of this many records if they would fill the memory.
    pub fn check_size(&self, records: u64) -> Result<(), CliError> {
        match records.saturating_mul((self.record_bytes as u64).saturating_add(64)) {
            ..=BATCH_BYTES_MAX => Ok(()),
            _ => Err(CliError::Usage(format!(
                "a request of {records} records of {} bytes would exceed 1 GiB",
                self.record_bytes
            ))),
        }
    }

    pub fn to_json(&self) -> Value {
        let own = json!({
            "record_bytes": self.record_bytes,
            "batch_records": self.batch_records,
            "in_flight": self.in_flight_max(),
            "rate": self.rate,
        });
        merged([own, self.delivery.to_json()])
    }
}

#[derive(Debug, Args)]
pub struct Delivery {
    /// Wait for the acknowledgement of 0 (no broker), 1 (the leader) or all in-sync replicas.
    #[arg(long, value_enum, allow_hyphen_values = true, default_value = "all")]
    pub acks: AcksArg,
    /// none, gzip, snappy, lz4 or zstd.
    #[arg(long, value_name = "CODEC", default_value = "none", value_parser = parse_codec)]
    pub compression: Codec,
}

impl Delivery {
    pub fn to_json(&self) -> Value {
        let acks = match self.acks.into() {
            Acks::All => "all".to_owned(),
            acks => acks.code().to_string(),
        };
        json!({"acks": acks, "compression": self.compression.name()})
    }
}

#[derive(Debug, Args)]
pub struct FetchLimits {
    /// Maximum bytes of a fetch response.
    #[arg(long, value_name = "BYTES", default_value_t = 50 << 20)]
    fetch_max_bytes: i32,
    /// Maximum bytes of one partition in a fetch response.
    #[arg(long, value_name = "BYTES", default_value_t = 1 << 20)]
    partition_max_bytes: i32,
    /// Minimum bytes of a fetch response, unless --fetch-max-wait-ms is over.
    #[arg(long, value_name = "BYTES", default_value_t = 1)]
    fetch_min_bytes: i32,
    /// How long the broker may wait for --fetch-min-bytes.
    #[arg(long, value_name = "MS", default_value_t = 500)]
    fetch_max_wait_ms: u32,
}

impl FetchLimits {
    pub fn config(&self) -> FetchConfig {
        FetchConfig {
            max_wait: Duration::from_millis(self.fetch_max_wait_ms.into()),
            min_bytes: self.fetch_min_bytes,
            max_bytes: self.fetch_max_bytes,
            partition_max_bytes: self.partition_max_bytes,
        }
    }

    pub fn to_json(&self) -> Value {
        json!({
            "fetch_max_bytes": self.fetch_max_bytes,
            "partition_max_bytes": self.partition_max_bytes,
            "fetch_min_bytes": self.fetch_min_bytes,
            "fetch_max_wait_ms": self.fetch_max_wait_ms,
        })
    }
}
