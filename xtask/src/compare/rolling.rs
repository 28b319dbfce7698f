//! A rolling restart under load. A busy topic gives each broker a backlog to copy, and a quiet topic shows whether that delays others.

use super::cluster::Cluster;
use super::figures::{MAX, Mark, P50, P99, SECONDS};
use super::load::{Length, Load};
use super::session::{Run, Session};
use super::stage;
use crate::shell::Done;
use std::thread;
use std::time::{Duration, Instant};

const QUIET_TOPIC: &str = "quiet";
const QUIET_LOAD: &str = "latency --rate 200 --record-bytes 1024 --coalesce 15 --in-flight 5 --acks all";
/// With this timeout for each broker, the busy topic still fits the cloud disk.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
/// Each poll starts a process on the brokers' cores.
const POLL: Duration = Duration::from_millis(250);

/// The loads end with the last catch-up, because a calm time after it would hide the restarts from the p99.
pub fn measure(run: &Run<'_>, session: &mut Session, cluster: &mut Cluster, load: &Load) -> Done {
    let (partitions, config) = (cluster.brokers.len() as u32, stage::config(cluster, run.case));
    stage::create(session, cluster, QUIET_TOPIC, partitions, &[config])?;
    let warm = session.options.scale.turn_warm;
    let busy = load.begin(session, cluster, run.case.row.name(), Length::UntilStopped(warm))?;
    let quiet = Load::new(QUIET_LOAD).begin(session, cluster, QUIET_TOPIC, Length::UntilStopped(warm));
    thread::sleep(warm + POLL);
    let began = Instant::now();
    let restarted = (0..cluster.brokers.len()).try_for_each(|index| restart(session, cluster, index));
    let seconds = began.elapsed().as_secs_f64();
    // Both loads must end, also after a failure.
    let (busy, quiet) = (busy.stop(), quiet.and_then(|quiet| quiet.stop()));
    restarted?;
    if !run.contender.is_ringlog() {
        session.marks.push(Mark::Unsteady); // a restarted JVM is always cold
    }
    let busy_name = super::turn::title(run.case.row, cluster);
    for (name, report) in [
        (busy_name.as_str(), busy?),
        ("200 records/s from producer to consumer meanwhile", quiet?),
    ] {
        for (unit, key) in [(P50, "p50_us"), (P99, "p99_us"), (MAX, "max_us")] {
            run.add(session, name, unit, report.milliseconds(key)?);
        }
    }
    run.add(session, &busy_name, SECONDS, seconds);
    stage::remove(session, cluster, QUIET_TOPIC)
}

fn restart(session: &Session, cluster: &mut Cluster, index: usize) -> Done {
    let broker = &mut cluster.brokers[index];
    broker.stop()?;
    // Without a pause, a broker that starts quickly would have nothing to copy.
    thread::sleep(session.options.scale.downtime);
    broker.respawn()?;
    broker.wait_until_ready()?;
    let began = Instant::now();
    loop {
        let lagging = cluster.command(session, &["topic", "describe", "--under-replicated-partitions"]);
        match lagging {
            Ok(lagging) if lagging.trim().is_empty() => return Ok(()),
            Ok(why) | Err(why) if began.elapsed() > CATCH_UP_TIMEOUT => {
                return Err(format!("broker {} has not caught up:\n{why}", index + 1));
            }
            _ => thread::sleep(POLL),
        }
    }
}
