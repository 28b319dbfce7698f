//! `ringlog bench consume`.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use clap::{Args, ValueEnum};
use cli::{CliError, output};
use client::{Cluster, OffsetSpec, list_offsets};
use reactor::{Instant, join_all};
use serde_json::json;

use crate::consumer::{Brought, Consumer, Place, Reader};
use crate::flags::{self, Common, FetchLimits};
use crate::leaders::Leaders;
use crate::progress::Shown;
use crate::properties::client_config;
use crate::run::Run;
use crate::setup::connected;

#[derive(Debug, Args)]
pub struct Consume {
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    limits: FetchLimits,
    /// Where to start.
    #[arg(long, value_enum, default_value = "earliest")]
    from: From,
    /// Start again at the first record when the end is reached.
    #[arg(long)]
    again: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum From {
    Earliest,
    Latest,
}

/// Counts the fetches until the end of a run: a number of records, a time, or the ends that the partitions had at its start.
struct Fetches {
    run: Rc<Run>,
    records_left: Cell<u64>,
    starts: BTreeMap<i32, i64>,
    ends: Option<BTreeMap<i32, i64>>,
    again: bool,
    /// A run without a time must not wait for ever for records that nobody produces.
    needs_records: bool,
    brought_at: Cell<Instant>,
    /// Whether the last fetch has come back empty.
    is_idle: Cell<bool>,
}

impl Consume {
    pub fn run(mut self) -> Result<(), CliError> {
        let config = client_config(&self.common.target, |properties| self.limits.fill(properties))?;
        connected(config, async |cluster| self.measure(&cluster).await)
    }

    async fn measure(&self, cluster: &Cluster) -> Result<(), CliError> {
        let common = &self.common;
        let topic = match common.describes_topic() {
            true => common.topic(cluster).await?,
            false => cluster.topic(common.topic_name()).await?,
        };
        let starts = list_offsets(cluster, &topic.name, &topic.indexes(), OffsetSpec::Earliest).await?;
        let ends = list_offsets(cluster, &topic.name, &topic.indexes(), OffsetSpec::Latest).await?;
        let begin = if self.from == From::Earliest {
            &starts
        } else {
            &ends
        };
        let is_bounded = common.records.is_some() || common.seconds.is_some();
        let again = self.again && is_bounded;
        // Connections share a partition only if its records are read repeatedly anyway.
        let shares = common.shares(&topic, again);
        if shares.len() < common.shares(&topic, true).len() {
            output::warn(&format!(
                "the run has {}: each needs a partition of its own",
                output::number::counted(shares.len(), "connection")
            ));
        }
        let run = Run::new(cluster.timeout(), 0);
        let leaders = Leaders::new(Leaders::finder(cluster), topic.clone());
        let consumers = connect(cluster, &run, &leaders, &shares, begin, &self.limits).await?;
        let described = common.to_json(cluster, &topic).await;
        let settings = flags::merged([
            flags::settings("consume", cluster.bootstrap(), "fetch to answer"),
            described,
            self.limits.to_json(),
            json!({"from": format!("{:?}", self.from).to_lowercase(), "again": again}),
        ]);
        let progress = common.progress(Shown::Requests, common.records)?;
        run.begin(reactor::now(), common.warmup, common.seconds);
        let fetches = Rc::new(Fetches {
            run: run.clone(),
            records_left: Cell::new(common.records.unwrap_or(u64::MAX)),
            starts,
            ends: (again || !is_bounded).then_some(ends),
            again,
            needs_records: common.seconds.is_none(),
            brought_at: Cell::new(run.start()),
            is_idle: Cell::new(false),
        });
        let reading = consumers.into_iter().map(|consumer| {
            let fetches = fetches.clone();
            reactor::spawn(async move { consumer.read(&*fetches).await })
        });
        run.supervise_requests(&progress, common.watch_pid, join_all(reading))
            .await;
        if run.is_over() && !(fetches.is_idle.get() && run.tally.borrow().has_no_errors()) {
            run.lasted_until(run.until());
        }
        let figures = run.figures_of(&run.tally);
        if self.from == From::Earliest && figures.records == 0 {
            run.fail(format!("topic {} had no records to measure", topic.name));
        } else if self.from == From::Earliest && fetches.is_idle.get() && common.seconds.is_some() {
            output::warn(
                "the run has reached the end of the topic, and its idle time is left out; --again keeps reading",
            );
        }
        common.report(&run, progress, &figures, settings)
    }
}

/// A consumer for each share of partitions, at these offsets.
pub async fn connect(
    cluster: &Cluster,
    run: &Rc<Run>,
    leaders: &Rc<Leaders>,
    shares: &[Vec<i32>],
    offsets: &BTreeMap<i32, i64>,
    limits: &FetchLimits,
) -> Result<Vec<Consumer>, CliError> {
    let mut consumers = Vec::new();
    for partitions in shares {
        let place = |partition: &i32| Some(Place::new(*partition, *offsets.get(partition)?));
        let places = partitions.iter().filter_map(place).collect();
        let consumer = Consumer::new(run.clone(), leaders.clone(), places, limits.config());
        consumer.connect(cluster).await?;
        consumers.push(consumer);
    }
    Ok(consumers)
}

impl Reader for Fetches {
    fn wants_more(&self, places: &[Rc<Place>]) -> bool {
        if self.records_left.get() == 0 || self.run.is_over() {
            return false;
        }
        let Some(ends) = &self.ends else { return true };
        let is_before_end = |place: &Rc<Place>| Some(&place.offset.get()) < ends.get(&place.partition);
        if self.again && !places.iter().any(is_before_end) {
            for place in places {
                place
                    .offset
                    .set(self.starts.get(&place.partition).copied().unwrap_or(0));
            }
        }
        places.iter().any(is_before_end)
    }

    fn failed(&self, asked: Instant, why: &str) {
        let mut tally = self.run.tally.borrow_mut();
        tally.waited(asked, reactor::now(), 1);
        tally.failed(1, || why.to_owned());
    }

    /// An empty fetch has waited for a producer, which says nothing about the broker.
    fn fetched(&self, asked: Instant, now: Instant, brought: Brought) {
        self.is_idle.set(brought.bytes == 0);
        if brought.bytes > 0 {
            self.run
                .tally
                .borrow_mut()
                .completed(asked, now, brought.records, brought.bytes);
            self.records_left
                .set(self.records_left.get().saturating_sub(brought.records));
            self.brought_at.set(now);
        } else if self.needs_records && self.brought_at.get() + self.run.timeout <= now {
            let ms = self.run.timeout.as_millis();
            self.run.fail(format!("no further record has come for {ms} ms"));
        }
    }
}
