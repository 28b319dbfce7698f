//! Warms the brokers that take turns.

use super::broker::{BROKER_CORE, Contender, LOAD_CORE};
use super::case::{Disk, Durability};
use super::cluster::Cluster;
use super::load::{Length, Load};
use super::row::Row;
use super::session::Session;
use super::turn::{self, Compiler};
use super::{kafka, stage};
use crate::shell::{self, Done};
use std::time::{Duration, Instant};

const TOPIC: &str = "warmup";
const PARTITIONS: u32 = 48;
/// Segments roll during the warm-up, as they do in the row `retention`.
const SEGMENTS: &str = "segment.bytes=5242880";
/// Before its first round, a row warms a JVM for at most this many windows.
const ROW_WINDOWS_MAX: usize = 3;

/// ringlog only needs to create its journal and its buffers. Kafka gets all loads, until its compiler is nearly idle.
pub fn run(session: &Session, cluster: &Cluster) -> Done {
    let scale = &session.options.scale;
    if cluster.contender().is_ringlog() {
        let length = Length::Seconds(Duration::ZERO, scale.turn);
        turn::load(Row::Spread100x15)?.run(session, cluster, TOPIC, length)?;
        return stage::remove(session, cluster, TOPIC);
    }
    kafka::select_disk(session, cluster, Disk::Local)?;
    // With a second core, the compiler gets about twice as far in the same time.
    pin(cluster, &format!("{BROKER_CORE},{LOAD_CORE}"))?;
    let began = Instant::now();
    while began.elapsed() < scale.warm_max {
        let compiler = Compiler::watch(cluster);
        for durability in Durability::ALL {
            // A Kafka that is not warm shows in the marks of its figures.
            if let Err(why) = cycle(session, cluster, durability).and(stage::remove(session, cluster, TOPIC))
            {
                eprintln!("   a load of the warm-up failed: {why}");
            }
        }
        let (seconds, percent) = (began.elapsed().as_secs(), compiler.share() * 100.0);
        eprintln!("   {seconds} s of load; the compiler takes {percent:.0} % of a core");
        if began.elapsed() >= scale.warm_min && !compiler.is_busy() {
            break;
        }
    }
    pin(cluster, BROKER_CORE)
}

/// A new load makes a JVM compile further code, and compile some again.
pub fn for_row(session: &Session, cluster: &Cluster, row: Row, load: &Load) -> Done {
    for _ in 0..ROW_WINDOWS_MAX {
        let compiler = Compiler::watch(cluster);
        load.run(session, cluster, row.name(), window(session))?;
        if !compiler.is_busy() || session.options.scale.is_quick {
            break;
        }
    }
    Ok(())
}

/// The topic is new each time, as in a turn. Compiled code that has never seen an empty log would be discarded at the first one.
fn cycle(session: &Session, cluster: &Cluster, durability: Durability) -> Done {
    let configs = [SEGMENTS, durability.topic_config(Contender::Kafka)];
    stage::create(session, cluster, TOPIC, PARTITIONS, &configs)?;
    for row in [
        Row::Spread6x15,
        Row::Spread100x63,
        Row::Spread1000x2,
        Row::Small,
        Row::Light,
        Row::Keys,
        Row::Backlog,
    ] {
        let load = match row {
            Row::Backlog => turn::load(row)?.with("--set consumerBacklogSizeGB=0.02"),
            _ => turn::load(row)?,
        };
        let load = configs.iter().copied().fold(load, Load::topic_config);
        load.run(session, cluster, TOPIC, window(session))?;
    }
    Ok(())
}

fn window(session: &Session) -> Length {
    Length::Seconds(Duration::ZERO, session.options.scale.turn_warm)
}

/// The second call reaches threads that began during the first. A call fails if a thread ends meanwhile.
fn pin(cluster: &Cluster, cores: &str) -> Done {
    cluster.pids().try_for_each(|pid| {
        let pid = pid.to_string();
        let all_threads = || shell::output(shell::program("taskset").args(["-acp", cores, &pid])).map(drop);
        let _ = all_threads();
        all_threads().or_else(|_| all_threads())
    })
}
