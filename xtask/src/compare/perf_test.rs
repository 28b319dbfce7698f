//! Kafka's own `kafka-producer-perf-test`, with the defaults of the Java producer: idempotent, `acks=all`, batches of 16 KiB.

use super::broker::{Broker, LOAD_CORE, pinned};
use super::figures::{CPU, Mark, P99, RATE};
use super::load::SATURATED;
use super::session::{Run, Session};
use super::turn::{self, Compiler};
use super::{machine, process};
use crate::install;
use crate::shell::{self, Done};
use std::time::Instant;

const RECORD_BYTES: f64 = 1024.0;
/// The heap is that of Kafka's script. The optimising compiler would take the load's only core for most of so short a run.
const JVM: [&str; 3] = [
    "-Xmx512M",
    "-XX:TieredStopAtLevel=1",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
];

/// Measures the second half of the records; the first half warms the producer. Returns the bytes of all values.
pub fn measure(run: &Run<'_>, session: &mut Session, broker: &Broker<'_>, topic: &str) -> Done<f64> {
    let records = session.options.scale.perf_test_records;
    let mut command = pinned(LOAD_CORE);
    command
        .arg("java")
        .args(JVM)
        .arg("-cp")
        .arg(install::kafka()?.join("*"));
    command.arg("org.apache.kafka.tools.ProducerPerformance");
    command.args([
        "--bootstrap-server",
        &broker.bootstrap(),
        "--topic",
        topic,
        "--throughput",
        "-1",
    ]);
    command.args([
        "--record-size",
        &RECORD_BYTES.to_string(),
        "--num-records",
        &records.to_string(),
    ]);
    command.args(["--warmup-records", &(records / 2).to_string()]);

    let compiler = Compiler::watch(broker);
    let (began, idle_before) = (Instant::now(), machine::idle_seconds(LOAD_CORE));
    let cpu_before = process::cpu_seconds(broker.pid())?;
    let said = shell::output(&mut command)?;
    let cpu = process::cpu_seconds(broker.pid())? - cpu_before;
    let busy = 1.0 - (machine::idle_seconds(LOAD_CORE) - idle_before) / began.elapsed().as_secs_f64();
    session.is_unsteady = compiler.is_busy();

    let (records_per_s, p99_ms) =
        steady_state(&said, records).ok_or_else(|| format!("no result for all records in: {said}"))?;
    let (name, bytes) = (turn::title(run.row), records as f64 * RECORD_BYTES);
    let mut add = |unit, value| run.add(session, &name, unit, value);
    add(RATE, records_per_s * RECORD_BYTES / 1e6); // the tool's own MB are 2^20 bytes
    add(CPU, cpu * 1e9 / bytes);
    add(P99, p99_ms);
    add("load's core busy %", busy * 100.0);
    if busy >= SATURATED {
        session.figures.mark(
            run.row,
            &(name + run.suffix),
            RATE,
            run.contender,
            Mark::Saturated,
        );
    }
    Ok(bytes)
}

/// Records per second and p99 in milliseconds, after the warm-up. The tool also exits with 0 if records fail, so their number is checked.
fn steady_state(said: &str, records: u64) -> Option<(f64, f64)> {
    said.lines()
        .find(|line| line.starts_with(&format!("{records} records sent")))?;
    let line = said
        .lines()
        .rfind(|line| line.contains("steady state records sent"))?;
    let before = |unit: &str| line.split_once(unit)?.0.rsplit(' ').next()?.parse().ok();
    Some((before(" records/sec")?, before(" ms 99th")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steady_state_of_a_complete_run_is_read() {
        let said = "\
2000 records sent, 900.5 records/sec (0.88 MB/sec), 9.00 ms avg latency, 99.00 ms max latency, 7 ms 50th, 50 ms 95th, 80 ms 99th, 98 ms 99.9th.
1000 steady state records sent, 1500.25 records/sec (1.47 MB/sec), 3.00 ms avg latency, 30.00 ms max latency, 2 ms 50th, 9 ms 95th, 12 ms 99th, 29 ms 99.9th.";
        assert_eq!(steady_state(said, 2000), Some((1500.25, 12.0)));
        assert_eq!(steady_state(said, 2001), None);
    }
}
