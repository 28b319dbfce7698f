//! Runs `ringlog bench` and reads its report.

use super::broker::{BOTH_CORES, Broker, LOAD_CORE, pinned};
use super::cluster::Cluster;
use super::process;
use super::series::{self, Series};
use super::session::Session;
use crate::shell::{self, Done};
use serde_json::Value;
use std::io;
use std::path::Path;
use std::process::{Output, Stdio};
use std::thread::{self, JoinHandle};
use std::time::{Duration, UNIX_EPOCH};

/// Above this share of its core, the load is the limit and not the broker.
const SATURATED: f64 = 0.97;
/// A broker keeps a rate if it reaches this share. The answers to the last records come after the end.
const KEPT_SHARE_MIN: f64 = 0.9;
/// With a time limit for the run, a load that takes this much longer than planned is killed.
const OVERDUE: Duration = Duration::from_secs(60);
const DISK_LATENCY: &str = "the disk alone: synced write of 4 KiB";
const DISK_RATE: &str = "the disk alone: synced writes of 64 KiB to written blocks of 100 files";

/// Arguments of the load, without those for broker, topic and length.
#[derive(Debug, Clone, Default)]
pub struct Load {
    words: Vec<String>,
    topic_configs: Vec<String>,
    has_tls: bool,
}

/// Length of a run.
#[derive(Debug, Clone, Copy)]
pub enum Length {
    /// Warm-up that is not measured, then the measured time.
    Seconds(Duration, Duration),
    Records(u64),
    /// Warm-up that is not measured, then the time until [`Running::stop`].
    UntilStopped(Duration),
}

impl Load {
    pub fn new(line: &str) -> Load {
        Load {
            words: line.split_whitespace().map(str::to_owned).collect(),
            ..Load::default()
        }
    }

    /// Runs a file of `benches/workloads`.
    pub fn workload(name: &str) -> Load {
        Load::new(&format!("run benches/workloads/{name}.yaml"))
    }

    pub fn with(mut self, arguments: &str) -> Load {
        self.words.extend(Load::new(arguments).words);
        self
    }

    pub fn with_tls(self) -> Load {
        Load {
            has_tls: true,
            ..self
        }
    }

    /// Adds a config for the topic, which the run creates.
    pub fn topic_config(mut self, config: &str) -> Load {
        self.topic_configs.push(config.to_owned());
        self
    }

    /// Runs the load to its end.
    pub fn run(&self, session: &Session, cluster: &Cluster, topic: &str, length: Length) -> Done<Report> {
        self.begin(session, cluster, topic, length)?.finish()
    }

    pub fn begin(&self, session: &Session, cluster: &Cluster, topic: &str, length: Length) -> Done<Running> {
        let replicas = cluster.brokers.len();
        let mut command = pinned(if replicas == 1 { LOAD_CORE } else { BOTH_CORES });
        if session.options.time_limit.is_some() {
            let planned = match length {
                Length::Seconds(warmup, measured) => warmup + measured,
                Length::Records(_) => OVERDUE,
                Length::UntilStopped(_) => 3 * OVERDUE,
            };
            command.args([
                "timeout",
                "--foreground",
                &(planned + OVERDUE).as_secs().to_string(),
            ]);
        }
        command.arg(&session.binary).arg("bench").args(&self.words);
        command.args(["--json", "--replication-factor", &replicas.to_string()]);
        if self.has_tls {
            let certificate = session
                .certificate
                .as_ref()
                .ok_or("the brokers have no certificate")?;
            command.arg("--command-config").arg(certificate.client_config());
            command.args([
                "--bootstrap",
                &format!("127.0.0.1:{}", cluster.first().home().tls_port),
            ]);
        } else {
            command.args(["--bootstrap", &cluster.bootstrap()]);
        }
        let is_workload = self.words.first().is_some_and(|word| word == "run");
        if is_workload || session.options.suite.has_only_defaults() {
            command.args(series::FINE);
        }
        if is_workload {
            // The disks of a comparison have no other users, and no room to spare.
            command.args(["--min-free-bytes", "0"]);
        } else {
            command.args(["--topic", topic]);
        }
        for config in &self.topic_configs {
            command.args(["--topic-config", config]);
        }
        match length {
            Length::Seconds(warmup, measured) if is_workload => {
                for (key, time) in [("warmup", warmup), ("test", measured)] {
                    command.arg(format!(
                        "--set={key}DurationMinutes={}",
                        time.as_secs_f64() / 60.0
                    ));
                }
            }
            Length::Seconds(warmup, measured) => {
                command.args(["--warmup", &warmup.as_secs_f64().to_string()]);
                command.args(["--seconds", &measured.as_secs_f64().to_string()]);
            }
            Length::UntilStopped(warmup) => {
                command.args(["--warmup", &warmup.as_secs_f64().to_string(), "--seconds", "inf"]);
            }
            Length::Records(records) => {
                command.args(["--records", &records.to_string()]);
            }
        }
        command.args(["--watch-pid", &cluster.first().pid().to_string()]);
        start(command)
    }
}

