//! The quotas of a container: processor and memory limits of control groups, versions 1 and 2.
//!
//! Each parent group has quotas of its own, and the lowest one counts.

#![allow(unsafe_code, reason = "asks libc for the size of memory")]

use std::path::Path;

use crate::control_groups::{ControlGroups, read_text};
use crate::core::is_simulated;

/// Limits of version 2. Above the first, the kernel kills the process. Above the second, it slows the process down to a
/// crawl.
const MEMORY_LIMITS: [&str; 2] = ["memory.max", "memory.high"];

/// Quotas of a process. `None`: unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quota {
    /// Processor time, in processors, rounded up.
    pub cores: Option<usize>,
    pub memory_bytes: Option<u64>,
}

/// The quotas of this process. The simulated machine has none.
pub fn quota() -> Quota {
    if is_simulated() {
        return Quota::default();
    }
    Quota::find(read_text)
}

/// Memory that this process may use: the machine's, or less if a container limits it.
pub fn memory_bytes() -> u64 {
    // SAFETY: no pointers; returns -1 for an unknown value.
    let (pages, page_bytes) = unsafe {
        (
            libc::sysconf(libc::_SC_PHYS_PAGES),
            libc::sysconf(libc::_SC_PAGESIZE),
        )
    };
    let machine = u64::try_from(pages).unwrap_or(0) * u64::try_from(page_bytes).unwrap_or(0);
    quota().memory_bytes.map_or(machine, |quota| quota.min(machine))
}

/// Memory of the machine, or of a container with a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FreeMemory {
    pub total: u64,
    /// Memory that programs can get without swapping, the page cache included.
    pub available: u64,
}

/// `None` if the kernel does not report it, and on the simulated machine. Reads `/proc`.
pub fn free_memory() -> Option<FreeMemory> {
    if is_simulated() {
        return None;
    }
    let machine = free_memory_of(&read_text(Path::new("/proc/meminfo"))?)?;
    let container = ControlGroups::current().and_then(|groups| free_in_groups(&groups, read_text));
    let container = container.unwrap_or(machine);
    let share = |free: &FreeMemory| free.available as f64 / free.total.max(1) as f64;
    Some(if share(&container) < share(&machine) {
        container
    } else {
        machine
    })
}

/// The control group whose limit is closest. The kernel can take back the page cache; as for a machine, half of the part
/// that was used lately counts as needed.
fn free_in_groups(groups: &ControlGroups, read: impl Fn(&Path) -> Option<String>) -> Option<FreeMemory> {
    let free = |dir: &Path, total: u64, [used, inactive, active]: [&str; 3]| {
        let used = bytes_of(&read(&dir.join(used))?)?;
        let stat = read(&dir.join("memory.stat"))?;
        let of_line = |line: &str| {
            let bytes = |name| line.strip_prefix(name)?.trim().parse::<u64>().ok();
            bytes(inactive).or_else(|| Some(bytes(active)? / 2))
        };
        let cached = stat.lines().filter_map(of_line).take(2).sum();
        let available = total.saturating_sub(used.saturating_sub(cached));
        Some(FreeMemory { total, available })
    };
    let first = groups.memory_v1.iter().filter_map(|dir| {
        let names = [
            "memory.usage_in_bytes",
            "total_inactive_file ",
            "total_active_file ",
        ];
        free(dir, memory_limit_v1(dir, &read)?, names)
    });
    let second = groups.v2.iter().flat_map(|dir| {
        let within = |limit: &str| {
            let total = bytes_of(&read(&dir.join(limit))?)?;
            free(dir, total, ["memory.current", "inactive_file ", "active_file "])
        };
        MEMORY_LIMITS.map(within).into_iter().flatten()
    });
    first.chain(second).min_by_key(|free| free.available)
}

fn free_memory_of(meminfo: &str) -> Option<FreeMemory> {
    let bytes = |name: &str| {
        let value = meminfo.lines().find_map(|line| line.strip_prefix(name))?;
        let kib: u64 = value.trim().strip_suffix(" kB")?.parse().ok()?;
        Some(kib * 1024)
    };
    Some(FreeMemory {
        total: bytes("MemTotal:")?,
        available: bytes("MemAvailable:")?,
    })
}

