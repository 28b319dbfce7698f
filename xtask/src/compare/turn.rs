//! A turn: one broker runs the load of one row for some seconds.

use super::activity::Activity;
use super::broker::Contender;
use super::case::{Disk, Durability};
use super::cluster::Cluster;
use super::figures::{CORES, CPU, MEMORY, Mark, P50, P99, RATE, WRITTEN, number};
use super::load::{Load, Report};
use super::row::Row;
use super::session::{Run, Session};
use super::spread::Spread;
use super::{backlog, machine, process, rolling, stage, warm_up};
use crate::shell::Done;
use std::time::{Duration, Instant};

/// A JVM whose compiler takes more of the core is not warm.
pub const COMPILER_SHARE_MAX: f64 = 0.05;
/// Time for the writes that a broker begins after its last answer.
const LAST_WRITES: Duration = Duration::from_millis(300);

pub fn measure(run: &Run<'_>, session: &mut Session, cluster: &mut Cluster) -> Done {
    let (row, mut load) = (run.case.row, load(run.case.row, cluster)?);
    if row.stage() == Some(stage::Stage::OfWorkload) {
        load = load.topic_config(stage::config(cluster, run.case));
    }
    // A rolling restart leaves Kafka cold for the next round.
    let is_cold = session.round == 0 || row == Row::Rolling;
    if is_cold && run.contender == Contender::Kafka && row != Row::Backlog {
        warm_up::for_row(session, cluster, row, &load)?;
        sync(session, run.case.disk)?;
    }
    if row == Row::Rolling {
        return rolling::measure(run, session, cluster, &load);
    }
    let compiler = Compiler::watch(cluster);
    match row {
        Row::Backlog => backlog::measure(run, session, cluster, load)?,
        _ => bench(run, session, cluster, &load)?,
    }
    session.marks.clear();
    match run.contender.is_ringlog() {
        true => run.add(
            session,
            &title(row, cluster),
            MEMORY,
            cluster.pids().map(process::rss_kib).sum::<Done<f64>>()? / 1024.0,
        ),
        false => run.add(
            session,
            &title(row, cluster),
            "JIT compiler, % of a core",
            compiler.share() * 100.0,
        ),
    }
    Ok(())
}

/// Writes back the dirty pages of all brokers.
pub fn sync(session: &Session, disk: Disk) -> Done {
    session
        .places(disk)
        .iter()
        .try_for_each(|place| machine::sync(place))
}

fn bench(run: &Run<'_>, session: &mut Session, cluster: &Cluster, load: &Load) -> Done {
    let (row, scale) = (run.case.row, &session.options.scale);
    // Some file systems have no device with counters.
    let written_before = machine::bytes_written(run.place).ok();
    let compiler = Compiler::watch(cluster);
    let (warm, turn) = (scale.warm_of(row), scale.turn);
    let timed = || run.timed(session, cluster, load, row.name(), warm, turn);
    // The load itself reports the CPU time of only one process, with its compiler.
    let (report, activity) = match session.options.suite.has_only_defaults() {
        true => Activity::during(cluster, &session.places(run.case.disk), timed)
            .map(|(report, activity)| (report, Some(activity)))?,
        false => (timed()?, None),
    };
    let paced_rate = report.number("records_per_s").ok().filter(|_| row.is_paced());
    session.marks = marks(&compiler, &report, paced_rate);
    let name = title(row, cluster);
    if let Some(activity) = activity {
        let start = report.start_unix_s()?;
        let measured = start + warm.as_secs_f64()..=start + (warm + turn).as_secs_f64();
        let latencies = report.series(latencies_of(row), "max_us")?;
        let waits = latencies
            .waits()
            .map(|wait| (start + wait.start()).max(*measured.start())..=start + wait.end());
        if activity.has_stall(&Vec::from_iter(waits)) {
            session.marks.push(Mark::Stalled);
        }
        let cores = activity.busy_cores(&measured)?;
        run.add(session, &name, CORES, cores);
        run.add(session, &name, CPU, cores / (report.counted("mb_per_s")? / 1e3));
    } else {
        run.add(session, &name, CPU, report.cpu_seconds_per_gb()?);
    }
    add_report(run, session, &name, &report)?;
    session.marks.clear();
    // Without fsync, the count would have to wait for the write-back. --perf runs the load twice. A workload deletes its topic first.
    let is_counted =
        run.case.durability == Some(Durability::Fsync) && row < Row::Light && !session.options.perf;
    if let (true, Some(before), Ok(warmup_bytes)) =
        (is_counted, written_before, report.number("warmup_bytes"))
    {
        std::thread::sleep(LAST_WRITES);
        machine::sync(run.place)?;
        let written = machine::bytes_written(run.place)?.saturating_sub(before);
        run.add(
            session,
            &title(row, cluster),
            WRITTEN,
            written as f64 / (warmup_bytes + report.number("bytes")?),
        );
    }
    Ok(())
}

