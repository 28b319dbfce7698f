//! A consumer reads what was written while nobody read: as the first reader of its topic, or after it has been away.

use super::broker::Broker;
use super::figures::{CPU, RATE};
use super::load::{Length, Load};
use super::row::Row;
use super::session::{Run, Session};
use super::{process, turn};
use crate::shell::Done;
use std::time::Duration;

/// The consumer waits at the end of the topic for this time before it leaves.
const VISIT: Duration = Duration::from_millis(300);

fn consumer(options: &str) -> Load {
    Load::new(&format!("consume --connections 2 {options}"))
}

/// The topic must be new, because a second read of the same records would find them in the page cache.
pub fn measure(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>) -> Done {
    let topic = run.case.row.name();
    let backlog = Length::Records(session.options.scale.backlog_bytes / 1024);
    if run.case.row == Row::Returning {
        consumer("--from latest").run(session, broker, topic, Length::Seconds(Duration::ZERO, VISIT))?;
    }
    let compiler = turn::Compiler::watch(broker);
    let produced = turn::load(run.case.row)?.run(session, broker, topic, backlog)?;
    if run.case.row == Row::Returning {
        // A backlog needs new memory, which is not free.
        let name = "producers, while a consumer is away";
        session.is_unsteady = compiler.is_busy();
        run.add(session, name, RATE, produced.number("mb_per_s")?);
        run.add(session, name, CPU, produced.cpu_seconds_per_gb()?);
        run.mark(run.case.row, session, name, RATE, &produced);
    }
    let before = process::bytes_read(broker.pid())?;
    let compiler = turn::Compiler::watch(broker);
    let report = consumer("").run(session, broker, topic, Length::All)?;
    session.is_unsteady = compiler.is_busy();
    let from_disk = process::bytes_read(broker.pid())?.saturating_sub(before);
    turn::add_report(run, session, &report)?;
    let per_byte = from_disk as f64 / report.number("bytes")?;
    run.add(
        session,
        &turn::title(run.case.row),
        "bytes from the disk per byte",
        per_byte,
    );
    Ok(())
}
