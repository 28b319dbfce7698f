//! Time from the restart after `kill -9` until the first acknowledged record.

use super::broker::{Broker, Home};
use super::figures::TIME;
use super::load::{FirstAck, Length, Load};
use super::session::{Run, Session};
use crate::shell::Done;

const TOPIC: &str = "history";

/// Measures a first start and a restart on one directory, so that Kafka starts only twice.
pub fn recover(run: &Run<'_>, session: &mut Session) -> Done {
    let home = Home::make(session, run.contender, run.place)?;
    let (broker, seconds) = first_ack(session, &home)?;
    run.add(
        session,
        "first start, until a record is acknowledged",
        TIME,
        seconds * 1e3,
    );
    let bytes = session.options.scale.restart_bytes;
    let load = Load::new("produce --record-bytes 1024 --batch-records 64 --connections 4 --acks all");
    load.run(session, &broker, TOPIC, Length::Records(bytes / 1024))?;
    broker.kill();
    let (_broker, seconds) = first_ack(session, &home)?;
    let name = format!(
        "restart after kill -9 with {} GB, until a record is acknowledged",
        bytes as f64 / 1e9
    );
    run.add(session, &name, TIME, seconds * 1e3);
    Ok(())
}

/// Starts a broker. Returns it with the seconds until its first acknowledgement.
fn first_ack<'home>(session: &Session, home: &'home Home) -> Done<(Broker<'home>, f64)> {
    let probe = FirstAck::begin(session, home.port, TOPIC, 4)?;
    let broker = home.spawn()?;
    let seconds = probe.since_start_of(&broker)?;
    Ok((broker, seconds))
}
