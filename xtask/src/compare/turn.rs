//! A turn: one broker runs the load of one row for some seconds.

use super::broker::{Broker, Contender};
use super::figures::{CPU, MEMORY, P99, RATE, WRITTEN};
use super::load::{Length, Load, Report};
use super::memory_limit::MEMORY_LIMIT_BYTES;
use super::options::Scale;
use super::produce::KAFKA_SYNCED;
use super::row::Row;
use super::session::{Run, Session};
use super::spread::Spread;
use super::stage::Retention;
use super::{backlog, latency, machine, perf_test, process, produce, reading};
use crate::shell::Done;
use std::time::{Duration, Instant};

const RECORDS: &str = "records/s";
/// A JVM whose compiler takes more of the core is not warm.
const COMPILER_SHARE_MAX: f64 = 0.05;
/// A sustained turn writes more than the memory that the broker may use.
const SUSTAINED_TURNS: u32 = 5;
/// Time for the writes that a broker begins after its last answer.
const LAST_WRITES: Duration = Duration::from_millis(300);

pub fn measure(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, topic: &str) -> Done {
    // Some file systems have no device with counters.
    let written_before = machine::bytes_written(run.place).ok();
    let compiler = Compiler::watch(broker);
    let produced_bytes = match run.row {
        Row::PerfTest => Some(perf_test::measure(run, session, broker, topic)?),
        Row::FirstRead | Row::Returning => backlog::measure(run, session, broker, topic).map(|()| None)?,
        _ => bench(run, session, broker, topic)?,
    };
    let name = title(run.row);
    session.is_unsteady = false;
    if run.contender.is_ringlog() {
        run.add(session, &name, MEMORY, process::rss_kib(broker.pid())? / 1024.0);
    } else {
        run.add(
            session,
            &name,
            "JIT compiler, % of a core",
            compiler.share() * 100.0,
        );
    }
    if let (Some(before), Some(bytes)) = (written_before, produced_bytes) {
        std::thread::sleep(LAST_WRITES);
        machine::sync(run.place)?;
        let written = machine::bytes_written(run.place)?.saturating_sub(before);
        run.add(session, &name, WRITTEN, written as f64 / bytes);
    }
    Ok(())
}

/// Measures with `ringlog bench`. Returns all bytes that it has produced, if it knows them.
fn bench(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, topic: &str) -> Done<Option<f64>> {
    let load = load(run, session)?;
    let (warmup, measured) = (
        session.options.scale.turn_warm,
        length(run.row, &session.options.scale),
    );
    let compiler = Compiler::watch(broker);
    let consumer = (run.row == Row::Beside).then(|| {
        Load::new("consume --from latest --connections 2").begin(
            session,
            broker,
            topic,
            Length::Seconds(warmup, measured),
        )
    });
    let report = run.timed_for(session, broker, &load, topic, warmup, measured);
    let consumed = consumer.map(|running| running?.finish()).transpose();
    let (report, consumed) = (report?, consumed?);
    session.is_unsteady = compiler.is_busy();
    add_report(run, session, &report)?;
    if let Some(consumed) = consumed {
        run.add(session, "that consumer", RATE, consumed.number("mb_per_s")?);
    }
    // --perf runs the load twice, and earlier releases do not count the warm-up.
    let is_counted = !matches!(run.row, Row::Consume | Row::Latency | Row::Light) && !session.options.perf;
    let warmup_bytes = report.number("warmup_bytes").ok().filter(|_| is_counted);
    let bytes = report.number("bytes")?;
    Ok(warmup_bytes.map(|warmup_bytes| warmup_bytes + bytes))
}

/// The measured part of a turn.
pub fn length(row: Row, scale: &Scale) -> Duration {
    scale.turn * if row == Row::Sustained { SUSTAINED_TURNS } else { 1 }
}

/// The load of a row that `ringlog bench` measures.
pub fn load(run: &Run<'_>, session: &Session) -> Done<Load> {
    match (run.row, Spread::of(run.row)) {
        (Row::Small, _) if run.contender == Contender::Kafka => {
            Ok(produce::one_record().topic_config(KAFKA_SYNCED))
        }
        (Row::Small, _) => Ok(produce::one_record()),
        (Row::Latency, _) => Ok(latency::stream()),
        (Row::Light, _) => Ok(latency::light()),
        (Row::Consume, _) => Ok(reading::repeating_reader()),
        (Row::Lz4, Some(spread)) => Ok(spread.load("--compression lz4")),
        (Row::Encrypted, Some(spread)) => Ok(spread.load("").encrypted()),
        (Row::PageCache, Some(spread)) => {
            let retention = Retention::of(session.options.scale.kept_bytes, spread.partitions());
            let load = retention.apply(spread.load(""));
            Ok(match run.contender.is_ringlog() {
                true => load.topic_config("ringlog.durability=page-cache"),
                false => load,
            })
        }
        (row, Some(spread)) => match row.paced_by() {
            None => Ok(spread.load("")),
            Some(base) => {
                let full_speed = session.figures.find(&(title(base) + run.suffix), RECORDS);
                let rate = full_speed.and_then(|figure| spread.paced_rate(figure));
                let rate = rate.ok_or_else(|| format!("no rate, because {} has no figures", base.name()))?;
                Ok(spread.load(&format!("--rate {rate}")))
            }
        },
        (row, None) => Err(format!("{} has no load of `ringlog bench`", row.name())),
    }
}

/// The name of a row's line in the tables.
pub fn title(row: Row) -> String {
    let spread = Spread::of(row).map(Spread::title).unwrap_or_default();
    match row {
        Row::Lz4 => format!("{spread}, lz4 (compressed bytes)"),
        Row::Encrypted => format!("{spread}, TLS"),
        Row::New6x63 | Row::New100x63 => format!("{spread}, new topic"),
        Row::PageCache => format!("{spread}, neither broker fsyncs"),
        Row::Sustained => format!("{spread}, sustained, {} GiB of memory", MEMORY_LIMIT_BYTES >> 30),
        Row::RamDisk => format!("{spread}, on tmpfs"),
        Row::Replicas => format!("{spread}, three replicas on one core"),
        Row::Light => "2,000 records/s from producer to consumer".to_owned(),
        Row::FirstRead => "the first consumer of a topic reads what was just written".to_owned(),
        Row::Returning => "a consumer returns, and reads its backlog".to_owned(),
        Row::Beside => format!("{spread}, beside a consumer"),
        Row::Paced100 | Row::Paced1000 => format!("{spread}, at 70 % of the slower rate"),
        Row::PerfTest => "6 partitions, kafka-producer-perf-test".to_owned(),
        Row::Small => "256 producers of single records, both brokers sync".to_owned(),
        Row::Latency => "10,000 records/s from producer to consumer".to_owned(),
        Row::Consume => "4 connections read recent records".to_owned(),
        _ => spread,
    }
}

pub fn add_report(run: &Run<'_>, session: &mut Session, report: &Report) -> Done {
    let name = title(run.row);
    let mut add = |unit, value| run.add(session, &name, unit, value);
    add(RATE, report.number("mb_per_s")?);
    add(RECORDS, report.number("records_per_s")?);
    add(CPU, report.cpu_seconds_per_gb()?);
    add("p50 ms", report.milliseconds("p50_us")?);
    add(P99, report.milliseconds("p99_us")?);
    add("p99.9 ms", report.milliseconds("p999_us")?);
    add("load's core busy %", report.load_busy() * 100.0);
    run.mark(run.row, session, &name, RATE, report);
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
