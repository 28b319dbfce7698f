//! Produces as fast as the broker accepts records.

use super::broker::{Broker, Contender, Home};
use super::figures::Goal;
use super::load::{self, Length, Load, Report};
use super::machine;
use super::row::Row;
use super::session::{Run, Session};
use crate::shell::{self, Done};
use std::time::Duration;

const PAGE_CACHE: &str = "ringlog.durability=page-cache";
/// Makes Kafka sync every batch before it acknowledges it.
pub const KAFKA_SYNCED: &str = "flush.messages=1";

/// Topics at full speed stay at some 3 GB, and their brokers delete as much as they write, as they do in production. Without a limit,
/// the warm-up would write 50 GB. A virtual disk then falls to the speed of its host's storage, whichever broker uses it.
const RETENTION: [&str; 3] = [
    "retention.bytes=536870912",
    "segment.bytes=268435456",
    "file.delete.delay.ms=100",
];

const WRITTEN: &str = "bytes written per byte";
const WRITTEN_ONCE: Goal = Goal::AtMost(1.1);

/// Targets of a load.
struct Goals {
    mb_per_s: Goal,
    cpu: Goal,
    p999: Goal,
}

const NO_GOALS: Goals = Goals {
    mb_per_s: Goal::None,
    cpu: Goal::None,
    p999: Goal::None,
};

fn batches_of(records: u32) -> Load {
    RETENTION
        .into_iter()
        .fold(batches_to(4, records), Load::topic_config)
}

fn home_with_retention(run: &Run<'_>, session: &mut Session) -> Done<Home> {
    run.home(session)?.with_prompt_retention()
}

fn batches_to(partitions: u32, records: u32) -> Load {
    Load::new(&format!(
        "produce --record-bytes 1024 --batch-records {records} --partitions {partitions} --connections 4 --in-flight 5 --acks all"
    ))
}

fn name_of(records: u32) -> String {
    format!("produce, 1 KiB records, {records} a batch")
}

pub fn large(run: &Run<'_>, session: &mut Session) -> Done {
    let home = home_with_retention(run, session)?;
    let broker = home.start()?;
    let goals = Goals {
        mb_per_s: Goal::TimesKafkaAtLeast(1.5),
        cpu: Goal::TimesKafkaAtMost(0.4),
        p999: Goal::TimesKafkaAtMost(0.5),
    };
    let mut report = bandwidth(run, Row::Produce, session, &broker, 64, &goals)?;
    let cpu = report.cpu_seconds_per_gb()?;
    if run.contender == Contender::Ringlog {
        run.add(session, &name_of(64), "the same CPU s/GB", Goal::AtMost(0.8), cpu);
        drop(broker);
        drop(home);
        report = unsynced(run, session)?;
    }
    let goals = Goals {
        p999: Goal::None,
        ..goals
    };
    tell(
        run,
        Row::Produce,
        session,
        "the same, both from the page cache",
        &report,
        &goals,
    )
}

/// ringlog with Kafka's durability, on a broker of its own.
fn unsynced(run: &Run<'_>, session: &mut Session) -> Done<Report> {
    session.reset_machine(run.place);
    let home = home_with_retention(run, session)?;
    let broker = home.start()?;
    let load = batches_of(64).topic_config(PAGE_CACHE);
    steady(run, session, &broker, &load, "page-cache")
}

/// Measures on the topic of the warm-up. A new one would need new memory from either broker until its retention begins.
fn steady(
    run: &Run<'_>,
    session: &mut Session,
    broker: &Broker<'_>,
    load: &Load,
    topic: &str,
) -> Done<Report> {
    run.warm_on(session, broker, load, topic)?;
    run.timed(session, broker, load, topic)
}

pub fn batches(run: &Run<'_>, session: &mut Session) -> Done {
    let home = home_with_retention(run, session)?;
    let broker = home.start()?;
    let goals = Goals {
        mb_per_s: Goal::TimesKafkaAtLeast(3.0),
        cpu: Goal::TimesKafkaAtMost(0.35),
        p999: Goal::None,
    };
    bandwidth(run, Row::Batches, session, &broker, 15, &goals)?;
    let factor = written(run, session, &broker, 1, 15)?;
    run.add(
        session,
        "the same to one partition",
        WRITTEN,
        WRITTEN_ONCE,
        factor,
    );
    drop(broker);
    drop(home);
    let home = home_with_retention(run, session)?;
    let broker = home.start()?;
    let goals = Goals {
        mb_per_s: Goal::TimesKafkaAtLeast(1.5),
        cpu: Goal::TimesKafkaAtMost(0.8),
        p999: Goal::TimesKafkaAtMost(0.2),
    };
    bandwidth(run, Row::Batches, session, &broker, 1000, &goals).map(|_| ())
}

