//! Flags that several loads share.

use std::time::Duration;

use clap::{Args, ValueEnum};
use cli::arguments::{AcksArg, parse_codec, parse_pair};
use cli::target::Target;
use cli::{CliError, output};
use client::{Acks, Cluster, FetchConfig, Topic};
use engine::batch::Codec;
use serde_json::{Value, json};

use crate::environment::Environment;
use crate::figures::Figures;
use crate::progress::{Intervals, Progress, Shown};
use crate::properties::{Properties, number};
use crate::run::Run;

/// The default of Kafka's producers (`max.in.flight.requests.per.connection`).
pub const IN_FLIGHT_OF_KAFKA: u32 = 5;
pub const IN_FLIGHT_MAX: u32 = 100_000;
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

pub fn fill_in_flight(flag: &mut Option<u32>, properties: &mut Properties) -> Result<(), CliError> {
    let name = "max.in.flight.requests.per.connection";
    properties.fill(flag, name, number::<_, 1, IN_FLIGHT_MAX>)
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

#[derive(Debug, Clone, Args)]
pub struct Creation {
    /// Number of replicas of a new topic. -1: default.replication.factor, or else three if the cluster has the brokers.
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

    /// Only JSON has the brokers' configs, so only JSON costs them these requests. Call it before [`settings`], which notes the time.
    pub async fn to_json(&self, cluster: &Cluster, topic: &Topic) -> Value {
        let environment = match self.target.json {
            true => Environment::ask(cluster, topic).await.to_json(),
            false => Value::Null,
        };
        let own = json!({
            "topic": topic.name,
            "connections": self.connections,
            "records": self.records,
            "seconds": self.seconds.filter(|seconds| *seconds < Duration::MAX).map(|seconds| seconds.as_secs_f64()),
            "warmup_s": self.warmup.as_secs_f64(),
        });
        merged([own, self.creation.to_json(topic), environment])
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
                json!({"settings": settings}),
                run.to_json(figures),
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
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(IN_FLIGHT_MAX)))]
    pub in_flight: Option<u32>,
    #[command(flatten)]
    pub delivery: Delivery,
    /// Records per second, evenly spread. 0: as fast as possible.
    #[arg(long, value_name = "R", default_value_t = 0.0, value_parser = parse_rate)]
    pub rate: f64,
}

impl Shape {
    pub fn fill(&mut self, properties: &mut Properties) -> Result<(), CliError> {
        fill_in_flight(&mut self.in_flight, properties)?;
        self.delivery.fill(properties)
    }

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

#[derive(Debug, Clone, Args)]
pub struct Delivery {
    /// Wait for the acknowledgement of 0 (no broker), 1 (the leader) or all in-sync replicas [default: the property acks, or all].
    #[arg(long, value_enum, allow_hyphen_values = true)]
    acks: Option<AcksArg>,
    /// none, gzip, snappy, lz4 or zstd [default: compression.type, or none].
    #[arg(long, value_name = "CODEC", value_parser = parse_codec)]
    compression: Option<Codec>,
}

impl Delivery {
    pub fn fill(&mut self, properties: &mut Properties) -> Result<(), CliError> {
        properties.fill(&mut self.acks, "acks", |text| {
            AcksArg::from_str(text, true).map_err(|_| "expected 0, 1 or all".to_owned())
        })?;
        properties.fill(&mut self.compression, "compression.type", parse_codec)
    }

    pub fn acks(&self) -> Acks {
        self.acks.map_or(Acks::All, Acks::from)
    }

    pub fn acks_name(&self) -> String {
        match self.acks() {
            Acks::All => "all".to_owned(),
            acks => acks.code().to_string(),
        }
    }

    pub fn codec(&self) -> Codec {
        self.compression.unwrap_or(Codec::None)
    }

    pub fn to_json(&self) -> Value {
        json!({"acks": self.acks_name(), "compression": self.codec().name()})
    }
}

#[derive(Debug, Clone, Args)]
pub struct FetchLimits {
    /// Maximum bytes of a fetch response [default: fetch.max.bytes, or 52428800].
    #[arg(long, value_name = "BYTES")]
    fetch_max_bytes: Option<i32>,
    /// Maximum bytes of one partition in a fetch response [default: max.partition.fetch.bytes, or 1048576].
    #[arg(long, value_name = "BYTES")]
    partition_max_bytes: Option<i32>,
    /// Minimum bytes of a fetch response, unless --fetch-max-wait-ms is over [default: fetch.min.bytes, or 1].
    #[arg(long, value_name = "BYTES")]
    fetch_min_bytes: Option<i32>,
    /// How long the broker may wait for --fetch-min-bytes [default: fetch.max.wait.ms, or 500].
    #[arg(long, value_name = "MS")]
    fetch_max_wait_ms: Option<u32>,
}

impl FetchLimits {
    pub fn fill(&mut self, properties: &mut Properties) -> Result<(), CliError> {
        const MOST: u32 = i32::MAX as u32;
        for (flag, name) in [
            (&mut self.fetch_max_bytes, "fetch.max.bytes"),
            (&mut self.partition_max_bytes, "max.partition.fetch.bytes"),
            (&mut self.fetch_min_bytes, "fetch.min.bytes"),
        ] {
            properties.fill(flag, name, number::<_, 0, MOST>)?;
        }
        properties.fill(
            &mut self.fetch_max_wait_ms,
            "fetch.max.wait.ms",
            number::<_, 0, MOST>,
        )
    }

    /// The defaults are those of Kafka's Java client.
    pub fn config(&self) -> FetchConfig {
        FetchConfig {
            max_wait: Duration::from_millis(self.fetch_max_wait_ms.unwrap_or(500).into()),
            min_bytes: self.fetch_min_bytes.unwrap_or(1),
            max_bytes: self.fetch_max_bytes.unwrap_or(50 << 20),
            partition_max_bytes: self.partition_max_bytes.unwrap_or(1 << 20),
        }
    }

    pub fn to_json(&self) -> Value {
        let config = self.config();
        json!({
            "fetch_max_bytes": config.max_bytes,
            "partition_max_bytes": config.partition_max_bytes,
            "fetch_min_bytes": config.min_bytes,
            "fetch_max_wait_ms": config.max_wait.as_millis() as u64,
        })
    }
}
