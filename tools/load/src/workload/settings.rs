//! The settings of a workload's producers and consumers: from flags, from properties, or else the defaults of Kafka's Java client.

use std::time::Duration;

use clap::Args;
use cli::CliError;
use client::Acks;
use serde_json::{Value, json};

use super::file::{KeyDistributor, Workload};
use crate::flags::{self, Delivery, FetchLimits, IN_FLIGHT_MAX, IN_FLIGHT_OF_KAFKA};
use crate::payload;
use crate::producer::BUFFER_BYTES;
use crate::properties::{Properties, boolean, number};

/// Kafka's default of `socket.request.max.bytes`.
const REQUEST_BYTES_MAX: u32 = 100 << 20;

#[derive(Debug, Clone, Args)]
pub struct ClientFlags {
    /// Maximum bytes of a batch before compression [default: batch.size, or 16384].
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u32).range(..=i64::from(REQUEST_BYTES_MAX)))]
    batch_size: Option<u32>,
    /// How long a batch waits for more records [default: linger.ms, or 5].
    #[arg(long, value_name = "MS")]
    linger_ms: Option<u16>,
    /// Maximum number of unacknowledged requests per connection. Producers are idempotent with at most 5, and --acks all
    /// [default: max.in.flight.requests.per.connection, or 5].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(IN_FLIGHT_MAX)))]
    in_flight: Option<u32>,
    #[command(flatten)]
    delivery: Delivery,
    #[command(flatten)]
    limits: FetchLimits,
}

#[derive(Debug)]
pub struct ClientSettings {
    pub batch_bytes: u32,
    pub linger_ms: u16,
    pub in_flight: u32,
    pub is_idempotent: bool,
    pub request_bytes: u32,
    pub buffer_bytes: u32,
    pub delivery: Delivery,
    pub limits: FetchLimits,
    pub commits: Commits,
}

/// When a consumer commits its offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Commits {
    Every(Duration),
    /// The OpenMessaging Benchmark commits after each poll if `enable.auto.commit` is off. It does not wait for the response.
    AfterEachFetch,
}

impl ClientFlags {
    pub fn settings(mut self, properties: &mut Properties) -> Result<ClientSettings, CliError> {
        self.delivery.fill(properties)?;
        self.limits.fill(properties)?;
        flags::fill_in_flight(&mut self.in_flight, properties)?;
        properties.fill(
            &mut self.batch_size,
            "batch.size",
            number::<_, 0, REQUEST_BYTES_MAX>,
        )?;
        properties.fill(&mut self.linger_ms, "linger.ms", number::<_, 0, 65_535>)?;
        // The topics are new, and the producers retry until the run's timeout.
        properties.accept("auto.offset.reset", "earliest");
        properties.accept("retries", "2147483647");
        let in_flight = self.in_flight.unwrap_or(IN_FLIGHT_OF_KAFKA);
        let can_be_idempotent = self.delivery.acks() == Acks::All && in_flight <= IN_FLIGHT_OF_KAFKA;
        let is_idempotent = properties
            .take("enable.idempotence", boolean)?
            .unwrap_or(can_be_idempotent);
        if is_idempotent && !can_be_idempotent {
            let why = "enable.idempotence=true needs acks=all, and at most 5 requests in flight";
            return Err(CliError::Usage(why.to_owned()));
        }
        let commits = match properties.take("enable.auto.commit", boolean)? {
            Some(false) => Commits::AfterEachFetch,
            Some(true) | None => {
                let pause_ms = properties.take("auto.commit.interval.ms", number::<_, 1, { u32::MAX }>)?;
                Commits::Every(Duration::from_millis(pause_ms.unwrap_or(5000)))
            }
        };
        let request_bytes = properties.take("max.request.size", number::<_, 1, { u32::MAX }>)?;
        let buffer_bytes = properties.take("buffer.memory", number::<_, 1, { u32::MAX }>)?;
        Ok(ClientSettings {
            batch_bytes: self.batch_size.unwrap_or(16_384),
            linger_ms: self.linger_ms.unwrap_or(5),
            in_flight,
            is_idempotent,
            request_bytes: request_bytes.unwrap_or(1 << 20).min(REQUEST_BYTES_MAX),
            buffer_bytes: buffer_bytes.unwrap_or(BUFFER_BYTES),
            delivery: self.delivery,
            limits: self.limits,
            commits,
        })
    }
}

