//! Processor time that this process was ready to use and did not get: the host gave it to other machines, or a quota was
//! used up.

use std::path::Path;
use std::time::Duration;

use crate::control_groups::{ControlGroups, read_text};
use crate::core::is_simulated;

/// Processor time withheld since the machine or container started. Each part is the sum over its processors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WithheldCpu {
    /// Given to other machines by the host.
    pub stolen: Duration,
    /// The processors that `stolen` is the sum of.
    pub processors: u32,
    /// Withheld by the quota of a container. `None`: there is no container, or its times could not be read.
    pub throttled: Option<Duration>,
}

/// `None` if the kernel does not report it, and on the simulated machine. Reads `/proc`, which can take a millisecond on a
/// large machine: call it in [`crate::background`].
pub fn withheld_cpu() -> Option<WithheldCpu> {
    if is_simulated() {
        return None;
    }
    withheld(ControlGroups::current().as_deref(), read_text)
}

/// `read` returns the text of a file, or `None` if it does not exist.
fn withheld(groups: Option<&ControlGroups>, read: impl Fn(&Path) -> Option<String>) -> Option<WithheldCpu> {
    let stat = read(Path::new("/proc/stat"))?;
    Some(WithheldCpu {
        stolen: stolen(&stat)?,
        processors: stat
            .lines()
            .skip(1)
            .take_while(|line| line.starts_with("cpu"))
            .count() as u32,
        throttled: groups.and_then(|groups| throttled(groups, read)),
    })
}

/// The field "steal" of the first line, which is the sum over all processors.
fn stolen(stat: &str) -> Option<Duration> {
    /// The kernel reports processor times in this unit on every architecture that we build for.
    const TICK_MS: u64 = 10;
    let mut fields = stat.lines().next()?.split_ascii_whitespace();
    let ticks: u64 = fields.nth(8)?.parse().ok()?;
    Some(Duration::from_millis(ticks.saturating_mul(TICK_MS)))
}

/// The longest time of the process's control group and its parents: while a parent is throttled, so are its children.
fn throttled(groups: &ControlGroups, read: impl Fn(&Path) -> Option<String>) -> Option<Duration> {
    let times = groups
        .cpu_v1
        .iter()
        .chain(&groups.v2)
        .filter_map(|dir| throttled_time(&read(&dir.join("cpu.stat"))?));
    times.max()
}

fn throttled_time(cpu_stat: &str) -> Option<Duration> {
    cpu_stat.lines().find_map(|line| match line.split_once(' ')? {
        ("throttled_usec", time) => time.parse().ok().map(Duration::from_micros),
        ("throttled_time", time) => time.parse().ok().map(Duration::from_nanos),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)]) -> Option<WithheldCpu> {
        let read = |path: &Path| {
            let file = files.iter().find(|(name, _)| Path::new(name) == path);
            file.map(|(_, text)| (*text).to_owned())
        };
        withheld(ControlGroups::find(read).as_ref(), read)
    }

    #[test]
    fn time_of_the_host_and_of_quotas_is_found() {
        let stat = "cpu  10 0 20 3000 1 0 2 150 0 0\ncpu0 5 0 10 1500 1 0 1 75 0 0\ncpu1 5 0 10 1500 0 0 1 75 0 0\nintr 9\n";
        let container = [
            ("/proc/stat", stat),
            ("/proc/self/cgroup", "0::/pod/broker\n"),
            (
                "/proc/self/mountinfo",
                "30 24 0:26 / /sys/fs/cgroup ro,nosuid shared:4 master:1 - cgroup2 cgroup rw,nsdelegate\n",
            ),
            (
                "/sys/fs/cgroup/pod/broker/cpu.stat",
                "usage_usec 9\nnr_throttled 3\nthrottled_usec 250000\n",
            ),
            (
                "/sys/fs/cgroup/pod/cpu.stat",
                "usage_usec 9\nthrottled_usec 700000\n",
            ),
        ];
        let found = found(&container).expect("a report");
        assert_eq!((found.stolen, found.processors), (Duration::from_millis(1500), 2));
        assert_eq!(found.throttled, Some(Duration::from_millis(700)));
    }

    /// Breaks in production: one failed read counts as no time, and the next one as all the time since the start.
    #[test]
    fn a_missing_report_is_no_time() {
        assert_eq!(found(&[]), None);
        assert_eq!(found(&[("/proc/stat", "cpu  10 0 20\n")]), None);
    }
}
