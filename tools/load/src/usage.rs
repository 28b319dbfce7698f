//! Measures processor times during a run: of this load, of a watched process, and of every core.
//!
//! If the load generator has no processor time left, the result measures the generator, not the broker.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use reactor::{Instant, Task};
use serde_json::{Value, json};

/// The unit of the kernel's process times, the same on every Linux (`getconf CLK_TCK`).
const TICKS_PER_SECOND: f64 = 100.0;
/// Maximum number of cores to report.
const CORES_MAX: usize = 64;
/// The thread is judged for each period, because it may be the limit for only a part of a run, such as the drain of a backlog.
const PERIOD: Duration = Duration::from_millis(500);
/// A thread that is busy for this share of a period delays the records itself.
const SATURATED: f64 = 0.9;

/// Processor times so far, in seconds. 0 if they cannot be read.
#[derive(Debug, Clone, Default)]
struct Times {
    load: f64,
    watched: Option<f64>,
    /// Busy time and total time of each core.
    cores: Vec<(f64, f64)>,
}

impl Times {
    fn read(watched: Option<u32>) -> Times {
        let text = |path: &Path| {
            let bytes = reactor::disk::read(path).unwrap_or_default();
            String::from_utf8_lossy(&bytes).into_owned()
        };
        let process = |path: PathBuf| process_seconds(&text(&path));
        Times {
            load: process("/proc/self/stat".into()).unwrap_or_default(),
            watched: watched.and_then(|pid| process(format!("/proc/{pid}/stat").into())),
            cores: core_seconds(&text(Path::new("/proc/stat"))),
        }
    }
}

/// Processor time of this process so far, its kernel workers included.
pub fn own_seconds() -> f64 {
    Times::read(None).load
}

/// User and system time: fields 14 and 15 of `/proc/PID/stat`, counted after the name in brackets.
fn process_seconds(stat: &str) -> Option<f64> {
    let fields: Vec<&str> = stat.rsplit(')').next()?.split_whitespace().collect();
    let ticks = |index: usize| fields.get(index)?.parse::<f64>().ok();
    Some((ticks(11)? + ticks(12)?) / TICKS_PER_SECOND)
}

/// The lines `cpu0`, `cpu1`, ... of `/proc/stat`: user, nice, system, idle, iowait, irq, softirq, steal.
fn core_seconds(stat: &str) -> Vec<(f64, f64)> {
    let core = |line: &str| {
        let mut fields = line.split_whitespace();
        let is_core = fields.next()?.strip_prefix("cpu")?.parse::<u32>().is_ok();
        let ticks: Vec<f64> = fields.take(8).filter_map(|field| field.parse().ok()).collect();
        let all: f64 = ticks.iter().sum();
        let idle: f64 = ticks.iter().skip(3).take(2).sum();
        is_core.then_some(((all - idle) / TICKS_PER_SECOND, all / TICKS_PER_SECOND))
    };
    stat.lines().filter_map(core).take(CORES_MAX).collect()
}

/// The time for which this thread has run or has waited for a core. Without the kernel's statistics, only the first is known.
fn busy_seconds() -> f64 {
    let bytes = reactor::disk::read(Path::new("/proc/thread-self/schedstat")).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let times = text.split_whitespace().take(2).flat_map(str::parse::<f64>);
    let ns: f64 = times.sum();
    if ns > 0.0 { ns / 1e9 } else { own_seconds() }
}

/// Adds up the periods in which the thread was saturated.
#[derive(Debug, Default)]
struct Saturation {
    /// The end of the last period, and the busy seconds until then.
    last: (Instant, f64),
    seconds: f64,
    saturated_s: f64,
}

impl Saturation {
    fn end_period(&mut self, now: Instant, busy_s: f64) {
        let (from, busy_before_s) = std::mem::replace(&mut self.last, (now, busy_s));
        let length = now.saturating_since(from);
        self.seconds += length.as_secs_f64();
        // The kernel's counts are too coarse for the short rest at the end of a run.
        if length >= PERIOD / 2 && busy_s - busy_before_s >= length.as_secs_f64() * SATURATED {
            self.saturated_s += length.as_secs_f64();
        }
    }
}

