//! `ringlog bench run`: runs a workload file of the OpenMessaging Benchmark on topics of its own.

mod clients;
mod file;
mod phases;
mod search;
mod subscription;

use std::path::PathBuf;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use clap::Args;
use cli::arguments::parse_pair;
use cli::output::number::{self, counted};
use cli::target::Target;
use cli::{CliError, output};
use client::Cluster;
use futures_util::future::{Either, select};
use futures_util::{StreamExt, stream};
use serde_json::json;
use types::ErrorCode;

use crate::consumer::Arrivals;
use crate::figures::Figures;
use crate::flags::{self, Creation, Delivery, FetchLimits, IN_FLIGHT_OF_KAFKA};
use crate::progress::{Intervals, Progress, Shown};
use crate::run::Run;
use clients::{AT_ONCE, Clients};
use file::{Content, Workload};
use phases::Backlog;

const INTERVAL_DEFAULT: Duration = Duration::from_secs(10);
/// Time between the setup and the first due record, so that the consumers' first fetch is already waiting.
const START_DELAY: Duration = Duration::from_millis(200);
/// The files of the process that are no connections of clients.
const FILES_RESERVED: u64 = 100;

/// The defaults of the producers and consumers are those of Kafka's Java client.
#[derive(Debug, Args)]
pub struct RunWorkload {
    /// The workload, a YAML file.
    #[arg(value_name = "WORKLOAD")]
    file: PathBuf,
    #[command(flatten)]
    target: Target,
    /// Replace a key of the workload, such as testDurationMinutes=0.5; can be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_pair)]
    changes: Vec<(String, String)>,
    /// Only read the workload, and say what it would do.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    creation: Creation,
    /// Do not delete the topics after the run.
    #[arg(long)]
    keep_topics: bool,
    /// Maximum bytes of a batch before compression (batch.size).
    #[arg(long, value_name = "BYTES", default_value_t = 16384, value_parser = clap::value_parser!(u32).range(..=100 << 20))]
    batch_size: u32,
    /// How long a batch waits for more records (linger.ms).
    #[arg(long, value_name = "MS", default_value_t = 5)]
    linger_ms: u16,
    /// Maximum number of unacknowledged requests per connection. Producers are idempotent with at most 5, and --acks all.
    #[arg(long, value_name = "N", default_value_t = IN_FLIGHT_OF_KAFKA, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    in_flight: u32,
    #[command(flatten)]
    delivery: Delivery,
    #[command(flatten)]
    limits: FetchLimits,
    /// A process on this machine, usually the broker, whose processor time is also reported.
    #[arg(long, value_name = "PID")]
    watch_pid: Option<u32>,
    #[command(flatten)]
    intervals: Intervals,
}

impl RunWorkload {
    pub fn run(mut self) -> Result<(), CliError> {
        self.intervals.interval.get_or_insert(INTERVAL_DEFAULT);
        let path = self.file.clone();
        let bytes = std::fs::read(&path).map_err(|source| CliError::File { path, source })?;
        let workload = Workload::parse(&bytes, &self.changes).map_err(|why| self.refusal(why))?;
        let payload = match &workload.content {
            Content::File(payload) => Some(file::read_payload(payload, &self.file, workload.message_bytes)),
            Content::Randomized { .. } | Content::Text => None,
        };
        let payload = payload.transpose().map_err(|why| self.refusal(why))?;
        self.check_files(&workload, 1)?;
        if self.dry_run {
            output::emit(
                self.target.json,
                || workload.given.clone(),
                || describe(&workload),
            );
            return Ok(());
        }
        self.target.run(async |cluster| {
            self.check_files(&workload, cluster.brokers().len())?;
            output::note(&describe(&workload));
            let run = Run::new(cluster.timeout(), workload.subscriptions as u64);
            let mut created = Vec::new();
            let outcome = self
                .measure(&cluster, &workload, payload, &run, &mut created)
                .await;
            self.clean_up(&cluster, &run, &created).await;
            outcome
        })
    }

    fn refusal(&self, why: String) -> CliError {
        CliError::Usage(format!("{}: {why}", self.file.display()))
    }

    /// Each client has a connection to each of its leaders. A consumer has two more for its group.
    fn check_files(&self, workload: &Workload, brokers: usize) -> Result<(), CliError> {
        let leaders = brokers.min(workload.partitions) as f64;
        let consumers = workload.subscriptions as f64 * workload.consumers as f64;
        let needed =
            workload.topics as f64 * (workload.producers as f64 * leaders + consumers * (leaders + 2.0));
        match reactor::raise_file_limit() {
            Ok(limit) if needed as u64 > limit.saturating_sub(FILES_RESERVED) => Err(self.refusal(format!(
                "topics: the clients of {} need {} connections, and this process may open {} files (ulimit -n)",
                counted(workload.topics, "topic"),
                number::grouped(needed as u64),
                number::grouped(limit)
            ))),
            _ => Ok(()),
        }
    }

