//! Consumers return to a backlog that is on the disk, while the producers continue.

use super::cluster::Cluster;
use super::figures::{P99, RATE, SUM};
use super::load::{Length, Load};
use super::session::{Run, Session};
use super::{process, stage, turn};
use crate::shell::{self, Done};
use std::path::PathBuf;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(50);

/// The turn ends soon after the consumers' return, because they may never catch up.
pub fn measure(run: &Run<'_>, session: &mut Session, cluster: &Cluster, load: Load) -> Done {
    let (scale, topic) = (session.options.scale.clone(), stage::topic(run.case.row));
    let gib = scale.backlog_bytes as f64 / f64::from(1 << 30);
    let load = load.with(&format!(
        "--set consumerBacklogSizeGB={gib} --set backlogDrainRatio=0"
    ));
    let (compiler, read_before) = (
        turn::Compiler::watch(cluster),
        process::bytes_read(cluster.first().pid())?,
    );
    let running = load.begin(
        session,
        cluster,
        topic,
        Length::Seconds(scale.turn_warm, scale.turn),
    )?;
    // The topic also has the records of the warm-up, so it reaches this size before the consumers return.
    while running.is_running() && size_bytes(&stage::segments(cluster, topic)) < scale.backlog_bytes {
        std::thread::sleep(POLL);
    }
    let evicted = evict(&stage::segments(cluster, topic));
    let report = running.finish()?;
    evicted?;
    let from_disk = process::bytes_read(cluster.first().pid())?.saturating_sub(read_before);
    let returned_s = scale.turn_warm.as_secs_f64() + report.number("backlog/built_s")?;
    let reading = returned_s..=returned_s + scale.turn.as_secs_f64();
    let read = report.series("/consumers", "mb_per_s")?;
    let rate = read.rate(&reading, scale.backlog_bytes as f64 / 1e6);
    // A broker could read faster by starving the producers.
    let records_per_s = report.series("", "records_per_s")?.rate(&reading, f64::INFINITY);
    session.marks = turn::marks(&compiler, &report, Some(records_per_s));
    let name = turn::title(run.case.row, cluster);
    run.add(session, &name, RATE, rate);
    let written = report.series("", "mb_per_s")?.rate(&reading, f64::INFINITY);
    run.add(session, &name, SUM, rate + written);
    run.add(session, &name, P99, report.milliseconds("p99_us")?);
    run.add(
        session,
        &name,
        "records/s of the producers meanwhile",
        records_per_s,
    );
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