fn bandwidth(
    run: &Run<'_>,
    row: Row,
    session: &mut Session,
    broker: &Broker<'_>,
    records: u32,
    goals: &Goals,
) -> Done<Report> {
    let report = steady(
        run,
        session,
        broker,
        &batches_of(records),
        &format!("batches-of-{records}"),
    )?;
    tell(run, row, session, &name_of(records), &report, goals)?;
    if run.contender == Contender::Ceiling {
        return Ok(report); // it writes nothing
    }
    if run.contender == Contender::Ringlog && records >= 64 {
        let disk = load::disk_report(session, run.place, session.options.scale.measured / 4)?;
        for (unit, key, goal) in [
            (
                "of the disk's synced writes",
                "write_mb_per_s",
                Goal::AtLeast(0.9),
            ),
            ("of the disk's synced appends", "append_mb_per_s", Goal::None),
        ] {
            let share = report.number("mb_per_s")? / disk.number(key)?;
            run.add_to(row, session, &name_of(records), unit, goal, share);
        }
    }
    let factor = written(run, session, broker, 4, records)?;
    run.add_to(row, session, &name_of(records), WRITTEN, WRITTEN_ONCE, factor);
    Ok(report)
}

/// Bytes on the disk for each byte produced, after the broker has written everything.
fn written(
    run: &Run<'_>,
    session: &Session,
    broker: &Broker<'_>,
    partitions: u32,
    records: u32,
) -> Done<f64> {
    let sync = || shell::output(shell::program("sync").arg("-f").arg(run.place));
    sync()?;
    let before = machine::bytes_written(run.place)?;
    let length = Length::Seconds(Duration::ZERO, session.options.scale.measured / 2);
    // without retention: Kafka would not write what it deletes in time
    let topic = format!("counted-{partitions}");
    let report = batches_to(partitions, records).run(session, broker, &topic, length)?;
    std::thread::sleep(session.options.scale.settle);
    sync()?;
    let bytes = machine::bytes_written(run.place)?.saturating_sub(before);
    Ok(bytes as f64 / report.number("bytes")?)
}

fn tell(run: &Run<'_>, row: Row, session: &mut Session, name: &str, report: &Report, goals: &Goals) -> Done {
    let mut add = |unit, goal, value| run.add_to(row, session, name, unit, goal, value);
    add("MB/s", goals.mb_per_s, report.number("mb_per_s")?);
    add("broker CPU s/GB", goals.cpu, report.cpu_seconds_per_gb()?);
    add("p50 ms", Goal::None, report.milliseconds("p50_us")?);
    add("p99 ms", Goal::None, report.milliseconds("p99_us")?);
    add("p99.9 ms", goals.p999, report.milliseconds("p999_us")?);
    add("load's core busy %", Goal::None, report.load_busy() * 100.0);
    run.mark(row, session, name, "MB/s", report);
    Ok(())
}

pub fn one_record() -> Load {
    Load::new(
        "produce --record-bytes 1024 --batch-records 1 --partitions 8 --connections 256 --in-flight 1 --acks all",
    )
}

const SMALL: &str = "produce, 1 record of 1 KiB a request, 256 connections, one in flight, synced";

pub fn small(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?;
    let broker = home.start()?;
    let load = match run.contender {
        Contender::Kafka => one_record().topic_config(KAFKA_SYNCED),
        _ => one_record(),
    };
    one_by_one(run, session, &broker, &load)
}

fn one_by_one(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, load: &Load) -> Done {
    run.warm(session, broker, load)?;
    let report = run.timed(session, broker, load, "one-by-one")?;
    let mut add = |unit, goal, value| run.add_to(Row::Small, session, SMALL, unit, goal, value);
    add(
        "records/s",
        Goal::TimesKafkaAtLeast(6.0),
        report.number("records_per_s")?,
    );
    add(
        "p50 ms",
        Goal::TimesKafkaAtMost(0.125),
        report.milliseconds("p50_us")?,
    );
    add(
        "p99.9 ms",
        Goal::TimesKafkaAtMost(0.125),
        report.milliseconds("p999_us")?,
    );
    add(
        "broker CPU us/record",
        Goal::TimesKafkaAtMost(0.25),
        report.cpu_us_per_record()?,
    );
    add("load's core busy %", Goal::None, report.load_busy() * 100.0);
    run.mark(Row::Small, session, SMALL, "records/s", &report);
    Ok(())
}

/// Measures the ceiling, for the column of that name in the other rows.
pub fn ceiling(run: &Run<'_>, session: &mut Session) -> Done {
    if !run.suffix.is_empty() {
        return Ok(()); // the file system makes no difference because this server writes nothing
    }
    let home = run.home(session)?;
    let broker = home.start()?;
    for (row, records) in [(Row::Produce, 64), (Row::Batches, 15), (Row::Batches, 1000)] {
        bandwidth(run, row, session, &broker, records, &NO_GOALS)?;
    }
    one_by_one(run, session, &broker, &one_record())
}