/// Time until a starting broker acknowledges its first record of `topic`.
pub struct FirstAck {
    probe: Running,
}

impl FirstAck {
    /// Starts to send. The broker may start later.
    pub fn begin(session: &Session, port: u16, topic: &str, partitions: u32) -> Done<FirstAck> {
        let timeout_ms = session.options.time_limit.map_or("600000", |_| "120000");
        let mut command = pinned(LOAD_CORE);
        command
            .arg(&session.binary)
            .args(["bench", "first-ack", "--json", "--timeout-ms", timeout_ms]);
        command.args(["--bootstrap", &format!("127.0.0.1:{port}"), "--topic", topic]);
        command.args(["--partitions", &partitions.to_string()]);
        let probe = start(command)?;
        thread::sleep(Duration::from_millis(100)); // the start of this process must not compete with the broker's start
        Ok(FirstAck { probe })
    }

    /// Seconds from the start of the broker's process.
    pub fn since_start_of(self, broker: &Broker) -> Done<f64> {
        let report = self
            .probe
            .finish()
            .map_err(|why| format!("{why}\n{}", broker.said()))?;
        let began = broker
            .spawned_at
            .duration_since(UNIX_EPOCH)
            .map_err(|why| why.to_string())?;
        Ok(report.number("acknowledged_unix_ms")? / 1e3 - began.as_secs_f64())
    }
}

pub struct Running {
    line: String,
    pid: u32,
    /// Reads the output meanwhile: a full pipe would stop the load.
    waiter: JoinHandle<io::Result<Output>>,
}

pub fn start(mut command: std::process::Command) -> Done<Running> {
    let line = shell::line(&command);
    let child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|why| format!("{line}: {why}"))?;
    let pid = child.id();
    let waiter = thread::spawn(move || child.wait_with_output());
    Ok(Running { line, pid, waiter })
}

impl Running {
    pub fn is_running(&self) -> bool {
        !self.waiter.is_finished()
    }

    pub fn stop(self) -> Done<Report> {
        if self.is_running() {
            process::terminate(self.pid)?;
        }
        self.finish()
    }

    pub fn finish(self) -> Done<Report> {
        let done = self.waiter.join().map_err(|_| "a thread has panicked")?;
        let done = done.map_err(|why| format!("{}: {why}", self.line))?;
        let said = String::from_utf8_lossy(&done.stderr);
        if !done.status.success() {
            return Err(format!(
                "{} ended with {}: {}",
                self.line,
                done.status,
                said.trim()
            ));
        }
        let text = String::from_utf8_lossy(&done.stdout);
        let json = text.lines().rev().find(|line| line.starts_with('{'));
        let json = json.ok_or_else(|| format!("{}: no JSON in {text}", self.line))?;
        let json = serde_json::from_str(json).map_err(|why| format!("{json}: {why}"))?;
        let report = Report { json };
        let has_errors = |key: &&str| report.number(key).is_ok_and(|count| count > 0.0);
        if ["errors", "consumers/errors"].iter().any(has_errors) {
            return Err(format!("{}: {}", self.line, said.trim()));
        }
        Ok(report)
    }
}

/// The report of a load.
#[derive(Debug)]
pub struct Report {
    json: Value,
}

impl Report {
    /// A slash separates the keys of nested objects.
    pub fn number(&self, key: &str) -> Done<f64> {
        let number = self.json.pointer(&format!("/{key}")).and_then(Value::as_f64);
        number.ok_or_else(|| format!("no {key} in {}", self.json))
    }

    /// `of` is the path of the figures: empty for the producers.
    pub fn series(&self, of: &str, key: &str) -> Done<Series> {
        let series = self.json.pointer(of).and_then(|figures| Series::of(figures, key));
        series.ok_or_else(|| format!("no {of}/series in {}", self.json))
    }

    /// The Unix time from which the series count. The load begins a fixed time after it has noted its settings.
    pub fn start_unix_s(&self) -> Done<f64> {
        let delay_s = if self.json["settings"]["command"] == "produce" {
            0.02
        } else {
            0.2
        };
        Ok(self.number("settings/started_unix_ms")? / 1e3 + delay_s)
    }

