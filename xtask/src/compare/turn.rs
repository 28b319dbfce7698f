//! A turn: one broker runs the load of one row for some seconds.

use super::broker::{Broker, Contender};
use super::case::Durability;
use super::figures::{CPU, MEMORY, P99, RATE, WRITTEN};
use super::load::{Load, Report};
use super::row::Row;
use super::session::{Run, Session};
use super::spread::Spread;
use super::{backlog, machine, process, warm_up};
use crate::shell::Done;
use std::time::{Duration, Instant};

/// A JVM whose compiler takes more of the core is not warm.
const COMPILER_SHARE_MAX: f64 = 0.05;
/// Time for the writes that a broker begins after its last answer.
const LAST_WRITES: Duration = Duration::from_millis(300);

pub fn measure(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>) -> Done {
    let row = run.case.row;
    let reads_backlog = row == Row::FirstRead;
    if session.round == 0 && run.contender == Contender::Kafka && !reads_backlog {
        warm_up::for_row(session, broker, row)?;
    }
    let compiler = Compiler::watch(broker);
    match reads_backlog {
        true => backlog::measure(run, session, broker)?,
        false => bench(run, session, broker)?,
    }
    session.is_unsteady = false;
    match run.contender.is_ringlog() {
        true => run.add(
            session,
            &title(row),
            MEMORY,
            process::rss_kib(broker.pid())? / 1024.0,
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

fn bench(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>) -> Done {
    let (row, scale) = (run.case.row, &session.options.scale);
    // Some file systems have no device with counters.
    let written_before = machine::bytes_written(run.place).ok();
    let compiler = Compiler::watch(broker);
    let report = run.timed(
        session,
        broker,
        &load(row)?,
        row.name(),
        scale.turn_warm,
        scale.turn,
    )?;
    session.is_unsteady = compiler.is_busy();
    add_report(run, session, &report)?;
    session.is_unsteady = false;
    // Without fsync, the count would have to wait for the write-back. --perf runs the load twice.
    let is_counted =
        run.case.durability == Some(Durability::Fsync) && row != Row::Light && !session.options.perf;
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

/// The load that writes the records of a row.
pub fn load(row: Row) -> Done<Load> {
    match (row, Spread::of(row)) {
        (Row::Small, _) => Ok(Load::new(
            "produce --record-bytes 1024 --batch-records 1 --connections 256 --in-flight 1 --acks all",
        )),
        // With the five requests in flight and the `batch.size` of Kafka's producer, a slow broker gets larger batches instead of a queue.
        (Row::Light, _) => Ok(Load::new(
            "latency --rate 2000 --record-bytes 1024 --coalesce 15 --in-flight 5 --acks all",
        )),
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
        Row::FirstRead => "the first consumer reads what was just written".to_owned(),
        _ => spread,
    }
}

pub fn add_report(run: &Run<'_>, session: &mut Session, report: &Report) -> Done {
    let name = title(run.case.row);
    let mut add = |unit, value| run.add(session, &name, unit, value);
    add(RATE, report.number("mb_per_s")?);
    add("records/s", report.number("records_per_s")?);
    add(CPU, report.cpu_seconds_per_gb()?);
    add("p50 ms", report.milliseconds("p50_us")?);
    add(P99, report.milliseconds("p99_us")?);
    add("p99.9 ms", report.milliseconds("p999_us")?);
    add("load's core busy %", report.load_busy() * 100.0);
    run.mark(session, &name, RATE, report);
    Ok(())
}

/// Watches the JIT compiler of a JVM. Its work shows whether the JVM is warm, whatever the speed of the machine is.
pub struct Compiler {
    pid: u32,
    began: Instant,
    seconds_before: f64,
}

impl Compiler {
    pub fn watch(broker: &Broker<'_>) -> Compiler {
        Compiler {
            pid: broker.pid(),
            began: Instant::now(),
            seconds_before: process::compiler_seconds(broker.pid()),
        }
    }

    /// The compiler's share of a core since the watch began.
    pub fn share(&self) -> f64 {
        (process::compiler_seconds(self.pid) - self.seconds_before).max(0.0)
            / self.began.elapsed().as_secs_f64()
    }

    pub fn is_busy(&self) -> bool {
        self.share() > COMPILER_SHARE_MAX
    }
}
