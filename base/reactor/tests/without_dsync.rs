//! A kernel without `RWF_DSYNC`, like gVisor. In a process of its own, because the filters must reach the helper threads,
//! which all tests of a process share.

mod common;

use common::seccomp::{Threads, fail};
use reactor::{AlignedBuf, BLOCK_BYTES, BackendChoice, DirectFile, OpenMode};

/// Breaks in production: under gVisor, the journal cannot be written, or its writes are not durable.
#[test]
fn a_synced_write_ends_with_fdatasync() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    let path = dir.path().join("file");
    // The probe's flag is not rejected, so AIO is not used.
    fail(libc::SYS_io_submit, 0, Threads::All);
    fail(libc::SYS_pwritev2, libc::EOPNOTSUPP, Threads::All);
    common::run_with(common::config(BackendChoice::Epoll), async {
        let file = DirectFile::open(&path, OpenMode::Create).expect("open");
        let mut buf = AlignedBuf::with_capacity(BLOCK_BYTES);
        buf.extend_from_slice(&[1; BLOCK_BYTES]);
        let (buf, written) = file.write_synced(buf, 0).await;
        written.expect("write");
        common::assert_same(&std::fs::read(&path).expect("read"), &[1; BLOCK_BYTES]);

        fail(libc::SYS_fdatasync, libc::EIO, Threads::All);
        let failed = file.write_synced(buf, 0).await.1.expect_err("the sync fails");
        assert_eq!(failed.raw_os_error(), Some(libc::EIO));
    });
}