impl ClientSettings {
    pub fn batch_records_max(&self, workload: &Workload) -> u32 {
        let (batch_bytes, codec) = (self.batch_bytes as usize, self.delivery.codec());
        payload::batch_records(batch_bytes, workload.key_bytes(), workload.message_bytes, codec)
    }

    /// The records in an average batch of this workload.
    pub fn batch_records(&self, workload: &Workload) -> f64 {
        let open_batches = match workload.keys {
            KeyDistributor::NoKey => 1,
            KeyDistributor::RoundRobin | KeyDistributor::Random => workload.partitions,
        };
        let rate = workload.rate / (workload.topics * workload.producers) as f64 / open_batches as f64;
        (rate * f64::from(self.linger_ms) / 1e3).clamp(1.0, self.batch_records_max(workload).into())
    }

    pub fn to_json(&self) -> Value {
        let own = json!({
            "batch_size": self.batch_bytes,
            "linger_ms": self.linger_ms,
            "in_flight": self.in_flight,
            "is_idempotent": self.is_idempotent,
            "max_request_size": self.request_bytes,
            "buffer_memory": self.buffer_bytes,
            "commits": self.commits.to_text(),
        });
        flags::merged([own, self.delivery.to_json(), self.limits.to_json()])
    }

    pub fn to_text(&self) -> String {
        format!(
            "clients: acks={}, linger.ms={}, batch.size={}, compression.type={}, enable.idempotence={}, commits {}",
            self.delivery.acks_name(),
            self.linger_ms,
            self.batch_bytes,
            self.delivery.codec().name(),
            self.is_idempotent,
            self.commits.to_text()
        )
    }
}

impl Commits {
    fn to_text(self) -> String {
        match self {
            Commits::Every(pause) => format!("every {} ms", pause.as_millis()),
            Commits::AfterEachFetch => "after each fetch".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches};

    use super::*;

    fn parse(flags: &[&str]) -> ClientFlags {
        let parser = ClientFlags::augment_args(Command::new("t").no_binary_name(true));
        ClientFlags::from_arg_matches(&parser.get_matches_from(flags)).unwrap()
    }

    fn settings(flags: &[&str], file: &str) -> Result<(Value, Vec<String>), CliError> {
        let mut properties = Properties::parse(file).unwrap();
        Ok((
            parse(flags).settings(&mut properties)?.to_json(),
            properties.ignored(),
        ))
    }

    /// Breaks in production: the estimate of disk space counts a batch header for each record, or too few of them.
    #[test]
    fn an_average_batch_has_the_records_of_one_linger_time_that_fit() {
        let settings = parse(&[]).settings(&mut Properties::parse("linger.ms=5").unwrap());
        let settings = settings.unwrap();
        let file = "topics: 1\npartitionsPerTopic: 6\nmessageSize: 1024\nproducersPerTopic: 1\ntestDurationMinutes: 1";
        for (rate, records) in [("10", 1.0), ("1000", 5.0), ("100000", 15.0)] {
            let workload = Workload::parse(file, &[("producerRate".to_owned(), rate.to_owned())]);
            assert_eq!(settings.batch_records(&workload.unwrap()), records);
        }
    }

    /// Breaks in production: a run measures the defaults, although its file asks for something else.
    #[test]
    fn flags_replace_properties_and_properties_replace_defaults() {
        let file = "acks=1\nlinger.ms=100\nbatch.size=131072\ncompression.type=zstd\nmax.partition.fetch.bytes=77\n\
                    enable.auto.commit=false\nauto.commit.interval.ms=9\nauto.offset.reset=earliest";
        let (found, ignored) = settings(&["--linger-ms", "5"], file).unwrap();
        let keys = [
            "acks",
            "linger_ms",
            "batch_size",
            "compression",
            "partition_max_bytes",
            "is_idempotent",
            "commits",
        ];
        let expected = json!(["1", 5, 131_072, "zstd", 77, false, "after each fetch"]);
        assert_eq!(json!(keys.map(|key| &found[key])), expected);
        assert_eq!(ignored, ["auto.commit.interval.ms"]);
        let expected = json!(["all", 5, 16_384, "none", 1 << 20, true, "every 5000 ms"]);
        let (found, _) = settings(&[], "").unwrap();
        assert_eq!(json!(keys.map(|key| &found[key])), expected);
        assert!(settings(&["--acks", "1"], "enable.idempotence=true").is_err());
    }
}
