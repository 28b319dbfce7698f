//! `ringlog bench latency`: producers and consumers in one process, so that one clock measures both ends.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use clap::Args;
use cli::CliError;
use client::{Cluster, OffsetSpec, list_offsets};
use engine::batch::Batch;
use reactor::Instant;
use reactor::join_all;

use super::consume::{self, FetchLimits};
use super::fetch_lane::FetchLane;
use super::produce::{self, Sending};
use super::produce_lane::{ProduceLane, Source};
use super::progress::Progress;
use super::stamp::{self, Stamper};
use super::tally::{Result as Figures, Tally};
use super::usage::Watch;
use super::{Common, IN_FLIGHT_FAST, Shape};

/// Records per second if no rate is given. Without a rate, the end-to-end latency would only measure the
/// queue.
const RATE_DEFAULT: f64 = 1000.0;
/// Time between the setup and the first intended send time, so that the consumers' first fetch is already
/// waiting.
const START_DELAY: Duration = Duration::from_millis(200);
/// How long after the last acknowledgement records may still arrive.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum decompressed size of a batch.
const DECOMPRESSED_BYTES_MAX: usize = 64 << 20;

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

/// Counts the records that arrive, with their latencies.
struct Arrivals {
    run: u64,
    epoch: Instant,
    tally: Rc<RefCell<Tally>>,
    /// All arrived records of the run, including the warm-up.
    count: Cell<u64>,
}

impl Latency {
    pub fn run(mut self) -> Result<(), CliError> {
        if self.shape.rate <= 0.0 {
            self.shape.rate = RATE_DEFAULT;
        }
        if self.coalesce.is_some() {
            self.shape.batch_records = 1;
            self.shape.in_flight.get_or_insert(IN_FLIGHT_FAST);
        }
        if self.common.records.is_none() && self.common.seconds.is_none() {
            self.common.seconds = Some(10.0);
        }
        let json = self.common.target.json;
        let figures = self
            .common
            .target
            .run(async |cluster| self.measure(&cluster).await)?;
        figures.print(json, "send to arrival")
    }

    async fn measure(&self, cluster: &Cluster) -> Result<Figures, CliError> {
        let topic = self.common.topic(cluster).await?;
        let partitions: Vec<i32> = topic.partitions.iter().map(|partition| partition.index).collect();
        let ends = list_offsets(cluster, &topic.name, &partitions, OffsetSpec::Latest).await?;
        // each partition must have only one reader, or its records would arrive twice
        let readers = Common {
            connections: self.common.connections.min(partitions.len() as u32),
            ..self.common()
        };
        let fetching = consume::lanes(cluster, &readers, &topic, &ends, self.limits.config()).await?;

        let shape = &self.shape;
        let (run, epoch) = (reactor::random_u64(), reactor::now());
        let coalesce_max = self.coalesce.unwrap_or(1);
        let batch_records = match self.coalesce {
            None => shape.batch_records..=shape.batch_records,
            Some(most) => 1..=most,
        };
        let stamper = Stamper::new(
            batch_records,
            shape.record_bytes,
            shape.compression,
            (run, epoch),
            reactor::wall_ms(),
        )?;
        let sending = Sending {
            source: Source::Stamped(Rc::new(stamper), shape.batch_records),
            request_batches: 1,
            coalesce_max: coalesce_max as usize,
        };
        let connected = produce::connect(cluster, &self.common, shape, &topic, &sending).await?;
        let start = reactor::now() + START_DELAY;
        let measured_from = start + Duration::from_secs_f64(self.common.warmup.max(0.0));
        let sent = Rc::new(RefCell::new(Tally::new(start)));
        let producing = produce::schedule(connected, &self.common, shape, &sending, start, &sent);
        let watch = Watch::start(self.common.watch_pid, measured_from);
        let arrivals = Rc::new(Arrivals {
            run,
            epoch,
            tally: Rc::new(RefCell::new(Tally::new(measured_from))),
            count: Cell::new(0),
        });
        let readers: Vec<_> = fetching
            .into_iter()
            .map(|lane| reactor::spawn(receive_records(lane, arrivals.clone())))
            .collect();
        let progress = Progress::start(arrivals.tally.clone(), &self.common, None);
        join_all(producing.into_iter().map(ProduceLane::run)).await;
        let sent = sent.borrow().result(None);
        let deadline = reactor::now() + ARRIVAL_TIMEOUT;
        while arrivals.count.get() < sent.records && reactor::now() < deadline {
            reactor::sleep(Duration::from_millis(5)).await;
        }
        let usage = watch.finish();
        drop(progress);
        for reader in readers {
            reader.abort();
        }
        let mut tally = arrivals.tally.borrow_mut();
        tally.failed(sent.errors, || sent.first_error.clone().unwrap_or_default());
        tally.failed(sent.records.saturating_sub(arrivals.count.get()), || {
            "records did not arrive".to_owned()
        });
        Ok(tally.result(usage))
    }

    fn common(&self) -> Common {
        Common {
            target: self.common.target.clone(),
            topic: self.common.topic.clone(),
            topic_configs: self.common.topic_configs.clone(),
            ..self.common
        }
    }
}

async fn receive_records(mut lane: FetchLane, arrivals: Rc<Arrivals>) {
    loop {
        let fetched = lane.fetch(|records| arrivals.take(records)).await;
        let error = match fetched {
            Ok(brought) => match brought.errors.first() {
                None => continue,
                Some((partition, error)) => format!("partition {partition}: {error}"),
            },
            Err(error) => error.to_string(),
        };
        arrivals.tally.borrow_mut().failed(1, || error);
        return;
    }
}

impl Arrivals {
    fn take(&self, mut records: &[u8]) {
        let now = reactor::now();
        let mut tally = self.tally.borrow_mut();
        while let Ok((batch, rest)) = Batch::split_first(records) {
            records = rest;
            let Ok(decompressed) = batch.records(DECOMPRESSED_BYTES_MAX) else {
                tally.failed(1, || "an unreadable batch arrived".to_owned());
                continue;
            };
            let (mut count, mut measured) = (0, 0);
            for record in decompressed.iter().flatten() {
                let Some(intended) = stamp::read(record.value.unwrap_or_default(), self.run, self.epoch)
                else {
                    continue;
                };
                count += 1;
                if tally.is_measured(intended) {
                    measured += 1;
                    tally.latency(intended, now);
                }
            }
            self.count.set(self.count.get() + count);
            if measured > 0 {
                tally.arrived(now, measured, batch.size_bytes() as u64);
            }
        }
    }
}
