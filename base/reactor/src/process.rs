//! Resources that this process uses, as the kernel counts them.

#![allow(unsafe_code, reason = "system calls")]

use std::io;
use std::sync::OnceLock;
use std::time::Duration;

use crate::control_groups::read_report;

/// Exported as `process_*`, the metrics that all Prometheus clients use.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ProcessUsage {
    /// Processor time of all threads, in user and kernel mode.
    pub cpu: Duration,
    pub resident_bytes: u64,
    pub virtual_bytes: u64,
    pub open_files: u64,
    pub open_files_max: u64,
    /// Start of the process, in seconds since 1970.
    pub started_at_seconds: f64,
}

/// Reads `/proc`. Call it in [`crate::background`]: a kernel before 6.2 has to list thousands of open files, which can
/// take milliseconds. Fails on the simulated machine, because the real figures would make two runs of one seed differ.
pub fn process_usage() -> io::Result<ProcessUsage> {
    if crate::core::is_simulated() {
        return Err(crate::driver::sim_only(
            "a simulated process has no resource usage",
        ));
    }
    let (virtual_bytes, resident_bytes) = memory()?;
    Ok(ProcessUsage {
        cpu: cpu_time()?,
        resident_bytes,
        virtual_bytes,
        open_files: open_files()?,
        open_files_max: open_files_max()?,
        started_at_seconds: started_at_seconds()?,
    })
}

/// The remedy for an error of a data directory, as the end of a message. Empty unless permission was denied.
pub fn permission_remedy(error: &io::Error) -> String {
    if error.kind() != io::ErrorKind::PermissionDenied {
        return String::new();
    }
    // SAFETY: it takes no argument and cannot fail.
    let user = unsafe { libc::geteuid() };
    format!(
        ". The broker runs as user {user}: give it the data directory with `chown -R {user} DIRECTORY`, \
         or mount a tmpfs with the option uid={user}"
    )
}

/// Only the resident bytes of [`process_usage`], which are quick to read.
pub fn resident_bytes() -> io::Result<u64> {
    memory().map(|(_, resident)| resident)
}

/// Processor time of the calling thread, in user and kernel mode. Zero on a simulated thread.
pub fn thread_cpu() -> Duration {
    if crate::core::is_simulated() {
        return Duration::ZERO;
    }
    // SAFETY: all zeros is a valid timespec, and the kernel writes at most its size. After an error it stays zero.
    let time = unsafe {
        let mut time: libc::timespec = std::mem::zeroed();
        libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &mut time);
        time
    };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn cpu_time() -> io::Result<Duration> {
    // SAFETY: all zeros is a valid rusage: it has integers only.
    let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
    // SAFETY: `usage` is a valid rusage to write to.
    if unsafe { libc::getrusage(libc::RUSAGE_SELF, &mut usage) } != 0 {
        return Err(io::Error::last_os_error());
    }
    let duration = |time: libc::timeval| {
        let seconds = Duration::from_secs(u64::try_from(time.tv_sec).unwrap_or(0));
        seconds + Duration::from_micros(u64::try_from(time.tv_usec).unwrap_or(0))
    };
    Ok(duration(usage.ru_utime) + duration(usage.ru_stime))
}

/// Virtual and resident bytes.
fn memory() -> io::Result<(u64, u64)> {
    let text = read_report("/proc/self/statm".as_ref())?;
    let mut pages = text.split_ascii_whitespace().map(str::parse::<u64>);
    match (pages.next(), pages.next()) {
        (Some(Ok(all)), Some(Ok(resident))) => {
            let page_bytes = of_system(libc::_SC_PAGESIZE)?;
            Ok((all * page_bytes, resident * page_bytes))
        }
        _ => Err(unknown_format("/proc/self/statm")),
    }
}

fn open_files() -> io::Result<u64> {
    // Linux 6.2 and later report the number as the size of the directory, earlier versions report 0.
    let counted = std::fs::metadata("/proc/self/fd")?.len();
    if counted > 0 {
        return Ok(counted);
    }
    // do not count the descriptor that lists the directory
    Ok((std::fs::read_dir("/proc/self/fd")?.count() as u64).saturating_sub(1))
}

fn open_files_max() -> io::Result<u64> {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` is a valid rlimit to write to.
    if unsafe { libc::getrlimit(libc::RLIMIT_NOFILE, &mut limit) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(limit.rlim_cur)
}

/// Read only once. The kernel derives it from the clock, which somebody may set, and monitors would take a changed time
/// for a restart.
fn started_at_seconds() -> io::Result<f64> {
    static STARTED: OnceLock<f64> = OnceLock::new();
    if let Some(started) = STARTED.get() {
        return Ok(*started);
    }
    let stat = std::fs::read_to_string("/proc/self/stat")?;
    let ticks = start_ticks(&stat).ok_or_else(|| unknown_format("/proc/self/stat"))?;
    let machine = std::fs::read_to_string("/proc/stat")?;
    let booted = machine.lines().find_map(|line| line.strip_prefix("btime "));
    let booted: u64 = booted
        .and_then(|seconds| seconds.trim().parse().ok())
        .ok_or_else(|| unknown_format("/proc/stat"))?;
    let started = booted as f64 + ticks as f64 / of_system(libc::_SC_CLK_TCK)? as f64;
    Ok(*STARTED.get_or_init(|| started))
}

/// Parses the 22nd field. The second field is the program's name in parentheses, which may itself contain spaces and
/// parentheses.
fn start_ticks(stat: &str) -> Option<u64> {
    let (_, behind_name) = stat.rsplit_once(')')?;
    behind_name.split_ascii_whitespace().nth(19)?.parse().ok()
}

fn of_system(name: libc::c_int) -> io::Result<u64> {
    // SAFETY: takes a number and returns a number.
    let value = unsafe { libc::sysconf(name) };
    match u64::try_from(value) {
        Ok(value) if value > 0 => Ok(value),
        _ => Err(io::Error::last_os_error()),
    }
}

fn unknown_format(file: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("unexpected format of {file}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: graphs of memory and files are empty, or show a wrong start time.
    #[test]
    fn process_usage_is_plausible() {
        let before = process_usage().unwrap();
        let held: Vec<std::fs::File> = (0..10)
            .map(|_| std::fs::File::open("/proc/self/stat").unwrap())
            .collect();
        let usage = process_usage().unwrap();
        assert!(usage.open_files >= 10 && usage.open_files <= usage.open_files_max);
        assert!(usage.resident_bytes > 100_000 && usage.resident_bytes <= usage.virtual_bytes);
        assert!(usage.cpu >= before.cpu);
        assert_eq!(usage.started_at_seconds, before.started_at_seconds);
        drop(held);
    }

    #[test]
    fn program_names_may_contain_parentheses() {
        let stat = "12 (a) b) (c) S 1 12 12 0 -1 4194560 1 0 0 0 5 6 0 0 20 0 9 0 777 1000 50";
        assert_eq!(start_ticks(stat), Some(777));
        assert_eq!(start_ticks("12 (short) S 1"), None);
    }
}