impl Quota {
    /// `read` returns the text of a file, or `None` if it does not exist.
    fn find(read: impl Fn(&Path) -> Option<String>) -> Quota {
        let Some(groups) = ControlGroups::find(&read) else {
            return Quota::default();
        };
        let file = |dir: &Path, name: &str| read(&dir.join(name));
        let cpu_first = groups.cpu_v1.iter().filter_map(|dir| {
            let quota = file(dir, "cpu.cfs_quota_us")?;
            cores_of(quota.trim(), file(dir, "cpu.cfs_period_us")?.trim())
        });
        let memory_first = groups
            .memory_v1
            .iter()
            .filter_map(|dir| memory_limit_v1(dir, &read));
        let second = &groups.v2;
        let cpu_second = second.iter().filter_map(|dir| {
            let max = file(dir, "cpu.max")?;
            let (quota, period) = max.trim().split_once(' ')?;
            cores_of(quota, period)
        });
        let memory_second = second
            .iter()
            .flat_map(|dir| MEMORY_LIMITS.map(|name| file(dir, name)))
            .filter_map(|limit| bytes_of(&limit?));
        Quota {
            cores: cpu_first.chain(cpu_second).min(),
            memory_bytes: memory_first.chain(memory_second).min(),
        }
    }
}

/// A container does not see the directories of its parents, but `memory.stat` has the lowest of their limits. Sandboxes such as gVisor
/// may have only the group's own limit.
fn memory_limit_v1(dir: &Path, read: &impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let own = read(&dir.join("memory.limit_in_bytes")).and_then(|limit| bytes_of(&limit));
    let stat = read(&dir.join("memory.stat")).unwrap_or_default();
    let inherited = stat
        .lines()
        .filter_map(|line| bytes_of(line.strip_prefix("hierarchical_memory_limit ")?));
    inherited.chain(own).min()
}

/// Returns `None` for `max`, and for -1 in version 1: no quota.
fn cores_of(quota_us: &str, period_us: &str) -> Option<usize> {
    let (quota, period) = (quota_us.parse::<u64>().ok()?, period_us.parse::<u64>().ok()?);
    if quota == 0 || period == 0 {
        return None;
    }
    usize::try_from(quota.div_ceil(period)).ok()
}

