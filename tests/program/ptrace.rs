//! The watchdog takes its broker's sockets with `pidfd_getfd`, which old kernels lack, and which Docker and Yama may forbid.

use rustix::process::{PidfdFlags, PidfdGetfdFlags, getpid, pidfd_getfd, pidfd_open};

/// Whether this machine allows a watchdog. If not, the calling test is reported as skipped.
pub fn allows_watchdog() -> bool {
    let own = pidfd_open(getpid(), PidfdFlags::empty());
    let has_call = own
        .and_then(|own| pidfd_getfd(own, 1, PidfdGetfdFlags::empty()))
        .is_ok();
    let scope = std::fs::read_to_string("/proc/sys/kernel/yama/ptrace_scope").unwrap_or_default();
    let is_allowed = has_call && !["2", "3"].contains(&scope.trim());
    if !is_allowed {
        reactor::skip_test("this machine does not allow pidfd_getfd");
    }
    is_allowed
}