    /// Whether producers that reached `rate` got their records through when they were due. A queue that is emptied after the end leaves
    /// the rate intact, but the median record has waited for half of that time.
    pub fn has_kept(&self, rate: f64) -> bool {
        let late_share = || Some(2.0 * self.number("p50_us").ok()? / 1e6 / self.number("seconds").ok()?);
        self.due_rate().is_none_or(|due| rate >= due * KEPT_SHARE_MIN)
            && late_share().is_none_or(|share| share <= 1.0 - KEPT_SHARE_MIN)
    }

    /// The records per second that the producers were asked for.
    fn due_rate(&self) -> Option<f64> {
        let settings = &self.json["settings"];
        match settings["workload"]["producerRate"].as_str() {
            Some(as_written) => as_written.parse().ok(),
            None => settings["rate"].as_f64(),
        }
    }

    pub fn milliseconds(&self, key: &str) -> Done<f64> {
        Ok(self.number(key)? / 1e3)
    }

    pub fn cpu_seconds_per_gb(&self) -> Done<f64> {
        Ok(self.number("usage/watched_s")? / (self.counted("bytes")? / 1e9))
    }

    /// A number that is used as a divisor.
    pub fn counted(&self, key: &str) -> Done<f64> {
        match self.number(key)? {
            0.0 => Err(format!("no {key} during the measurement: {}", self.json)),
            count => Ok(count),
        }
    }

    /// Busy share of the load's core.
    pub fn load_busy(&self) -> f64 {
        self.number(&format!("usage/cores_busy/{LOAD_CORE}"))
            .unwrap_or(0.0)
    }

    pub fn is_load_saturated(&self) -> bool {
        self.load_busy() >= SATURATED
    }
}

/// Runs `ringlog bench disk`, with this time for each of its measurements.
pub fn disk_report(session: &Session, place: &Path, each: Duration) -> Done<Report> {
    let mut command = pinned(LOAD_CORE);
    command.arg(&session.binary).args(["bench", "disk", "--json"]);
    command
        .args(["--seconds", &each.as_secs_f64().to_string()])
        .arg(place);
    start(command)?.finish()
}

/// Bandwidth and latency of the disk without a broker: name, unit and value of each figure.
pub fn disk(session: &Session, place: &Path) -> Done<Vec<(&'static str, &'static str, f64)>> {
    const APPENDS: &str = "the disk alone: synced appends to four files";
    let report = disk_report(session, place, session.options.scale.disk_each)?;
    let figures = [
        (DISK_RATE, "MB/s", "files_dsync_mb_per_s"),
        (
            "the disk alone: the same with fdatasync",
            "MB/s",
            "files_fdatasync_mb_per_s",
        ),
        (
            "the disk alone: the same to growing files",
            "MB/s",
            "files_growing_mb_per_s",
        ),
        ("the disk alone: synced writes", "MB/s", "write_mb_per_s"),
        (APPENDS, "MB/s", "append_mb_per_s"),
        (APPENDS, "CPU s/GB", "append_cpu_s_per_gb"),
        ("the disk alone: reads", "MB/s", "read_mb_per_s"),
        (DISK_LATENCY, "p50 us", "small_write_p50_us"),
        (DISK_LATENCY, "p99 us", "small_write_p99_us"),
        (DISK_LATENCY, "CPU us", "small_write_cpu_us"),
    ];
    // --binary may name an earlier release, which lacks some keys
    let found = figures.map(|(what, unit, key)| Some((what, unit, report.number(key).ok()?)));
    Ok(found.into_iter().flatten().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The keys that `ringlog bench --json` prints.
    #[test]
    fn a_report_is_read() {
        let json = r#"{"bytes": 2e9, "records": 1000, "p99_us": 1500.0, "settings": {"workload": {"producerRate": "3"}}, "usage": {"load_s": 1, "watched_s": 3.0, "cores_busy": [0.5, 0.98]}}"#;
        let report = Report {
            json: serde_json::from_str(json).expect("JSON"),
        };
        assert_eq!(report.milliseconds("p99_us"), Ok(1.5));
        assert_eq!(report.cpu_seconds_per_gb(), Ok(1.5));
        assert!(report.is_load_saturated());
        assert!(report.number("p50_us").is_err());
        assert_eq!(report.due_rate(), Some(3.0));
    }

    /// The latency of a queue would give ringlog a lead of any size.
    #[test]
    fn a_rate_is_kept_only_without_a_growing_queue() {
        for (rate, p50_us, is_kept) in [(98.0, 5e3, true), (80.0, 5e3, false), (100.0, 1.7e6, false)] {
            let json = serde_json::json!({"seconds": 3.0, "p50_us": p50_us, "settings": {"rate": 100}});
            assert_eq!(Report { json }.has_kept(rate), is_kept, "{rate}, {p50_us}");
        }
    }
}
