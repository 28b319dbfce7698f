//! Checks whether the kernel and its policies allow the ring that we need.

use std::io;
use std::sync::OnceLock;

use io_uring::{IoUring, Probe, opcode};

use super::buffers::Buffers;

/// Size of the submission queue. Further requests wait in the driver's backlog.
const SUBMISSIONS: u32 = 1024;
/// Eight times as many, so that bursts of multishot completions do not overflow into the kernel's slow list.
const COMPLETIONS: u32 = 8 * SUBMISSIONS;

pub(super) fn setup() -> io::Result<IoUring> {
    setup_of(SUBMISSIONS, COMPLETIONS)
}

fn setup_of(submissions: u32, completions: u32) -> io::Result<IoUring> {
    // Without these flags an operation takes 0.9 us longer (measured). TASKRUN_FLAG shows, without a system call,
    // whether one is needed.
    IoUring::builder()
        .setup_single_issuer()
        .setup_coop_taskrun()
        .setup_defer_taskrun()
        .setup_taskrun_flag()
        .setup_submit_all()
        .setup_cqsize(completions)
        .build(submissions)
}

const OPERATIONS: [(u8, &str); 7] = [
    (opcode::Accept::CODE, "ACCEPT"),
    (opcode::Recv::CODE, "RECV"),
    (opcode::PollAdd::CODE, "POLL_ADD"),
    (opcode::Read::CODE, "READ"),
    (opcode::Write::CODE, "WRITE"),
    (opcode::Fsync::CODE, "FSYNC"),
    (opcode::AsyncCancel::CODE, "ASYNC_CANCEL"),
];

/// Checks only once per process, because the result does not change, and a ring costs time to create and close.
pub(crate) fn probe() -> Result<(), String> {
    static RESULT: OnceLock<Result<(), String>> = OnceLock::new();
    RESULT.get_or_init(probe_ring).clone()
}

fn probe_ring() -> Result<(), String> {
    let ring = setup_of(8, 64).map_err(|e| format!("io_uring_setup: {}", explain(&e)))?;
    if !ring.params().is_feature_ext_arg() || !ring.params().is_feature_nodrop() {
        return Err("the kernel's io_uring lacks timed waits (EXT_ARG) or safe overflow (NODROP)".to_owned());
    }
    let mut probe = Probe::new();
    ring.submitter()
        .register_probe(&mut probe)
        .map_err(|e| format!("REGISTER_PROBE: {}", explain(&e)))?;
    for (code, name) in OPERATIONS {
        if !probe.is_supported(code) {
            return Err(format!("the kernel's io_uring lacks {name}"));
        }
    }
    // the buffers drop before the ring, which is safe because the ring never had a receive
    Buffers::new(&ring, 8)
        .map(drop)
        .map_err(|e| format!("REGISTER_PBUF_RING: {}", explain(&e)))
}

fn explain(error: &io::Error) -> String {
    match error.raw_os_error() {
        Some(libc::EPERM) => "EPERM (seccomp or kernel.io_uring_disabled)".to_owned(),
        Some(libc::ENOSYS) => "ENOSYS (a kernel built without io_uring, or seccomp)".to_owned(),
        Some(libc::EINVAL) => "EINVAL (a kernel before 6.1 lacks deferred task run)".to_owned(),
        Some(libc::ENOMEM) => "ENOMEM (memory, or RLIMIT_MEMLOCK)".to_owned(),
        _ => error.to_string(),
    }
}
