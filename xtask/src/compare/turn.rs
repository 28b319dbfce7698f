//! A turn: one broker runs the load of one row for some seconds.

use super::broker::Contender;
use super::case::Durability;
use super::cluster::Cluster;
use super::figures::{CPU, MEMORY, Mark, P99, RATE, WRITTEN};
use super::load::{Load, Report};
use super::row::Row;
use super::session::{Run, Session};
use super::spread::Spread;
use super::{backlog, machine, process, stage, warm_up};
use crate::shell::Done;
use std::time::{Duration, Instant};

/// A JVM whose compiler takes more of the core is not warm.
const COMPILER_SHARE_MAX: f64 = 0.05;
/// A broker keeps a rate if it reaches this share. The answers to the last records come after the end.
const KEPT_SHARE_MIN: f64 = 0.9;
/// Time for the writes that a broker begins after its last answer.
const LAST_WRITES: Duration = Duration::from_millis(300);

pub fn measure(run: &Run<'_>, session: &mut Session, cluster: &Cluster, durability: Durability) -> Done {
    let (row, mut load) = (run.case.row, load(run.case.row)?);
    if row.stage() == Some(stage::Stage::OfWorkload) {
        load = load.topic_config(durability.topic_config(run.contender));
    }
    if session.round == 0 && run.contender == Contender::Kafka && row != Row::Backlog {
        warm_up::for_row(session, cluster, row, &load)?;
        machine::sync(run.place)?;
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
            &title(row),
            MEMORY,
            cluster.pids().map(process::rss_kib).sum::<Done<f64>>()? / 1024.0,
        ),
        false => run.add(
            session,
            &title(row),
            "JIT compiler, % of a core",
            compiler.share() * 100.0,
        ),
    }
    Ok(())
}

fn bench(run: &Run<'_>, session: &mut Session, cluster: &Cluster, load: &Load) -> Done {
    let (row, scale) = (run.case.row, &session.options.scale);
    // Some file systems have no device with counters.
    let written_before = machine::bytes_written(run.place).ok();
    let compiler = Compiler::watch(cluster);
    let report = run.timed(session, cluster, load, row.name(), scale.warm_of(row), scale.turn)?;
    let paced_rate = report.number("records_per_s").ok().filter(|_| row.is_paced());
    session.marks = marks(&compiler, &report, paced_rate);
    add_report(run, session, &report)?;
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
            &title(row),
            WRITTEN,
            written as f64 / (warmup_bytes + report.number("bytes")?),
        );
    }
    Ok(())
}

pub fn load(row: Row) -> Done<Load> {
    match (row, Spread::of(row)) {
        (Row::Small, _) => Ok(Load::new(
            "produce --record-bytes 1024 --batch-records 1 --connections 256 --in-flight 1 --acks all",
        )),
        // With the five requests in flight and the `batch.size` of Kafka's producer, a slow broker gets larger batches instead of a queue.
        (Row::Light, _) => Ok(Load::new(
            "latency --rate 2000 --record-bytes 1024 --coalesce 15 --in-flight 5 --acks all",
        )),
        (Row::Keys, _) => Ok(Load::workload("keys")),
        // A turn is too short for the search, and this is beyond any broker on one core.
        (Row::Consumers, _) => Ok(Load::workload("highest-rate").with("--set producerRate=10000000")),
        (Row::Backlog, _) => Ok(Load::workload("backlog")),
        (_, Some(spread)) => Ok(spread.load()),
        (_, None) => Err(format!("{} has no load of `ringlog bench`", row.name())),
    }
}

/// The name of a row's line in the tables.
pub fn title(row: Row) -> String {
    let spread = Spread::of(row).map(Spread::title).unwrap_or_default();
    match row {
        Row::Retention => format!("{spread}, retention at work"),
        Row::Small => "256 producers of single records".to_owned(),
        Row::Light => "2,000 records/s from producer to consumer".to_owned(),
        Row::Keys => "20,000 keyed records/s from producers to two groups".to_owned(),
        Row::Consumers => "producers and a consumer group at full speed".to_owned(),
        Row::Backlog => "a backlog is read beside 50,000 records/s".to_owned(),
        _ => spread,
    }
}

fn add_report(run: &Run<'_>, session: &mut Session, report: &Report) -> Done {
    let (row, name, scale) = (run.case.row, title(run.case.row), &session.options.scale);
    let measured = scale.turn_warm.as_secs_f64()..=(scale.turn_warm + scale.turn).as_secs_f64();
    let mut add = |unit, value| run.add(session, &name, unit, value);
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
    add(CPU, report.cpu_seconds_per_gb()?);
    // Its latencies are those of the load's own queue.
    if row != Row::Consumers {
        let of = if row == Row::Keys { "consumers/" } else { "" };
        for (unit, key) in [("p50 ms", "p50_us"), (P99, "p99_us"), ("p99.9 ms", "p999_us")] {
            add(unit, report.milliseconds(&format!("{of}{key}"))?);
        }
    }
    add("load's core busy %", report.load_busy() * 100.0);
    Ok(())
}

/// `paced_rate` has the records per second that producers with a fixed rate have reached.
pub fn marks(compiler: &Compiler, report: &Report, paced_rate: Option<f64>) -> Vec<Mark> {
    let applies = |mark: &Mark| match mark {
        Mark::Saturated => report.is_load_saturated(),
        Mark::Unsteady => compiler.is_busy(),
        Mark::Overloaded => paced_rate
            .zip(report.due_rate())
            .is_some_and(|(rate, due)| rate < due * KEPT_SHARE_MIN),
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
