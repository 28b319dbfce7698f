//! Produces as fast as the broker accepts records.

use super::broker::{Broker, Contender, Home};
use super::figures::WRITTEN;
use super::load::{self, Length, Load, Report};
use super::machine;
use super::row::Row;
use super::session::{Run, Session};
use super::turn;
use crate::shell::Done;
use std::time::Duration;

/// Topics at full speed stay at some 3 GB, and their brokers delete as much as they write, as they do in production. Without a limit,
/// the warm-up would write 50 GB. A virtual disk then falls to the speed of its host's storage, whichever broker uses it.
const RETENTION: [&str; 3] = [
    "retention.bytes=536870912",
    "segment.bytes=268435456",
    "file.delete.delay.ms=100",
];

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
    bandwidth(run, Row::Produce, session, &broker, 64).map(drop)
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
    bandwidth(run, Row::Batches, session, &broker, 15)?;
    let factor = written(run, session, &broker, 1, 15)?;
    run.add(session, "the same to one partition", WRITTEN, factor);
    drop(broker);
    drop(home);
    let home = home_with_retention(run, session)?;
    let broker = home.start()?;
    bandwidth(run, Row::Batches, session, &broker, 1000).map(|_| ())
}

fn bandwidth(
    run: &Run<'_>,
    row: Row,
    session: &mut Session,
    broker: &Broker<'_>,
    records: u32,
) -> Done<Report> {
    let report = steady(
        run,
        session,
        broker,
        &batches_of(records),
        &format!("batches-of-{records}"),
    )?;
    tell(run, row, session, &name_of(records), &report)?;
    if run.contender == Contender::Ceiling {
        return Ok(report); // it writes nothing
    }
    if run.contender.is_ringlog() && records >= 64 {
        let disk = load::disk_report(session, run.place, session.options.scale.measured / 4)?;
        for (unit, key) in [
            ("of the disk's synced writes", "write_mb_per_s"),
            ("of the disk's synced appends", "append_mb_per_s"),
        ] {
            let share = report.number("mb_per_s")? / disk.number(key)?;
            run.add_to(row, session, &name_of(records), unit, share);
        }
    }
    let factor = written(run, session, broker, 4, records)?;
    run.add_to(row, session, &name_of(records), WRITTEN, factor);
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
    machine::sync(run.place)?;
    let before = machine::bytes_written(run.place)?;
    let length = Length::Seconds(Duration::ZERO, session.options.scale.measured / 2);
    // without retention: Kafka would not write what it deletes in time
    let topic = format!("counted-{partitions}");
    let report = batches_to(partitions, records).run(session, broker, &topic, length)?;
    std::thread::sleep(session.options.scale.settle);
    machine::sync(run.place)?;
    let bytes = machine::bytes_written(run.place)?.saturating_sub(before);
    Ok(bytes as f64 / report.number("bytes")?)
}

fn tell(run: &Run<'_>, row: Row, session: &mut Session, name: &str, report: &Report) -> Done {
    let mut add = |unit, value| run.add_to(row, session, name, unit, value);
    add("MB/s", report.number("mb_per_s")?);
    add("CPU s/GB", report.cpu_seconds_per_gb()?);
    add("p50 ms", report.milliseconds("p50_us")?);
    add("p99 ms", report.milliseconds("p99_us")?);
    add("p99.9 ms", report.milliseconds("p999_us")?);
    add("load's core busy %", report.load_busy() * 100.0);
    run.mark(row, session, name, "MB/s", report);
    Ok(())
}

pub fn one_record() -> Load {
    Load::new(
        "produce --record-bytes 1024 --batch-records 1 --partitions 8 --connections 256 --in-flight 1 --acks all",
    )
}

/// Measures the ceiling, for the column of that name in the other rows.
pub fn ceiling(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?;
    let broker = home.start()?;
    for (row, records) in [(Row::Produce, 64), (Row::Batches, 15), (Row::Batches, 1000)] {
        bandwidth(run, row, session, &broker, records)?;
    }
    let report = run.timed(session, &broker, &one_record(), "one-by-one")?;
    let small = Run {
        case: Row::Small.into(),
        ..*run
    };
    turn::add_report(&small, session, &report)
}
