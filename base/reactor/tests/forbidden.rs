//! Forbids io_uring, like the default seccomp profile of containers, and AIO, like stricter ones. In a process of its
//! own, because the filter cannot be removed.

mod common;

use common::seccomp::{self, Threads};
use reactor::{AlignedBuf, BLOCK_BYTES, Backend, BackendChoice, DirectFile, File, OpenMode, probe};

/// Makes a system call fail with EPERM, for this thread and all threads that it starts.
fn forbid(call: libc::c_long) {
    seccomp::fail(call, libc::EPERM, Threads::This);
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
