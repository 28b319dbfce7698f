//! `ringlog bench latency`: producers and consumers in one process, so that one clock measures both ends.

use std::time::Duration;

use clap::Args;
use cli::CliError;
use client::{Cluster, OffsetSpec, list_offsets};
use reactor::Task;
use serde_json::json;

use crate::consumer::Arrivals;
use crate::flags::{self, Common, FetchLimits, IN_FLIGHT_OF_KAFKA, Shape};
use crate::leaders::Leaders;
use crate::payload::Payload;
use crate::produce::{self, Sending};
use crate::progress::Shown;
use crate::properties::client_config;
use crate::run::Run;
use crate::setup::connected;
use crate::stamp::STAMP_BYTES;

/// Records per second if no rate is given. Without a rate, the end-to-end latency would only measure the queue.
const RATE_DEFAULT: f64 = 1000.0;
/// Time between the setup and the first due record, so that the consumers' first fetch is already waiting.
const START_DELAY: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
pub struct Latency {
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    shape: Shape,
    #[command(flatten)]
    limits: FetchLimits,
    /// Put up to N due records into one batch, like clients without linger. Sets --batch-records to 1, and
    /// the default of --in-flight to 5.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    coalesce: Option<u32>,
}

impl Latency {
    pub fn run(mut self) -> Result<(), CliError> {
        let config = client_config(&self.common.target, |properties| {
            self.shape.fill(properties)?;
            self.limits.fill(properties)
        })?;
        if self.shape.rate <= 0.0 {
            self.shape.rate = RATE_DEFAULT;
        }
        if self.coalesce.is_some() {
            self.shape.batch_records = 1;
            self.shape.in_flight.get_or_insert(IN_FLIGHT_OF_KAFKA);
        }
        if self.common.records.is_none() {
            self.common.seconds.get_or_insert(Duration::from_secs(10));
        }
        self.shape.record_bytes = self.shape.record_bytes.max(STAMP_BYTES);
        connected(config, async |cluster| self.measure(&cluster).await)
    }

    async fn measure(&self, cluster: &Cluster) -> Result<(), CliError> {
        let (common, shape) = (&self.common, &self.shape);
        let batch_records = self.coalesce.unwrap_or(shape.batch_records);
        shape.check_size(batch_records.into())?;
        let topic = common.topic(cluster).await?;
        let ends = list_offsets(cluster, &topic.name, &topic.indexes(), OffsetSpec::Latest).await?;
        let run = Run::new(cluster.timeout(), 1);
        let leaders = Leaders::new(Leaders::finder(cluster), topic.clone());
        let shares = common.shares(&topic, false);
        let consumers =
            crate::consume::connect(cluster, &run, &leaders, &shares, &ends, &self.limits).await?;
        let payload = Payload::of_text(batch_records, shape.record_bytes, shape.delivery.codec());
        let sending = Sending {
            payload: payload.stamped(run.stamps),
            burst_records: shape.batch_records.into(),
            batch_records,
            request_batches: 1,
        };
        let producers = sending
            .connect(cluster, (common, shape), (&topic, &leaders), &run)
            .await?;
        let described = common.to_json(cluster, &topic).await;
        let settings = flags::merged([
            flags::settings("latency", cluster.bootstrap(), "send to arrival"),
            described,
            shape.to_json(),
            self.limits.to_json(),
            json!({"coalesce": self.coalesce}),
        ]);
        let progress = common.progress(Shown::Arrivals, common.records)?;
        produce::begin(&producers, (common, shape), START_DELAY);
        let arrivals = Arrivals {
            run: run.clone(),
            subscription: 0,
        };
        let reading = consumers.into_iter().map(|consumer| {
            let arrivals = arrivals.clone();
            reactor::spawn(async move { consumer.read(&arrivals).await })
        });
        let reading: Vec<_> = reading.collect();
        let work = async {
            producers.produce().await;
            Arrivals::finish(&run, &producers.config.schedule).await;
        };
        run.supervise(&progress, common.watch_pid, work).await;
        reading.iter().for_each(Task::abort);
        common.report(&run, progress, &run.figures_of(&run.arrivals), settings)
    }
}
