//! `ringlog bench run`: runs a workload file of the OpenMessaging Benchmark on topics of its own.
//!
//! `file` and `driver` read the benchmark's files, and `settings` merges the properties with the flags. `topics` and `clients` set the
//! run up, `phases` steers it, `space` guards the disks, and `outcome` prints the result.

mod clients;
mod driver;
mod file;
mod outcome;
mod phases;
mod search;
mod settings;
mod space;
mod subscription;
mod topics;
mod yaml;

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
use futures_util::future::{Either, join, select};
use serde_json::json;

use crate::consumer::Arrivals;
use crate::environment::Environment;
use crate::flags::{self, Creation};
use crate::input;
use crate::progress::{Intervals, Progress, Shown};
use crate::properties::{self, Properties};
use crate::run::Run;
use crate::setup::connected;
use clients::Clients;
use driver::{Driver, Inputs};
use file::{Content, Workload};
use outcome::Outcome;
use phases::Backlog;
use settings::{ClientFlags, ClientSettings};
use space::{Estimate, SpaceGuard};
use topics::Topics;

const INTERVAL_DEFAULT: Duration = Duration::from_secs(10);
/// Time between the setup and the first due record, so that the consumers' first fetch is already waiting.
const START_DELAY: Duration = Duration::from_millis(200);
/// The files of the process that are no connections of clients.
const FILES_RESERVED: u64 = 100;
/// Topics or connections that are set up at the same time. More would fill a broker's backlog of connections.
const AT_ONCE: usize = 32;

/// The defaults of the producers and consumers are those of Kafka's Java client.
#[derive(Debug, Args)]
pub struct RunWorkload {
    /// The workload, a YAML file.
    #[arg(value_name = "WORKLOAD")]
    file: PathBuf,
    /// A Kafka driver file of the OpenMessaging Benchmark, with the address, the replicas, the topic configs and the properties of the
    /// clients. Flags take precedence.
    #[arg(long, value_name = "FILE")]
    driver: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
    /// Replace a key of the workload, such as testDurationMinutes=0.5; can be repeated.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_pair)]
    changes: Vec<(String, String)>,
    /// Only read the files, and say what the run would do.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    creation: Creation,
    /// Do not delete the topics after the run.
    #[arg(long)]
    keep_topics: bool,
    /// End the run when a broker's log directory has less free space [default: a tenth of its disk or 1 GB, but at most half of what is
    /// free at the start].
    #[arg(long, value_name = "BYTES")]
    min_free_bytes: Option<u64>,
    #[command(flatten)]
    clients: ClientFlags,
    /// A process on this machine, usually the broker, whose processor time is also reported.
    #[arg(long, value_name = "PID")]
    watch_pid: Option<u32>,
    #[command(flatten)]
    intervals: Intervals,
}

/// The workload and the client settings of a run, merged from its files and flags.
struct Plan {
    workload: Workload,
    /// The content of `payloadFile`.
    payload: Option<Vec<u8>>,
    settings: ClientSettings,
    /// The inputs that have no effect.
    ignored: Vec<String>,
}

impl RunWorkload {
    pub fn run(mut self) -> Result<(), CliError> {
        self.intervals.interval.get_or_insert(INTERVAL_DEFAULT);
        let (config, plan) = self.plan()?;
        self.check_files(&plan.workload, 1)?;
        properties::warn_of_ignored(&plan.ignored);
        if self.dry_run {
            let text = || format!("{}\n{}", plan.workload.to_text(), plan.settings.to_text());
            output::emit(self.target.json, || plan.workload.given.clone(), text);
            return Ok(());
        }
        connected(config, async |cluster| {
            self.check_files(&plan.workload, cluster.brokers().len())?;
            output::note(&plan.workload.to_text());
            let run = Run::new(cluster.timeout(), plan.workload.subscriptions as u64);
            let topics = Topics::new(&cluster, &run, self.keep_topics);
            reactor::take_hangup();
            let outcome = self.measure(&cluster, &plan, &run, &topics).await;
            topics.finish().await;
            outcome
        })
    }

