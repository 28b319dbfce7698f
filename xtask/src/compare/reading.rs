//! Consumers of data on the disk, and their effect on other clients.

use super::broker::{Broker, Home};
use super::caches;
use super::latency;
use super::load::{self, Length, Load};
use super::session::{Run, Session};
use crate::shell::Done;
use std::time::Duration;

pub const TOPIC: &str = "history";
/// Read again and again to warm the broker. The topic that is measured cold has never been read: ringlog brings data into the page cache
/// when it is read a second time.
const WARMED: &str = "warmed";
/// Its share of the data.
const WARMED_SHARE: u64 = 5;
/// Written together with the measured topic, and read without a broker. The host of a virtual machine would answer a second read of the
/// same files from its memory.
const TWIN: &str = "twin";
/// Data is cold if at most this share is in the page cache. Headers and index lookups after the eviction load some pages.
const RESIDENT_SHARE_MAX: f64 = 0.02;
/// The stream runs alone for this time before the cold reader starts.
const LEAD: Duration = Duration::from_secs(3);
/// Reading 5 GB takes about this long here.
const STREAM: Duration = Duration::from_secs(5);

fn reader() -> Load {
    Load::new("consume --connections 4")
}

/// Reads a topic again and again.
fn repeating_reader() -> Load {
    Load::new("consume --connections 4 --again")
}

/// Writes the records that consumers read.
pub fn fill(session: &Session, broker: &Broker<'_>) -> Done {
    write(session, broker, &[TOPIC], session.options.scale.read_bytes)
}

pub fn write(session: &Session, broker: &Broker<'_>, topics: &[&str], bytes: u64) -> Done {
    let load =
        Load::new("produce --record-bytes 1024 --batch-records 64 --partitions 4 --connections 4 --acks all");
    let records = Length::Records(bytes / 1024);
    let running = topics
        .iter()
        .map(|topic| load.begin(session, broker, topic, records));
    let running = running.collect::<Done<Vec<_>>>()?;
    running.into_iter().try_for_each(|load| load.finish().map(|_| ()))
}

fn warm(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, topic: &str) -> Done {
    run.warm_on(session, broker, &repeating_reader(), topic)
}

/// Writes the records, and warms the broker with others.
fn fill_unread(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, topics: &[&str]) -> Done {
    write(
        session,
        broker,
        &[WARMED],
        session.options.scale.read_bytes / WARMED_SHARE,
    )?;
    warm(run, session, broker, WARMED)?;
    write(session, broker, topics, session.options.scale.read_bytes)
}

pub fn cold(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?.without_cache();
    let broker = home.start()?;
    fill_unread(run, session, &broker, &[TOPIC, TWIN])?;
    make_cold(&home)?;
    let report = reader().run(session, &broker, TOPIC, Length::All)?;
    let gb = session.options.scale.read_bytes as f64 / 1e9;
    let name = format!("consume, cold ({gb} GB, not in the page cache)");
    run.add(session, &name, "MB/s", report.number("mb_per_s")?);
    run.add(session, &name, "CPU s/GB", report.cpu_seconds_per_gb()?);
    run.add(session, &name, "load's core busy %", report.load_busy() * 100.0);
    run.mark(run.case.row, session, &name, "MB/s", &report);
    let disk = load::cold_reads(session, &caches::segments_of(home.path(), TWIN))?;
    run.add(
        session,
        "files of the same age, read without a broker",
        "MB/s",
        disk,
    );
    run.add(
        session,
        "consumers against the disk alone",
        "times",
        report.number("mb_per_s")? / disk,
    );
    Ok(())
}

/// The reader runs at idle priority on the load's core. So the row shows how both clients share the broker, not how they share that core.
pub fn neighbour(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?.without_cache();
    let broker = home.start()?;
    fill_unread(run, session, &broker, &[TOPIC])?;
    let stream = latency::stream();
    run.warm(session, &broker, &stream)?;
    make_cold(&home)?;
    let length = Length::Seconds(LEAD, STREAM);
    let alone = stream
        .run(session, &broker, "stream-alone", length)?
        .milliseconds("p999_us")?;
    make_cold(&home)?;
    let running = stream.begin(session, &broker, "stream-beside", length)?;
    std::thread::sleep(LEAD);
    let read = reader()
        .in_background()
        .run(session, &broker, TOPIC, Length::All)?;
    let beside = running.finish()?;
    let name = "10,000 records/s end to end";
    run.add(session, &format!("{name}, alone"), "p99.9 ms", alone);
    let with = beside.milliseconds("p999_us")?;
    run.add(
        session,
        &format!("{name}, beside a cold reader"),
        "p99.9 ms",
        with,
    );
    run.add(
        session,
        &format!("{name}, beside against alone"),
        "times",
        with / alone,
    );
    run.add(
        session,
        "the cold reader meanwhile",
        "MB/s",
        read.number("mb_per_s")?,
    );
    run.add(session, "the cold reader meanwhile", "s", read.number("seconds")?);
    run.mark(
        run.case.row,
        session,
        &format!("{name}, beside a cold reader"),
        "p99.9 ms",
        &beside,
    );
    Ok(())
}

/// Drops the page cache and verifies the result.
fn make_cold(home: &Home) -> Done {
    caches::drop_caches(home.path())?;
    let (resident, size) = caches::resident(home.path())?;
    if resident as f64 > size as f64 * RESIDENT_SHARE_MAX {
        return Err(format!(
            "not cold: {resident} of {size} bytes of segments are in the page cache"
        ));
    }
    Ok(())
}
