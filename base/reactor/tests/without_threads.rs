//! A process that may start no further thread, as at a container's `pids.max`. In a process of its own, because the limit applies to it.

#![allow(unsafe_code, reason = "lowers the limit of threads")]

mod common;

use std::time::Duration;

use reactor::{AlignedBuf, BLOCK_BYTES, BackendChoice, DirectFile, File, OpenMode, sleep, spawn};

const NOBODY: libc::uid_t = 65534;
/// Linux tries to start a worker of io_uring for some milliseconds, and then cancels its requests.
const SHORTAGE: Duration = Duration::from_millis(500);

/// Returns the earlier limit.
fn limit_threads(count: libc::rlim_t) -> libc::rlim_t {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: both calls get a valid `rlimit`.
    unsafe {
        assert_eq!(libc::getrlimit(libc::RLIMIT_NPROC, &raw mut limit), 0);
        let earlier = std::mem::replace(&mut limit.rlim_cur, count);
        assert_eq!(libc::setrlimit(libc::RLIMIT_NPROC, &raw const limit), 0);
        earlier
    }
}

/// Breaks in production: a moment at the limit of threads takes a healthy log directory offline.
#[test]
fn syncs_and_writes_wait_for_a_thread() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    common::run_with(common::config(BackendChoice::Uring), async {
        let file = File::open(&dir.path().join("synced"), OpenMode::Create).expect("open");
        let direct = DirectFile::open(&dir.path().join("direct"), OpenMode::Create).expect("open");
        // The limit does not apply to root. Other users cannot change their id, and need not.
        // SAFETY: no pointers.
        let was_root = unsafe { libc::setresuid(NOBODY, NOBODY, 0) } == 0;
        let earlier = limit_threads(1);
        let syncing = spawn(async move { file.sync_data().await });
        let writing = spawn(async move {
            let mut buf = AlignedBuf::with_capacity(BLOCK_BYTES);
            buf.extend_from_slice(&[1; BLOCK_BYTES]);
            direct.write_synced(buf, 0).await.1
        });
        sleep(SHORTAGE).await;
        assert!(
            std::thread::Builder::new().spawn(|| ()).is_err(),
            "the limit holds"
        );
        limit_threads(earlier);
        // SAFETY: no pointers.
        assert!(!was_root || unsafe { libc::setresuid(0, 0, 0) } == 0);
        syncing.await.expect("the sync");
        writing.await.expect("the write");
        let written = std::fs::read(dir.path().join("direct")).expect("read");
        common::assert_same(&written, &[1; BLOCK_BYTES]);
    });
}