    fn plan(&mut self) -> Result<(client::ClientConfig, Plan), CliError> {
        let text = input::read_text(&self.file, yaml::FILE_BYTES_MAX)?;
        let workload = Workload::parse(&text, &self.changes).map_err(|why| self.refusal(why))?;
        let payload = match &workload.content {
            Content::File(payload) => Some(file::read_payload(payload, &self.file, workload.message_bytes)),
            Content::Randomized { .. } | Content::Text => None,
        };
        let payload = payload.transpose().map_err(|why| self.refusal(why))?;
        let mut inputs = match &self.driver {
            Some(path) => Driver::apply(path, &self.target, &mut self.creation)?,
            None => {
                let (config, properties) = Properties::of_target(&self.target)?;
                let ignored = Vec::new();
                Inputs {
                    config,
                    properties,
                    ignored,
                }
            }
        };
        let settings = self.clients.clone().settings(&mut inputs.properties)?;
        let plan = Plan {
            ignored: [
                workload.ignored.clone(),
                inputs.ignored,
                inputs.properties.ignored(),
            ]
            .concat(),
            workload,
            payload,
            settings,
        };
        Ok((inputs.config, plan))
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
        plan: &Plan,
        run: &Rc<Run>,
        topics: &Topics<'_>,
    ) -> Result<(), CliError> {
        let workload = &plan.workload;
        let preparing = async {
            let topics = topics.create(&self.creation, workload).await?;
            let environment = Environment::ask(cluster, &topics[0]).await;
            let subject = format!("{}\n{}", environment.to_text(&topics[0]), plan.settings.to_text());
            subject.lines().for_each(output::note);
            let guard = SpaceGuard::start(cluster, self.min_free_bytes).await;
            let replicas = topics[0].replication_factor().unwrap_or(1);
            guard.announce(&Estimate::of(
                workload,
                plan.settings.batch_records(workload),
                replicas,
                &environment,
            ));
            let shown = match workload.subscriptions {
                0 => Shown::Requests,
                _ => Shown::Both,
            };
            let progress = Progress::start(&self.intervals, self.target.json, shown, None)?;
            let clients = Clients::connect(cluster, plan, &topics, run).await?;
            let settings = flags::merged([
                flags::settings("run", cluster.bootstrap(), "send to acknowledgement"),
                self.creation.to_json(&topics[0]),
                environment.to_json(),
                plan.settings.to_json(),
                workload.to_json(),
                json!({"ignored": plan.ignored}),
            ]);
            Ok::<_, CliError>((clients, guard, progress, settings, subject))
        };
        let (clients, guard, progress, settings, subject) =
            match select(pin!(preparing), pin!(reactor::shutdown_signal())).await {
                Either::Left((prepared, _)) => prepared?,
                Either::Right(_) => return Err(CliError::Interrupted),
            };
        let producers = &clients.producers;
        let (start, has_backlog) = (reactor::now() + START_DELAY, workload.backlog_bytes > 0);
        run.begin(start, workload.warmup, (!has_backlog).then_some(workload.length));
        run.expect_waits(producers.config.batching.linger);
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
                phases::build_and_drain(workload, run, &clients.pause, &progress, &mut backlog).await;
            } else if workload.rate == 0.0 {
                phases::search_rate(producers).await;
            }
            std::future::pending::<()>().await;
        };
        let work = async {
            select(pin!(producers.produce()), pin!(join(steering, guard.watch(run)))).await;
            Arrivals::finish(run, &producers.config.schedule).await;
        };
        run.supervise(&progress, self.watch_pid, work).await;
        drop(clients);
        let outcome = Outcome {
            run,
            backlog: has_backlog.then_some(backlog),
            is_idempotent: plan.settings.is_idempotent,
            settings,
            subject,
        };
        outcome.print(self.target.json).and(progress.result())
    }
}
