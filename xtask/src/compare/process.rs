//! Reads figures of a process from `/proc`, and signals it.

use crate::shell::{self, Done};
use std::fs;
use std::path::{Path, PathBuf};

/// Resident memory in KiB.
pub fn rss_kib(pid: u32) -> Done<f64> {
    figure(pid, "status", "VmRSS:").map(|kib| kib as f64)
}

/// Bytes that disks have read for the process. The counter of a disk would include those for other programs.
pub fn bytes_read(pid: u32) -> Done<u64> {
    figure(pid, "io", "read_bytes:")
}

fn figure(pid: u32, file: &str, name: &str) -> Done<u64> {
    let path = format!("/proc/{pid}/{file}");
    let text = shell::read(Path::new(&path))?;
    let line = text.lines().find_map(|line| line.strip_prefix(name));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok())
        .ok_or_else(|| format!("{path} has no {name}"))
}

/// Processor time of a process so far, in seconds.
pub fn cpu_seconds(pid: u32) -> Done<f64> {
    let stat = shell::read(Path::new(&format!("/proc/{pid}/stat")))?;
    seconds_in(&stat).ok_or_else(|| format!("no processor time in {stat}"))
}

/// Processor time of a JVM's compiler threads so far, in seconds.
pub fn compiler_seconds(pid: u32) -> f64 {
    thread_seconds(&compiler_threads(pid))
}

/// The `stat` files of a JVM's compiler threads. Other processes have none.
pub fn compiler_threads(pid: u32) -> Vec<PathBuf> {
    let threads = fs::read_dir(format!("/proc/{pid}/task"))
        .into_iter()
        .flatten()
        .flatten();
    // The kernel keeps 15 bytes of "C2 CompilerThread0".
    let is_compiler =
        |stat: &PathBuf| fs::read_to_string(stat).is_ok_and(|stat| stat.contains(" CompilerThre"));
    threads
        .map(|thread| thread.path().join("stat"))
        .filter(is_compiler)
        .collect()
}

/// Processor time of the threads with these `stat` files so far, in seconds.
pub fn thread_seconds(stats: &[PathBuf]) -> f64 {
    let each = stats
        .iter()
        .filter_map(|stat| seconds_in(&fs::read_to_string(stat).ok()?));
    each.fold(0.0, |sum, seconds| sum + seconds)
}

/// User and system time: fields 14 and 15 of a `stat` file, counted after the name in brackets.
fn seconds_in(stat: &str) -> Option<f64> {
    let mut ticks = stat
        .rsplit(')')
        .next()?
        .split_whitespace()
        .skip(11)
        .map(|field| field.parse::<f64>().ok());
    Some((ticks.next()?? + ticks.next()??) / 100.0)
}

/// Sends SIGTERM.
pub fn terminate(pid: u32) -> Done {
    shell::output(shell::program("sh").args(["-c", &format!("kill {pid}")])).map(drop)
}

pub fn is_alive(pid: u32) -> bool {
    Path::new(&format!("/proc/{pid}")).exists()
}

pub fn is_root() -> bool {
    fs::metadata("/proc/self").is_ok_and(|process| std::os::unix::fs::MetadataExt::uid(&process) == 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processor_time_follows_the_name() {
        let stat = "12 (C2 (a) b) S 1 2 3 4 5 6 7 8 9 10 150 50 7 7";
        assert_eq!(seconds_in(stat), Some(2.0));
        assert_eq!(seconds_in("12 (short) S 1"), None);
    }

    #[test]
    fn figures_of_this_process_are_read() {
        let us = std::process::id();
        assert!(is_alive(us));
        assert!(rss_kib(us).expect("our own status") > 100.0);
    }
}