/// Reads the processor times during the measured part of a run.
pub struct Watch {
    watched: Option<u32>,
    begun: Rc<RefCell<Option<(Times, Saturation)>>>,
    task: Task<()>,
}

impl Watch {
    pub fn start(watched: Option<u32>, measured_from: Instant) -> Watch {
        let begun = Rc::new(RefCell::new(None));
        let place = begun.clone();
        let task = reactor::spawn(async move {
            reactor::sleep_until(measured_from).await;
            let saturation = Saturation {
                last: (reactor::now(), busy_seconds()),
                ..Saturation::default()
            };
            place.replace(Some((Times::read(watched), saturation)));
            loop {
                reactor::sleep(PERIOD).await;
                if let Some((_, saturation)) = place.borrow_mut().as_mut() {
                    saturation.end_period(reactor::now(), busy_seconds());
                }
            }
        });
        Watch { watched, begun, task }
    }

    /// `None` if the run ended before the measured part started.
    pub fn finish(self) -> Option<Usage> {
        self.task.abort();
        let (before, mut saturation) = self.begun.take()?;
        saturation.end_period(reactor::now(), busy_seconds());
        let now = Times::read(self.watched);
        let busy = |((busy, all), (busy_before, all_before)): (&(f64, f64), &(f64, f64))| {
            let all = all - all_before;
            if all > 0.0 {
                ((busy - busy_before) / all).clamp(0.0, 1.0)
            } else {
                0.0
            }
        };
        Some(Usage {
            seconds: saturation.seconds,
            saturated_s: saturation.saturated_s,
            load_s: now.load - before.load,
            watched_s: now.watched.zip(before.watched).map(|(now, before)| now - before),
            cores_busy: now.cores.iter().zip(&before.cores).map(busy).collect(),
        })
    }
}

/// Processor times of the measured part of a run, in seconds.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct Usage {
    pub seconds: f64,
    /// The part of `seconds` in which the load's thread had no idle time.
    pub saturated_s: f64,
    load_s: f64,
    pub watched_s: Option<f64>,
    /// The fraction of time that each core was busy.
    cores_busy: Vec<f64>,
}

impl Usage {
    pub fn to_json(&self) -> Value {
        let rounded = |value: &f64| (value * 1000.0).round() / 1000.0;
        json!({
            "load_s": self.load_s,
            "saturated_s": rounded(&self.saturated_s),
            "watched_s": self.watched_s,
            "cores_busy": self.cores_busy.iter().map(rounded).collect::<Vec<_>>(),
        })
    }

    pub fn to_text(&self) -> String {
        let watched = self.watched_s.map_or(String::new(), |seconds| {
            format!(", the watched process {seconds:.2} s")
        });
        let cores: Vec<String> = self
            .cores_busy
            .iter()
            .map(|busy| format!("{:.0} %", busy * 100.0))
            .collect();
        format!(
            "processor: this load {:.2} s{watched}; cores busy: {}",
            self.load_s,
            cores.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a drain that the load has limited passes for the broker's, because the rest of the run was light.
    #[test]
    fn only_the_periods_without_idle_time_are_saturated() {
        let mut saturation = Saturation::default();
        for (ms, busy_s) in [(1000, 0.2), (3000, 2.1), (4000, 2.9), (4010, 2.91)] {
            saturation.end_period(Instant::from_nanos(ms * 1_000_000), busy_s);
        }
        assert_eq!((saturation.seconds, saturation.saturated_s), (4.01, 2.0));
    }

    #[test]
    fn times_are_read_from_the_right_fields() {
        // With a wrong field, every "CPU per GB" in docs/reference/performance.md would be wrong.
        let stat = "12 (a) b) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0 20 0 1 0 5 6 7";
        assert_eq!(process_seconds(stat), Some(2.0));
        assert_eq!(process_seconds("12 (short) S 1"), None);
        let stat =
            "cpu  9 9 9 9 9 9 9 9 0 0\ncpu0 100 0 50 700 50 20 30 50 9 9\ncpu1 0 0 0 100 0 0 0 0 0 0\nintr 1";
        assert_eq!(core_seconds(stat), [(2.5, 10.0), (0.0, 1.0)]);
        assert_eq!(core_seconds("cpu\ncpux 1\n"), []);
    }
}