    async fn measure(
        &self,
        cluster: &Cluster,
        workload: &Workload,
        payload: Option<Vec<u8>>,
        run: &Rc<Run>,
        created: &mut Vec<String>,
    ) -> Result<(), CliError> {
        let shown = if workload.subscriptions > 0 {
            Shown::Both
        } else {
            Shown::Requests
        };
        let progress = Progress::start(&self.intervals, self.target.json, shown, None)?;
        let connecting = Clients::connect(self, cluster, workload, payload, run, created);
        let clients = match select(pin!(connecting), pin!(reactor::shutdown_signal())).await {
            Either::Left((clients, _)) => clients?,
            Either::Right(_) => return Err(CliError::Interrupted),
        };
        let (producers, arrivals) = (&clients.producers, Arrivals(run.clone()));
        let settings = flags::merged([
            flags::settings("run", cluster.bootstrap(), "send to acknowledgement"),
            self.creation.to_json(&clients.first_topic),
            self.delivery.to_json(),
            self.limits.to_json(),
            json!({
                "workload": workload.given,
                "batch_size": self.batch_size,
                "linger_ms": self.linger_ms,
                "in_flight": self.in_flight,
                "is_idempotent": self.is_idempotent(),
            }),
        ]);
        let (start, has_backlog) = (reactor::now() + START_DELAY, workload.backlog_bytes > 0);
        run.begin(start, workload.warmup, (!has_backlog).then_some(workload.length));
        producers.set_rate(
            start,
            if workload.rate > 0.0 {
                workload.rate
            } else {
                search::FIRST_RATE
            },
        );
        let mut backlog = Backlog::default();
        let steering = async {
            if has_backlog {
                phases::build_and_drain(workload, &arrivals, &clients.pause, &progress, &mut backlog).await;
            } else if workload.rate == 0.0 {
                phases::search_rate(producers).await;
            }
            std::future::pending::<()>().await;
        };
        let work = async {
            select(pin!(producers.produce()), pin!(steering)).await;
            arrivals.finish(&producers.config.schedule).await;
        };
        run.supervise(&progress, self.watch_pid, work).await;
        drop(clients);
        self.report(run, has_backlog.then_some(backlog), settings)
            .and(progress.result())
    }

    fn report(
        &self,
        run: &Run,
        backlog: Option<Backlog>,
        settings: serde_json::Value,
    ) -> Result<(), CliError> {
        let produced = run.figures_of(&run.tally);
        let consumed = (run.subscriptions > 0).then(|| run.arrivals.borrow().result(None));
        let is_worse =
            |consumed: &&Figures| produced.errors == 0 && (consumed.errors > 0 || produced.unsent == 0);
        let judged = consumed.as_ref().filter(is_worse).unwrap_or(&produced);
        let to_json = || {
            let backlog =
                backlog.map(|times| json!({"built_s": times.built_s, "drained_s": times.drained_s}));
            let consumers = consumed.as_ref().map(|figures| figures.to_json());
            let own = json!({"settings": settings, "consumers": consumers, "backlog": backlog, "failure": run.failure(judged)});
            flags::merged([produced.to_json(), own])
        };
        let to_text = || {
            let mut lines = vec![format!(
                "produced {}",
                produced.to_text("send to acknowledgement")
            )];
            lines.extend(
                consumed
                    .as_ref()
                    .map(|figures| format!("consumed {}", figures.to_text("send to arrival"))),
            );
            if let Some((built, drained)) = backlog.and_then(|times| times.built_s.zip(times.drained_s)) {
                lines.push(format!(
                    "the backlog was built in {built:.1} s, and drained in {drained:.1} s"
                ));
            }
            lines.join("\n")
        };
        output::emit(self.target.json, to_json, to_text);
        run.verdict(judged)
    }

    fn is_idempotent(&self) -> bool {
        self.delivery.acks == cli::arguments::AcksArg::All && self.in_flight <= IN_FLIGHT_OF_KAFKA
    }

    /// The groups lose their offsets with the topics, and expire. A signal, or a deletion that fails, leaves the other topics.
    async fn clean_up(&self, cluster: &Cluster, run: &Run, topics: &[String]) {
        let mut left = topics.len();
        let deleting = async {
            let deletions = topics.iter().map(async |topic| {
                match reactor::timeout(run.timeout, cluster.delete_topic(topic)).await {
                    Ok(Err(error)) => error.code() == Some(ErrorCode::UnknownTopicOrPartition),
                    deleted => deleted.is_ok(),
                }
            });
            let mut deletions = stream::iter(deletions).buffer_unordered(AT_ONCE);
            while !self.keep_topics && deletions.next().await == Some(true) {
                left -= 1;
            }
        };
        select(pin!(deleting), pin!(reactor::shutdown_signal())).await;
        if left > 0 {
            output::note(&format!(
                "the names of the run's topics begin with {}",
                clients::prefix(run)
            ));
        }
    }
}

fn describe(workload: &Workload) -> String {
    let rate = match workload.rate {
        0.0 => "the highest rate".to_owned(),
        rate => format!("{} records/s", number::grouped(rate as u64)),
    };
    let name = if workload.name.is_empty() {
        "workload"
    } else {
        &workload.name
    };
    format!(
        "{name}: {} of {}, {}, {}, {rate} of {} bytes, for {:.0} s after a warm-up of {:.0} s{}",
        counted(workload.topics, "topic"),
        counted(workload.partitions, "partition"),
        counted(workload.topics * workload.producers, "producer"),
        counted(
            workload.topics * workload.subscriptions * workload.consumers,
            "consumer"
        ),
        number::grouped(workload.message_bytes as u64),
        workload.length.as_secs_f64(),
        workload.warmup.as_secs_f64(),
        match workload.backlog_bytes {
            0 => String::new(),
            bytes => format!(" and a backlog of {}", number::bytes(bytes)),
        }
    )
}
