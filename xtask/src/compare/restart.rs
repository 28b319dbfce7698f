//! Time from the restart after `kill -9` until the first acknowledged record.

use super::broker::Home;
use super::cluster::Cluster;
use super::figures::TIME;
use super::load::{FirstAck, Length, Load};
use super::session::{Run, Session};
use crate::shell::Done;

const TOPIC: &str = "history";
const PARTITIONS: u32 = 4;

/// Measures a first start and a restart on one directory, so that Kafka starts only twice.
pub fn recover(run: &Run<'_>, session: &mut Session) -> Done {
    let home = Home::make(session, run.contender, run.place)?;
    let probe = FirstAck::begin(session, home.port, TOPIC, PARTITIONS)?;
    let mut cluster = Cluster {
        brokers: vec![home.spawn()?],
    };
    let seconds = probe.since_start_of(cluster.first())?;
    run.add(
        session,
        "first start, until a record is acknowledged",
        TIME,
        seconds * 1e3,
    );
    let bytes = session.options.scale.restart_bytes;
    let load = Load::new("produce --record-bytes 1024 --batch-records 64 --connections 4 --acks all");
    load.run(session, &cluster, TOPIC, Length::Records(bytes / 1024))?;
    let broker = &mut cluster.brokers[0];
    broker.kill();
    let probe = FirstAck::begin(session, broker.home().port, TOPIC, PARTITIONS)?;
    broker.respawn()?;
    let seconds = probe.since_start_of(broker)?;
    let name = format!(
        "restart after kill -9 with {} GB, until a record is acknowledged",
        bytes as f64 / 1e9
    );
    run.add(session, &name, TIME, seconds * 1e3);
    Ok(())
}
