//! The activity of the brokers, the cores and the disks during a turn, and the rule that makes a turn void.

use super::cluster::Cluster;
use super::{machine, process};
use crate::shell::Done;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const INTERVAL: Duration = Duration::from_millis(50);
/// A stall lasts this many intervals. That is far above a usual latency, and below the timeouts of a replica's fetch.
const STALL_INTERVALS: usize = 5;
/// Below this number of busy cores, not even a single thread can have been the limit.
const IDLE_CORES_MAX: f64 = 0.8;
/// An idle disk has a request in flight for less than this share of the time.
const IDLE_DISK_SHARE_MAX: f64 = 0.5;

/// Samples in the order of their times.
pub struct Activity(Vec<Sample>);

/// The counters at one time, in seconds.
struct Sample {
    unix_s: f64,
    /// CPU time of all brokers without their JIT compilers, which would rest under a lasting load.
    brokers_s: f64,
    /// Busy time of all cores together.
    cores_s: f64,
    /// Busy time of each disk.
    disks_s: Vec<f64>,
}

impl Activity {
    /// Takes samples while `work` runs. `places` has a folder on each disk.
    pub fn during<T>(
        cluster: &Cluster,
        places: &[PathBuf],
        work: impl FnOnce() -> Done<T>,
    ) -> Done<(T, Activity)> {
        let pids = Vec::from_iter(cluster.pids());
        let compilers = Vec::from_iter(cluster.pids().flat_map(process::compiler_threads));
        // Some file systems have no device with counters.
        let devices = Vec::from_iter(places.iter().filter_map(|place| machine::device(place).ok()));
        let sample = move || Sample {
            unix_s: SystemTime::now()
                .duration_since(UNIX_EPOCH)
                .unwrap_or_default()
                .as_secs_f64(),
            brokers_s: pids
                .iter()
                .flat_map(|pid| process::cpu_seconds(*pid))
                .sum::<f64>()
                - process::thread_seconds(&compilers),
            cores_s: machine::busy_seconds(),
            disks_s: Vec::from_iter(
                devices
                    .iter()
                    .map(|device| machine::disk_busy_seconds(device).unwrap_or(0.0)),
            ),
        };
        let (working, ended) = mpsc::channel::<()>();
        let sampler = thread::spawn(move || {
            let mut samples = vec![sample()];
            while ended.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                samples.push(sample());
            }
            Activity(samples)
        });
        let done = work();
        drop(working);
        let activity = sampler.join().map_err(|_| "a thread has panicked")?;
        Ok((done?, activity))
    }

    /// The number of cores that the brokers kept busy in this time.
    pub fn busy_cores(&self, unix_s: &RangeInclusive<f64>) -> Done<f64> {
        match self.within(unix_s)[..] {
            [first, .., last] => Ok((last.brokers_s - first.brokers_s) / (last.unix_s - first.unix_s)),
            _ => Err("the turn has too few samples of the CPU time".into()),
        }
    }

    /// Whether the cores and all disks were idle while a record waited. The broker then waited for a timer, and its figures say nothing
    /// about its speed. A wait for a busy core or a busy disk is a result.
    pub fn has_stall(&self, waits_unix_s: &[RangeInclusive<f64>]) -> bool {
        let is_idle = |samples: &[&Sample]| {
            let (first, last) = (samples[0], samples[STALL_INTERVALS]);
            let share = |before: f64, after: f64| (after - before) / (last.unix_s - first.unix_s);
            let mut disks = first.disks_s.iter().zip(&last.disks_s);
            share(first.cores_s, last.cores_s) < IDLE_CORES_MAX
                && disks.all(|(before, after)| share(*before, *after) < IDLE_DISK_SHARE_MAX)
        };
        waits_unix_s
            .iter()
            .any(|wait| self.within(wait).windows(STALL_INTERVALS + 1).any(is_idle))
    }

    fn within(&self, unix_s: &RangeInclusive<f64>) -> Vec<&Sample> {
        Vec::from_iter(self.0.iter().filter(|sample| unix_s.contains(&sample.unix_s)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three seconds in which both cores and one of two disks are busy. The second one has these busy shares instead.
    fn activity(cores: f64, disk: f64) -> Activity {
        let sample = |index: u32| {
            let unix_s = f64::from(index) * INTERVAL.as_secs_f64();
            let middle_s = (unix_s - 1.0).clamp(0.0, 1.0);
            let cores_s = 2.0 * (unix_s - middle_s) + cores * middle_s;
            Sample {
                unix_s,
                brokers_s: cores_s / 2.0,
                cores_s,
                disks_s: vec![0.0, unix_s - middle_s + disk * middle_s],
            }
        };
        Activity(Vec::from_iter((0..=60).map(sample)))
    }

    /// A stall of Kafka would count as a win. A slow broker must not escape its loss as a stall, either.
    #[test]
    fn only_a_wait_beside_idle_cores_and_idle_disks_is_a_stall() {
        for (name, cores, disk, wait, is_stall) in [
            ("all is idle", 0.1, 0.0, 1.2..=1.7, true),
            ("a part of a long wait is idle", 0.1, 0.0, 0.0..=3.0, true),
            ("one thread is busy", 1.0, 0.0, 1.0..=2.0, false),
            ("one disk is busy", 0.1, 0.9, 1.0..=2.0, false),
            ("a light load has short waits", 0.1, 0.0, 1.2..=1.3, false),
            ("the wait is at another time", 0.1, 0.0, 2.0..=3.0, false),
        ] {
            assert_eq!(activity(cores, disk).has_stall(&[wait]), is_stall, "{name}");
        }
    }

    #[test]
    fn only_the_cpu_time_of_the_measurement_counts() {
        let activity = activity(0.5, 0.0);
        assert_eq!(activity.busy_cores(&(1.0..=2.0)), Ok(0.25));
        assert!(activity.busy_cores(&(4.0..=5.0)).is_err());
    }
}
