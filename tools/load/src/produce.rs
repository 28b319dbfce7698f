//! `ringlog bench produce`.

use std::rc::Rc;
use std::time::Duration;

use clap::Args;
use cli::CliError;
use client::{Cluster, Topic};
use serde_json::json;

use crate::flags::{self, Common, Shape};
use crate::leaders::Leaders;
use crate::payload::Payload;
use crate::producer::{BUFFER_BYTES, Batching, Config, Keys, Producer, Producers};
use crate::progress::Shown;
use crate::properties::client_config;
use crate::run::Run;
use crate::schedule::Schedule;
use crate::setup::connected;

/// Number of records if no end of the run is given.
const RECORDS_DEFAULT: u64 = 1_000_000;
/// Time between the setup and the first due record.
const START_DELAY: Duration = Duration::from_millis(20);

#[derive(Debug, Args)]
pub struct Produce {
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    shape: Shape,
    /// Batches per request, each for another partition.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    request_batches: u32,
}

impl Produce {
    pub fn run(mut self) -> Result<(), CliError> {
        if self.common.seconds.is_none() {
            self.common.records.get_or_insert(RECORDS_DEFAULT);
        }
        let config = client_config(&self.common.target, |properties| self.shape.fill(properties))?;
        connected(config, async |cluster| self.measure(&cluster).await)
    }

    async fn measure(&self, cluster: &Cluster) -> Result<(), CliError> {
        let (common, shape) = (&self.common, &self.shape);
        let burst_records = u64::from(shape.batch_records) * u64::from(self.request_batches);
        shape.check_size(shape.batch_records.into())?;
        let topic = common.topic(cluster).await?;
        let payload = Payload::of_text(shape.batch_records, shape.record_bytes, shape.delivery.codec());
        let sending = Sending {
            payload: payload.prebuilt(shape.batch_records)?,
            burst_records,
            batch_records: shape.batch_records,
            request_batches: self.request_batches as usize,
        };
        let run = Run::new(cluster.timeout(), 0);
        let leaders = Leaders::new(Leaders::finder(cluster), topic.clone());
        let producers = sending
            .connect(cluster, (common, shape), (&topic, &leaders), &run)
            .await?;
        let described = common.to_json(cluster, &topic).await;
        let settings = flags::merged([
            flags::settings("produce", cluster.bootstrap(), "send to acknowledgement"),
            described,
            shape.to_json(),
            json!({"request_batches": self.request_batches}),
        ]);
        let progress = common.progress(Shown::Requests, common.records)?;
        begin(&producers, (common, shape), START_DELAY);
        run.supervise(&progress, common.watch_pid, producers.produce())
            .await;
        common.report(&run, progress, &run.figures_of(&run.tally), settings)
    }
}

/// How the records of a run are sent.
pub struct Sending {
    pub payload: Payload,
    /// Number of records that are due at once.
    pub burst_records: u64,
    pub batch_records: u32,
    pub request_batches: usize,
}

impl Sending {
    /// Each connection gets a producer of its own.
    pub async fn connect(
        self,
        cluster: &Cluster,
        (common, shape): (&Common, &Shape),
        (topic, leaders): (&Topic, &Rc<Leaders>),
        run: &Rc<Run>,
    ) -> Result<Producers, CliError> {
        let shares = common.shares(topic, true);
        let config = Rc::new(Config {
            schedule: Schedule::new(self.burst_records, common.records.unwrap_or(u64::MAX)),
            payload: self.payload,
            keys: Keys::None,
            record_bytes: shape.record_bytes,
            buffer_bytes: BUFFER_BYTES,
            batching: Batching {
                batch_records: self.batch_records,
                linger: Duration::ZERO,
                request_batches: self.request_batches,
                request_records: u64::MAX,
            },
            acks: shape.delivery.acks(),
            in_flight: shape.in_flight_max(),
            producers: shares.len(),
        });
        let mut all = Vec::new();
        for (number, partitions) in shares.iter().enumerate() {
            let shared = (config.clone(), run.clone());
            all.push(Producer::connect(shared, cluster, leaders.clone(), partitions, number, None).await?);
        }
        let run = run.clone();
        Ok(Producers { config, run, all })
    }
}

pub fn begin(producers: &Producers, (common, shape): (&Common, &Shape), delay: Duration) {
    let start = reactor::now() + delay;
    producers.run.begin(start, common.warmup, common.seconds);
    if shape.rate > 0.0 {
        producers.set_rate(start, shape.rate);
    }
}
