//! The first consumer of a topic reads what was written while nobody read.

use super::broker::Broker;
use super::load::{Length, Load};
use super::session::{Run, Session};
use super::{process, turn};
use crate::shell::Done;

/// The topic must be new, because a second read of the same records would find them in the page cache.
pub fn measure(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>) -> Done {
    let topic = run.case.row.name();
    let backlog = Length::Records(session.options.scale.backlog_bytes / 1024);
    turn::load(run.case.row)?.run(session, broker, topic, backlog)?;
    let before = process::bytes_read(broker.pid())?;
    let compiler = turn::Compiler::watch(broker);
    let report = Load::new("consume --connections 2").run(session, broker, topic, Length::All)?;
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