pub fn load(row: Row, cluster: &Cluster) -> Done<Load> {
    let rate = records_per_s(row, cluster);
    let paced = |name| Load::workload(name).with(&format!("--set producerRate={rate}"));
    match (row, Spread::of(row)) {
        (Row::Small, _) => Ok(Load::new(
            "produce --record-bytes 1024 --batch-records 1 --connections 256 --in-flight 1 --acks all",
        )),
        // With the five requests in flight and the `batch.size` of Kafka's producer, a slow broker gets larger batches instead of a queue.
        (Row::Light, _) => Ok(Load::new(&format!(
            "latency --rate {rate} --record-bytes 1024 --coalesce 15 --in-flight 5 --acks all"
        ))),
        (Row::Keys, _) => Ok(paced("keys")),
        (Row::Steady, _) => Ok(paced("steady")),
        (Row::Tls, _) => Ok(paced("steady").with("--set subscriptionsPerTopic=2").with_tls()),
        (Row::Lz4 | Row::Zstd, _) => Ok(paced("steady").with(&format!("--compression {}", row.name()))),
        (Row::Rolling, _) => Ok(Load::new(&format!(
            "produce --rate {rate} --record-bytes 1024 --batch-records 15 --request-batches 4 --in-flight 5 --acks all"
        ))),
        // A turn is too short for the search, and this is beyond any broker on one core.
        (Row::Consumers, _) => Ok(Load::workload("highest-rate").with("--set producerRate=10000000")),
        (Row::Backlog, _) => Ok(Load::workload("backlog")),
        (_, Some(spread)) => Ok(spread.load(cluster.brokers.len())),
        (_, None) => Err(format!("{} has no load of `ringlog bench`", row.name())),
    }
}

/// The rate of a row with a fixed one. Three Kafka brokers would fill both cores at the rates of a single broker, and have the latency of a
/// queue.
fn records_per_s(row: Row, cluster: &Cluster) -> u32 {
    match (row, cluster.brokers.len()) {
        (Row::Light, 1) => 2_000,
        (Row::Light, _) => 1_000,
        (Row::Keys, 2..) => 5_000,
        (Row::Tls | Row::Lz4 | Row::Zstd, _) => 60_000,
        _ => 20_000,
    }
}

/// The name of a row's line in the tables.
pub fn title(row: Row, cluster: &Cluster) -> String {
    let rate = number(records_per_s(row, cluster).into());
    let spread = Spread::of(row).map(Spread::title).unwrap_or_default();
    match row {
        Row::Retention => format!("{spread}, retention at work"),
        Row::Small => "256 producers of single records".to_owned(),
        Row::Light => format!("{rate} records/s from producer to consumer"),
        Row::Keys => format!("{rate} keyed records/s from producers to two groups"),
        Row::Steady | Row::Lz4 | Row::Zstd => format!("{rate} records/s from producers to a group"),
        Row::Tls => format!("{rate} records/s from producers to two groups"),
        Row::Rolling => format!("{rate} records/s from producers"),
        Row::Consumers => "producers and a consumer group at full speed".to_owned(),
        Row::Backlog => "a backlog is read beside 50,000 records/s".to_owned(),
        _ => spread,
    }
}

fn add_report(run: &Run<'_>, session: &mut Session, name: &str, report: &Report) -> Done {
    let (row, scale) = (run.case.row, &session.options.scale);
    let measured = scale.turn_warm.as_secs_f64()..=(scale.turn_warm + scale.turn).as_secs_f64();
    let mut add = |unit, value| run.add(session, name, unit, value);
    match row {
        Row::Consumers => add(
            RATE,
            report
                .series("/consumers", "mb_per_s")?
                .rate(&measured, f64::INFINITY),
        ),
        _ if !row.is_paced() => add(RATE, report.number("mb_per_s")?),
        _ => {}
    }
    add("records/s", report.number("records_per_s")?);
    // Its latencies are those of the load's own queue.
    if row != Row::Consumers {
        for (unit, key) in [(P50, "p50_us"), (P99, "p99_us"), ("p99.9 ms", "p999_us")] {
            add(
                unit,
                report.milliseconds(format!("{}/{key}", latencies_of(row)).trim_start_matches('/'))?,
            );
        }
    }
    add("load's core busy %", report.load_busy() * 100.0);
    Ok(())
}

/// The path of a row's latencies in a report. Those of a workload end at its consumers.
fn latencies_of(row: Row) -> &'static str {
    match row.stage() {
        Some(stage::Stage::OfWorkload) => "/consumers",
        _ => "",
    }
}

/// `paced_rate` has the records per second that producers with a fixed rate have reached.
pub fn marks(compiler: &Compiler, report: &Report, paced_rate: Option<f64>) -> Vec<Mark> {
    let applies = |mark: &Mark| match mark {
        Mark::Saturated => report.is_load_saturated(),
        Mark::Stalled => false, // only an `Activity` shows it
        Mark::Unsteady => compiler.is_busy(),
        Mark::Overloaded => paced_rate.is_some_and(|rate| !report.has_kept(rate)),
    };
    Mark::ALL.into_iter().filter(applies).collect()
}

/// Watches the JIT compilers of a cluster together. Their work shows whether the JVMs are warm, whatever the speed of the machine is.
pub struct Compiler {
    pids: Vec<u32>,
    began: Instant,
    seconds_before: f64,
}

impl Compiler {
    pub fn watch(cluster: &Cluster) -> Compiler {
        Compiler {
            pids: cluster.pids().collect(),
            began: Instant::now(),
            seconds_before: cluster.pids().map(process::compiler_seconds).sum(),
        }
    }

    /// The compiler's share of a core since the watch began.
    pub fn share(&self) -> f64 {
        let seconds: f64 = self.pids.iter().copied().map(process::compiler_seconds).sum();
        (seconds - self.seconds_before).max(0.0) / self.began.elapsed().as_secs_f64()
    }

    pub fn is_busy(&self) -> bool {
        self.share() > COMPILER_SHARE_MAX
    }
}
