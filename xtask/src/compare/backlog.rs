//! Consumers return to a backlog that is on the disk, while the producers continue.

use super::broker::Broker;
use super::figures::{P99, RATE};
use super::load::{Length, Load};
use super::session::{Run, Session};
use super::{process, stage, turn};
use crate::shell::{self, Done};
use std::path::PathBuf;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(50);

/// The turn ends soon after the consumers' return, because they may never catch up.
pub fn measure(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, load: Load) -> Done {
    let (scale, topic) = (session.options.scale.clone(), stage::topic(run.case.row));
    let gib = scale.backlog_bytes as f64 / f64::from(1 << 30);
    let load = load.with(&format!(
        "--set consumerBacklogSizeGB={gib} --set backlogDrainRatio=0 --interval 0.05"
    ));
    let (compiler, read_before) = (turn::Compiler::watch(broker), process::bytes_read(broker.pid())?);
    let running = load.begin(
        session,
        broker,
        topic,
        Length::Seconds(scale.turn_warm, scale.turn),
    )?;
    // The topic also has the records of the warm-up, so it reaches this size before the consumers return.
    while running.is_running() && size_bytes(&stage::segments(broker, topic)) < scale.backlog_bytes {
        std::thread::sleep(POLL);
    }
    let evicted = evict(&stage::segments(broker, topic));
    let report = running.finish()?;
    evicted?;
    let from_disk = process::bytes_read(broker.pid())?.saturating_sub(read_before);
    let returned_s = scale.turn_warm.as_secs_f64() + report.number("backlog/built_s")?;
    let reading = returned_s..=returned_s + scale.turn.as_secs_f64();
    let rate = read_rate(
        &report.series("consumers")?,
        reading,
        scale.backlog_bytes as f64 / 1e6,
    );
    session.marks = turn::marks(run.case.row, &compiler, &report);
    let name = turn::title(run.case.row);
    run.add(session, &name, RATE, rate);
    run.add(session, &name, P99, report.milliseconds("p99_us")?);
    let per_byte = from_disk as f64 / scale.backlog_bytes as f64;
    run.add(
        session,
        &name,
        "bytes from the disk per byte of the backlog",
        per_byte,
    );
    Ok(())
}

fn size_bytes(segments: &[PathBuf]) -> u64 {
    let sizes = segments.iter().filter_map(|path| path.metadata().ok());
    sizes.map(|metadata| metadata.len()).sum()
}

/// Removes the clean pages of these files from the page cache, as a backlog of hours would have left it.
fn evict(segments: &[PathBuf]) -> Done {
    let script = r#"for file; do dd if="$file" iflag=nocache count=0 status=none || exit; done"#;
    shell::output(shell::program("sh").args(["-c", script, "sh"]).args(segments)).map(drop)
}

/// The MB/s in these seconds, until the backlog is read. `series` has the end and the MB/s of each interval.
fn read_rate(series: &[(f64, f64)], seconds: std::ops::RangeInclusive<f64>, backlog_mb: f64) -> f64 {
    let (mut read_mb, mut until) = (0.0, *seconds.end());
    for ((from, _), (to, rate)) in series.iter().zip(series.iter().skip(1)) {
        if seconds.contains(to) && read_mb < backlog_mb {
            (read_mb, until) = (read_mb + rate * (to - from), *to);
        }
    }
    read_mb / (until - seconds.start())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads after the producers' end would flatter a slow broker, and the time after the catch-up would understate a fast one.
    #[test]
    fn only_the_reading_of_the_backlog_beside_the_producers_counts() {
        let series = |rates: [f64; 6]| Vec::from_iter((1..).map(f64::from).zip(rates));
        let slow = series([50.0, 0.0, 30.0, 40.0, 50.0, 130.0]);
        assert_eq!(read_rate(&slow, 2.0..=5.0, 400.0), 40.0);
        let fast = series([50.0, 0.0, 500.0, 50.0, 50.0, 50.0]);
        assert_eq!(read_rate(&fast, 2.0..=5.0, 400.0), 500.0);
    }
}
