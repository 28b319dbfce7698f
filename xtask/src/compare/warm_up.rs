//! Warms the brokers that take turns.

use super::broker::BOTH_CORES;
use super::case::{Case, Disk, Durability};
use super::cluster::Cluster;
use super::load::{Length, Load};
use super::options::Scale;
use super::row::Row;
use super::session::Session;
use super::turn::{self, COMPILER_SHARE_MAX, Compiler};
use super::{kafka, stage};
use crate::shell::{self, Done};
use std::time::{Duration, Instant};

const TOPIC: &str = "warmup";
const PARTITIONS: u32 = 48;
/// Segments roll during the warm-up, as they do in the row `retention`.
const SEGMENTS: &str = "segment.bytes=5242880";
/// These loads run the code of all rows of the summary.
const SUMMARY_ROWS: [Row; 7] = [
    Row::Spread6x15,
    Row::Spread100x63,
    Row::Spread1000x2,
    Row::Small,
    Row::Light,
    Row::Keys,
    Row::Backlog,
];
/// Before its first round, a row warms a JVM for at most this many windows.
const ROW_WINDOWS_MAX: usize = 4;

/// ringlog only needs to create its journal and its buffers. Kafka gets all loads, until its compiler is nearly idle.
pub fn run(session: &Session, cluster: &Cluster) -> Done {
    let scale = &session.options.scale;
    if cluster.contender().is_ringlog() {
        turn::load(Row::Spread100x15, cluster)?.run(session, cluster, TOPIC, long_window(session))?;
        return stage::remove(session, cluster, TOPIC);
    }
    kafka::select_disk(session, cluster, Disk::Local)?;
    // With a second core, the compiler gets about twice as far in the same time.
    pin(cluster, BOTH_CORES)?;
    let began = Instant::now();
    loop {
        let compiler = Compiler::watch(cluster);
        for durability in session.options.suite.durabilities() {
            // A Kafka that is not warm shows in the marks of its figures.
            if let Err(why) = cycle(session, cluster, durability).and(stage::remove(session, cluster, TOPIC))
            {
                eprintln!("   a load of the warm-up failed: {why}");
            }
        }
        let (seconds, percent) = (began.elapsed().as_secs(), compiler.share() * 100.0);
        eprintln!("   {seconds} s of load; the compiler takes {percent:.0} % of a core");
        if is_over(scale, began.elapsed(), compiler.share()) {
            break;
        }
    }
    pin(cluster, cluster.first().home().cores)
}

/// `share` is the part of a core that all compilers together took during the last cycle of loads.
fn is_over(scale: &Scale, elapsed: Duration, share: f64) -> bool {
    elapsed >= scale.warm_max || (elapsed >= scale.warm_min && share <= COMPILER_SHARE_MAX)
}

/// A new load makes a JVM compile further code, and compile some again. A window is as long as a turn, so both judge the compiler alike.
pub fn for_row(session: &Session, cluster: &Cluster, row: Row, load: &Load) -> Done {
    let length = Length::Seconds(Duration::ZERO, session.options.scale.turn);
    for _ in 0..ROW_WINDOWS_MAX {
        let compiler = Compiler::watch(cluster);
        load.run(session, cluster, row.name(), length)?;
        if !compiler.is_busy() || session.options.scale.is_quick {
            break;
        }
    }
    Ok(())
}

/// The topic is new each time, as in a turn. Compiled code that has never seen an empty log would be discarded at the first one.
fn cycle(session: &Session, cluster: &Cluster, durability: Option<Durability>) -> Done {
    let case = Case {
        durability,
        ..Row::Light.into()
    };
    let configs = [SEGMENTS, stage::config(cluster, case)];
    stage::create(session, cluster, TOPIC, PARTITIONS, &configs)?;
    // With few loads in a cycle, short windows would leave the compiler idle for much of it, and it would seem to rest.
    let (rows, length) = match session.options.suite.has_only_defaults() {
        true => (session.options.rows.as_slice(), long_window(session)),
        false => (SUMMARY_ROWS.as_slice(), window(session)),
    };
    for &row in rows {
        let load = match row {
            Row::Backlog => turn::load(row, cluster)?.with("--set consumerBacklogSizeGB=0.02"),
            _ => turn::load(row, cluster)?,
        };
        let load = configs.iter().copied().fold(load, Load::topic_config);
        load.run(session, cluster, TOPIC, length)?;
    }
    Ok(())
}

fn window(session: &Session) -> Length {
    Length::Seconds(Duration::ZERO, session.options.scale.turn_warm)
}

fn long_window(session: &Session) -> Length {
    Length::Seconds(Duration::ZERO, 3 * session.options.scale.turn_warm)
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

#[cfg(test)]
mod tests {
    use super::super::options::Options;
    use super::*;

    /// A Kafka that is measured too early flatters ringlog, and one whose compiler never rests must not hold up the run.
    #[test]
    fn the_warm_up_lasts_until_the_compilers_rest_or_its_time_is_over() {
        let scale = Options::parse(&["replicas".to_owned()])
            .expect("a good line")
            .scale;
        for (seconds, share, expected) in [
            (20, 0.0, false),
            (100, 0.04, true),
            (240, 0.06, false),
            (260, 0.5, true),
        ] {
            assert_eq!(
                is_over(&scale, Duration::from_secs(seconds), share),
                expected,
                "{seconds} s"
            );
        }
    }
}
