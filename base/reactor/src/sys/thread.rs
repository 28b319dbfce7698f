//! CPU affinity, priority and counters of the calling thread.

use std::io;
use std::time::Duration;

use super::check;

pub(crate) fn pin_to(core: usize) -> io::Result<()> {
    if core >= libc::CPU_SETSIZE as usize {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("core number {core} is too large"),
        ));
    }
    // SAFETY: cpu_set_t is plain bits, for which zero is valid; CPU_SET's index is checked above; 0 is this thread.
    unsafe {
        let mut set: libc::cpu_set_t = std::mem::zeroed();
        libc::CPU_SET(core, &mut set);
        check(libc::sched_setaffinity(0, size_of::<libc::cpu_set_t>(), &set))?;
    }
    Ok(())
}

/// Lets the calling thread run on all CPUs of the main thread. A new thread has only those of the thread that started it.
pub(crate) fn unpin() -> io::Result<()> {
    // SAFETY: an all-zero cpu_set_t is the empty set; the kernel uses at most its size. The id of the process is that of its
    // main thread, and 0 is this thread.
    unsafe {
        let mut set: libc::cpu_set_t = std::mem::zeroed();
        check(libc::sched_getaffinity(
            libc::getpid(),
            size_of::<libc::cpu_set_t>(),
            &mut set,
        ))?;
        check(libc::sched_setaffinity(0, size_of::<libc::cpu_set_t>(), &set))?;
    }
    Ok(())
}

/// The CPUs that this process may run on, in order; empty if the kernel returns an error.
pub(crate) fn allowed() -> Vec<usize> {
    // SAFETY: an all-zero cpu_set_t is the empty set; the kernel writes at most its size.
    let set = unsafe {
        let mut set: libc::cpu_set_t = std::mem::zeroed();
        if libc::sched_getaffinity(0, size_of::<libc::cpu_set_t>(), &mut set) != 0 {
            return Vec::new();
        }
        set
    };
    // SAFETY: every index is below the set's size.
    (0..libc::CPU_SETSIZE as usize)
        .filter(|core| unsafe { libc::CPU_ISSET(*core, &set) })
        .collect()
}

/// Gives the calling thread the lowest priority for the disk at which it still gets a share.
pub(crate) fn lower_disk_priority() -> io::Result<()> {
    /// `IOPRIO_WHO_PROCESS`: one thread, 0 for the calling one.
    const WHO_PROCESS: libc::c_int = 1;
    /// `IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, 7)`.
    const LOWEST_BEST_EFFORT: libc::c_int = (2 << 13) | 7;
    // SAFETY: no pointers. On Linux 0 names the calling thread.
    unsafe {
        if libc::syscall(libc::SYS_ioprio_set, WHO_PROCESS, 0, LOWEST_BEST_EFFORT) != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

/// Lowers the priority of the calling thread for the processor: 0 is normal, 19 the lowest.
pub(crate) fn set_nice(nice: i32) -> io::Result<()> {
    // SAFETY: no pointers. On Linux 0 names the calling thread.
    check(unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, nice) })?;
    Ok(())
}

/// Like [`set_nice`], and asks for time slices of this length. Kernels before 6.12 ignore the length.
pub(crate) fn set_nice_and_slice(nice: i32, slice: Duration) -> io::Result<()> {
    set_scheduling(Some(libc::SCHED_BATCH), nice, slice)
}

/// Asks for the shortest time slice, and keeps the priority. A thread that wakes takes the core at once from one with a longer slice.
pub(crate) fn set_shortest_slice() -> io::Result<()> {
    set_slice(Duration::from_micros(100))
}

/// Gives up the time slice that the calling thread has inherited from the one that started it.
pub(crate) fn reset_slice() -> io::Result<()> {
    set_slice(Duration::ZERO)
}

/// Zero stands for the kernel's default.
fn set_slice(slice: Duration) -> io::Result<()> {
    // SAFETY: no pointers. 0 names the calling thread, so the call cannot fail.
    let nice = unsafe { libc::getpriority(libc::PRIO_PROCESS, 0) };
    set_scheduling(None, nice, slice)
}

/// Without a policy, the thread keeps its own. The released seccomp profiles have no call that reads it.
fn set_scheduling(policy: Option<i32>, nice: i32, slice: Duration) -> io::Result<()> {
    // SAFETY: sched_attr is plain numbers, for which zero is valid. The kernel reads `size` bytes, and 0 names the calling thread.
    unsafe {
        let mut attributes: libc::sched_attr = std::mem::zeroed();
        attributes.size = size_of::<libc::sched_attr>() as u32;
        match policy {
            Some(policy) => attributes.sched_policy = policy as u32,
            None => attributes.sched_flags = libc::SCHED_FLAG_KEEP_POLICY as u64,
        }
        attributes.sched_nice = nice;
        attributes.sched_runtime = slice.as_nanos() as u64;
        if libc::syscall(libc::SYS_sched_setattr, 0, &raw const attributes, 0) != 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

/// The time slice of the calling thread. Zero before Linux 6.12.
#[cfg(test)]
pub(crate) fn slice() -> Duration {
    // SAFETY: sched_attr is plain numbers, for which zero is valid. The kernel writes at most its size, and 0 names the calling thread.
    unsafe {
        let (mut attributes, size): (libc::sched_attr, _) =
            (std::mem::zeroed(), size_of::<libc::sched_attr>());
        assert_eq!(
            libc::syscall(libc::SYS_sched_getattr, 0, &raw mut attributes, size, 0),
            0
        );
        Duration::from_nanos(attributes.sched_runtime)
    }
}

/// The sectors that the calling thread has requested from disks. Stays 0 on a kernel that does not count them.
pub(crate) fn sectors_read() -> libc::c_long {
    // SAFETY: rusage is plain numbers, for which zero is valid; the kernel writes at most its size.
    unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(libc::RUSAGE_THREAD, &mut usage);
        usage.ru_inblock
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_lowered_thread_has_the_last_level_of_best_effort() {
        // At a higher level compaction would compete with producers for the disk. In the idle class it would starve.
        let priority = std::thread::spawn(|| {
            super::lower_disk_priority().unwrap();
            // SAFETY: no pointers.
            unsafe { libc::syscall(libc::SYS_ioprio_get, 1, 0) }
        });
        assert_eq!(priority.join().unwrap(), (2 << 13) | 7);
    }
}
