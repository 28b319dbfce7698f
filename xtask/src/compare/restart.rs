//! Time from the restart after `kill -9` until the first acknowledged record.

use super::broker::{Broker, Home};
use super::figures::TIME;
use super::load::FirstAck;
use super::session::{Run, Session};
use super::{caches, reading};
use crate::shell::Done;

const TOPIC: &str = "history";

/// Measures a first start and a restart on one directory, so that Kafka starts only twice.
pub fn recover(run: &Run<'_>, session: &mut Session) -> Done {
    let home = run.home(session)?;
    let (broker, seconds) = first_ack(session, &home)?;
    run.add(
        session,
        "first start, until a record is acknowledged",
        TIME,
        seconds * 1e3,
    );
    let bytes = session.options.scale.restart_bytes[0] / 2;
    reading::write(session, &broker, &[TOPIC], bytes)?;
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

pub fn measure(run: &Run<'_>, session: &mut Session) -> Done {
    for bytes in session.options.scale.restart_bytes {
        for is_cold in [false, true] {
            // a new log for each restart: the first restart syncs what the second would have to recover
            let home = run.home(session)?;
            let broker = home.start()?;
            reading::write(session, &broker, &[TOPIC], bytes)?;
            broker.kill();
            if is_cold {
                caches::drop_caches(home.path())?;
            }
            let (_broker, seconds) = first_ack(session, &home)?;
            let caches = if is_cold { "dropped" } else { "hot" };
            let name = format!(
                "restart after kill -9, {} GB, caches {caches}",
                bytes as f64 / 1e9
            );
            run.add(session, &name, "s to the first produce", seconds);
        }
    }
    Ok(())
}
