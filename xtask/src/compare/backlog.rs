//! A consumer reads what was written while nobody read: as the first reader of its topic, or after it has been away.

use super::broker::Broker;
use super::load::{Length, Load};
use super::row::Row;
use super::session::{Run, Session};
use super::spread::Spread;
use super::{machine, process, stage, turn};
use crate::shell::Done;
use std::time::Duration;

/// The consumer waits at the end of the topic for this time before it leaves.
const VISIT: Duration = Duration::from_millis(300);

/// Each turn has a new topic, because a second read of the same records would find them in the page cache.
pub fn measure(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, topic: &str) -> Done {
    let producer = Spread::of(Row::New6x63).ok_or("no load for a new topic")?.load("");
    let consumer = |options: &str| Load::new(&format!("consume --connections 2 {options}"));
    producer.run(session, broker, topic, Length::Records(1))?;
    if run.row == Row::Returning {
        consumer("--from latest").run(session, broker, topic, Length::Seconds(Duration::ZERO, VISIT))?;
    }
    let records = Length::Records(session.options.scale.recent_bytes / 2 / 1024);
    producer.run(session, broker, topic, records)?;
    machine::sync(run.place)?;
    let before = process::bytes_read(broker.pid())?;
    let report = consumer("").run(session, broker, topic, Length::All)?;
    let from_disk = process::bytes_read(broker.pid())?.saturating_sub(before);
    turn::add_report(run, session, &report)?;
    let per_byte = from_disk as f64 / report.number("bytes")?;
    run.add(session, &turn::title(run.row), "bytes from the disk per byte", per_byte);
    stage::remove(session, broker, topic)
}
