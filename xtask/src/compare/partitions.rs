//! Many partitions with little load each.

use super::broker::{Broker, Contender};
use super::case::KAFKA_SYNCED;
use super::load::Load;
use super::session::{Run, Session};
use crate::shell::Done;

/// Number of requests for the batches of one tick.
const REQUESTS: u32 = 4;
/// One batch every 10 ms.
const BATCHES_PER_PARTITION: u32 = 100;
/// With this value size, a batch of one record has 256 bytes.
const RECORD_BYTES: u32 = 187;

pub fn measure(run: &Run<'_>, session: &mut Session) -> Done {
    let partitions = session.options.scale.partitions;
    let rate = partitions * BATCHES_PER_PARTITION;
    let load = Load::new(&format!(
        "produce --record-bytes {RECORD_BYTES} --batch-records 1 --partitions {partitions} --rate {rate} \
         --connections {REQUESTS} --request-batches {} --acks all",
        partitions.div_ceil(REQUESTS)
    ));
    let name = format!("{partitions} partitions, each a batch of 256 B per 10 ms");
    let synced = match run.contender {
        Contender::Kafka => load.clone().topic_config(KAFKA_SYNCED),
        _ => load.clone(),
    };
    let home = run.home(session)?;
    let broker = home.start()?;
    batches(run, session, &broker, &synced, &format!("{name}, synced"))?;
    if run.contender == Contender::Kafka {
        drop(broker);
        drop(home);
        let home = run.home(session)?;
        let broker = home.start()?;
        batches(
            run,
            session,
            &broker,
            &load,
            &format!("{name}, from the page cache"),
        )?;
    }
    Ok(())
}

fn batches(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, load: &Load, name: &str) -> Done {
    run.warm(session, broker, load)?;
    let report = run.timed(session, broker, load, "many")?;
    run.add(session, name, "batches/s", report.number("records_per_s")?);
    run.add(session, name, "p50 ms", report.milliseconds("p50_us")?);
    run.add(session, name, "p99 ms", report.milliseconds("p99_us")?);
    run.add(session, name, "broker CPU us/batch", report.cpu_us_per_record()?);
    run.add(session, name, "given up unsent", report.number("unsent")?);
    run.mark(run.case.row, session, name, "batches/s", &report);
    Ok(())
}