/// Returns `None` for `max`, and for a huge number in version 1: no limit.
fn bytes_of(text: &str) -> Option<u64> {
    const UNLIMITED: u64 = 1 << 60;
    text.trim()
        .parse()
        .ok()
        .filter(|bytes| (1..UNLIMITED).contains(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(files: &[(&str, &str)]) -> impl Fn(&Path) -> Option<String> {
        |path| {
            let file = files.iter().find(|(name, _)| Path::new(name) == path);
            file.map(|(_, text)| (*text).to_owned())
        }
    }

    fn free_of(files: &[(&str, &str)]) -> Option<FreeMemory> {
        free_in_groups(&ControlGroups::find(reader(files))?, reader(files))
    }

    fn found(files: &[(&str, &str)]) -> Quota {
        Quota::find(reader(files))
    }

    const MOUNT_2: &str =
        "30 24 0:26 / /sys/fs/cgroup ro,nosuid shared:4 master:1 - cgroup2 cgroup rw,nsdelegate\n";
    const MOUNTS_1: &str = "\
        24 1 8:1 / / rw - ext4 /dev/sda1 rw\n\
        33 32 0:30 /docker/ab /sys/fs/cgroup/cpu,cpuacct ro - cgroup cgroup rw,cpu,cpuacct\n\
        36 32 0:33 /docker/ab /sys/fs/cgroup/memory ro shared:9 - cgroup cgroup rw,memory\n";

    #[test]
    fn available_memory_is_read() {
        let meminfo =
            "MemTotal:       24560000 kB\nMemFree:         100000 kB\nMemAvailable:   12280000 kB\n";
        let free = free_memory_of(meminfo).expect("both values");
        assert_eq!((free.total, free.available), (24_560_000 << 10, 12_280_000 << 10));
        assert_eq!(free_memory_of("MemTotal: 1 kB\n"), None);
        let files = [
            ("/proc/self/cgroup", "0::/pod\n"),
            ("/proc/self/mountinfo", MOUNT_2),
            ("/sys/fs/cgroup/pod/memory.max", "1000000\n"),
            ("/sys/fs/cgroup/pod/memory.current", "900000\n"),
            (
                "/sys/fs/cgroup/pod/memory.stat",
                "anon 1\ninactive_file 200000\nactive_file 200000\n",
            ),
        ];
        let free = free_of(&files);
        assert_eq!(
            free,
            Some(FreeMemory {
                total: 1_000_000,
                available: 400_000
            })
        );
    }

    /// Breaks in production: the cache of a service with `MemoryHigh` grows beyond it, and the kernel throttles the broker.
    #[test]
    fn the_soft_limit_of_memory_counts() {
        let files = [
            ("/proc/self/cgroup", "0::/\n"),
            ("/proc/self/mountinfo", MOUNT_2),
            ("/sys/fs/cgroup/memory.max", "max\n"),
            ("/sys/fs/cgroup/memory.high", "2000000\n"),
            ("/sys/fs/cgroup/memory.current", "1900000\n"),
            ("/sys/fs/cgroup/memory.stat", "anon 1900000\n"),
        ];
        assert_eq!(found(&files).memory_bytes, Some(2_000_000));
        let free = free_of(&files).expect("a limit");
        assert_eq!((free.total, free.available), (2_000_000, 100_000));
    }

    /// Breaks in production: a pod with two processors, on a machine with 64, gets 64 threads, journals and budgets.
    #[test]
    fn quotas_of_cgroup_version_2_are_found() {
        let files = [
            ("/proc/self/cgroup", "0::/\n"),
            ("/proc/self/mountinfo", MOUNT_2),
            ("/sys/fs/cgroup/cpu.max", "150000 100000\n"),
            ("/sys/fs/cgroup/memory.max", "1073741824\n"),
        ];
        let quota = Quota {
            cores: Some(2),
            memory_bytes: Some(1 << 30),
        };
        assert_eq!(found(&files), quota);
    }

    /// Breaks in production: a service without a quota is throttled by the quota of its slice.
    #[test]
    fn the_lowest_quota_of_all_parent_groups_counts() {
        let mut files = vec![
            ("/proc/self/cgroup", "0::/data.slice/ringlog.service\n"),
            ("/proc/self/mountinfo", MOUNT_2),
            (
                "/sys/fs/cgroup/data.slice/ringlog.service/cpu.max",
                "max 100000\n",
            ),
            (
                "/sys/fs/cgroup/data.slice/ringlog.service/memory.max",
                "8589934592\n",
            ),
            ("/sys/fs/cgroup/data.slice/cpu.max", "400000 100000\n"),
            ("/sys/fs/cgroup/data.slice/memory.max", "max\n"),
        ];
        let quota = Quota {
            cores: Some(4),
            memory_bytes: Some(8 << 30),
        };
        assert_eq!(found(&files), quota);
        files.truncate(3);
        assert_eq!(found(&files), Quota::default());
    }

    #[test]
    fn quotas_of_cgroup_version_1_are_found() {
        let files = [
            (
                "/proc/self/cgroup",
                "12:memory:/docker/ab\n4:cpu,cpuacct:/docker/ab\n1:name=systemd:/docker/ab\n0::/system.slice\n",
            ),
            ("/proc/self/mountinfo", MOUNTS_1),
            ("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "50000\n"),
            ("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n"),
        ];
        let quota = Quota {
            cores: Some(1),
            memory_bytes: Some(512 << 20),
        };
        assert_eq!(found(&files), quota);
    }

    /// Breaks in production: a container sizes its cache for the machine, and the limit of its pod or task kills it.
    #[test]
    fn the_memory_limit_of_a_hidden_parent_counts_in_version_1() {
        let files = [
            ("/proc/self/cgroup", "12:memory:/docker/ab\n"),
            ("/proc/self/mountinfo", MOUNTS_1),
            (
                "/sys/fs/cgroup/memory/memory.limit_in_bytes",
                "9223372036854771712\n",
            ),
            ("/sys/fs/cgroup/memory/memory.usage_in_bytes", "900000\n"),
            (
                "/sys/fs/cgroup/memory/memory.stat",
                "hierarchical_memory_limit 1000000\nhierarchical_memsw_limit 3000000\ntotal_inactive_file 200000\n",
            ),
        ];
        assert_eq!(found(&files).memory_bytes, Some(1_000_000));
        let free = free_of(&files).expect("a limit");
        assert_eq!((free.total, free.available), (1_000_000, 300_000));
    }

    #[test]
    fn without_a_quota_there_is_no_limit() {
        let files = [
            ("/proc/self/cgroup", "12:memory:/\n4:cpu,cpuacct:/\n"),
            ("/proc/self/mountinfo", MOUNTS_1),
            ("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "-1\n"),
            ("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n"),
            (
                "/sys/fs/cgroup/memory/memory.limit_in_bytes",
                "9223372036854771712\n",
            ),
        ];
        assert_eq!(found(&files), Quota::default());
        assert_eq!(found(&[]), Quota::default());
        assert_eq!(cores_of("max", "100000"), None);
        assert_eq!(cores_of("200001", "100000"), Some(3));
        assert_eq!(cores_of("1", "0"), None);
    }
}
