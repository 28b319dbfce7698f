//! Forbids io_uring, like the default seccomp profile of containers, and AIO, like stricter ones. In a process of its
//! own, because the filter cannot be removed.

#![allow(unsafe_code, reason = "installs a seccomp filter")]

mod common;

use reactor::{AlignedBuf, BLOCK_BYTES, Backend, BackendChoice, DirectFile, File, OpenMode, probe};

/// Makes a system call fail with EPERM, for this thread and all threads that it starts.
fn forbid(call: libc::c_long) {
    let statement = |code: u32, k: u32, jt, jf| libc::sock_filter {
        code: code as u16,
        jt,
        jf,
        k,
    };
    let filter = [
        statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0, 0), // the system call's number
        statement(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, call as u32, 0, 1),
        statement(
            libc::BPF_RET | libc::BPF_K,
            libc::SECCOMP_RET_ERRNO | libc::EPERM as u32,
            0,
            0,
        ),
        statement(libc::BPF_RET | libc::BPF_K, libc::SECCOMP_RET_ALLOW, 0, 0),
    ];
    let program = libc::sock_fprog {
        len: filter.len() as u16,
        filter: filter.as_ptr().cast_mut(),
    };
    // SAFETY: `program` points to `filter`, which the kernel copies during the call.
    unsafe {
        assert_eq!(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
        assert_eq!(
            libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &program),
            0
        );
    }
}

/// A broker in a container must start with epoll, and give the reason. If io_uring is configured explicitly, it must
/// not start.
#[test]
fn forbidden_io_uring_leads_to_epoll() {
    forbid(libc::SYS_io_uring_setup);
    let auto = probe(BackendChoice::Auto).expect("a driver");
    assert_eq!(auto.backend, Backend::Epoll);
    assert!(
        auto.reason
            .contains("io_uring_setup: EPERM (seccomp or kernel.io_uring_disabled)"),
        "{}",
        auto.reason
    );
    let refused = probe(BackendChoice::Uring).expect_err("not to be had");
    assert_eq!(refused.kind(), std::io::ErrorKind::Unsupported);
    assert!(reactor::run(common::config(BackendChoice::Uring), async {}).is_err());
    let backend = reactor::run(common::config(BackendChoice::Auto), async {
        reactor::current().expect("a reactor").backend
    });
    assert_eq!(backend.expect("it runs").to_string(), "epoll");
}

/// Breaks in production: a broker stores nothing on a machine whose `fs.aio-max-nr` is used up.
#[test]
fn without_aio_epoll_still_writes_and_syncs() {
    // The filters add up, so the call that comes first is forbidden last.
    for call in [libc::SYS_io_submit, libc::SYS_io_setup] {
        forbid(call);
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
        let path = dir.path().join("file");
        common::run_with(common::config(BackendChoice::Epoll), async {
            let file = DirectFile::open(&path, OpenMode::Create).expect("open");
            for byte in [1, 2] {
                let mut buf = AlignedBuf::with_capacity(BLOCK_BYTES);
                buf.extend_from_slice(&[byte; BLOCK_BYTES]);
                file.write_synced(buf, 0).await.1.expect("write");
            }
            let through = File::open(&path, OpenMode::ReadWrite).expect("open");
            through.sync_data().await.expect("sync");
        });
        common::assert_same(&std::fs::read(&path).expect("read"), &[2; BLOCK_BYTES]);
    }
}
