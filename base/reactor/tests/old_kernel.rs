//! Machines without `cachestat`: kernels before 6.5, containers whose profile lacks the call, and overlayfs, which also
//! lacks reads with `RWF_NOWAIT`.

#![allow(unsafe_code, reason = "installs a seccomp filter")]

mod common;

use std::io::ErrorKind;
use std::path::Path;

use common::page_cache::{CACHESTAT, directory, evict};
use common::{assert_same, drain, pair, pattern};
use reactor::{BackendChoice, File, OpenMode, SendChunk, metrics, spawn};

const MIB: usize = 1 << 20;

/// System calls that fail from now on, for this thread and all threads that it starts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Refused {
    Cachestat,
    /// `cachestat`, and `preadv2` with `RWF_NOWAIT`.
    ReadsWithoutWaiting,
}

fn refuse(refused: Refused) {
    let statement = |code: u32, k: u32, jt, jf| libc::sock_filter {
        code: code as u16,
        jt,
        jf,
        k,
    };
    let load = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
    let is = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
    let answer = |code: i32| libc::SECCOMP_RET_ERRNO | code as u32;
    let is_second = refused == Refused::ReadsWithoutWaiting;
    let filter = [
        statement(load, 0, 0, 0), // the system call's number
        statement(is, CACHESTAT, 0, 1),
        statement(libc::BPF_RET | libc::BPF_K, answer(libc::ENOSYS), 0, 0),
        statement(
            is,
            if is_second {
                libc::SYS_preadv2 as u32
            } else {
                u32::MAX
            },
            0,
            3,
        ),
        statement(load, 16 + 5 * 8, 0, 0), // the sixth argument: the flags
        statement(is, libc::RWF_NOWAIT as u32, 0, 1),
        statement(libc::BPF_RET | libc::BPF_K, answer(libc::EOPNOTSUPP), 0, 0),
        statement(libc::BPF_RET | libc::BPF_K, libc::SECCOMP_RET_ALLOW, 0, 0),
    ];
    let program = libc::sock_fprog {
        len: filter.len() as u16,
        filter: filter.as_ptr().cast_mut(),
    };
    // SAFETY: `program` points to `filter`, which the kernel copies during the call.
    unsafe {
        assert_eq!(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
        let mode = libc::SECCOMP_MODE_FILTER;
        assert_eq!(libc::prctl(libc::PR_SET_SECCOMP, mode, &program), 0);
    }
}

fn write(path: &Path, content: &[u8]) -> File {
    let file = File::open(path, OpenMode::CreateNew).expect("open");
    file.write_all_at(content, 0).expect("write");
    file.advise_random(); // as for segments
    file
}

async fn send(file: &File, len: usize) -> Vec<u8> {
    let (client, server) = pair().await;
    let receiver = spawn(async move { drain(&client).await });
    let slice = SendChunk::File {
        file: file.clone(),
        offset: 0,
        len: len as u32,
        inspector: reactor::Inspector::NONE,
    };
    server.send(vec![slice]).await.expect("sent");
    drop(server);
    receiver.await.to_vec()
}

/// Breaks in production: one reader of old data blocks its core, with all its partitions and connections. Or cached
/// data is read from the disk.
async fn cold_and_cached_data_are_distinguished(refused: Refused) {
    let dir = directory();
    let content = pattern(2 * MIB);
    let file = write(&dir.path().join("hot"), &content);
    assert!(file.is_resident(0, 2 << 20) && !file.is_resident(0, (2 << 20) + 1));
    assert_same(&send(&file, 2 * MIB).await, &content);
    assert_eq!(metrics().cold_reads, 0, "all of it was in memory");

    let path = dir.path().join("cold");
    let file = write(&path, &content);
    evict(&path);
    let mut header = [0; 61];
    let read = file.read_resident_at(&mut header, 1_000_000);
    // `RWF_NOWAIT` starts a read of the disk, which may end while this thread has no processor.
    if !(refused == Refused::Cachestat && matches!(read, Ok(61))) {
        assert_eq!(read.map_err(|error| error.kind()), Err(ErrorKind::WouldBlock));
    }
    // like a shard, which has a header read before it asks again
    file.read(1_000_000 / 4096 * 4096, 4096).await.expect("read");
    assert_eq!(file.read_resident_at(&mut header, 1_000_000).expect("read"), 61);
    assert_same(&header, &content[1_000_000..1_000_061]);

    evict(&path);
    assert_same(&send(&file, 2 * MIB).await, &content);
    assert!(metrics().cold_reads > 0, "the thread waited for the disk");
}

fn on_both(refused: Refused) {
    refuse(refused);
    for backend in [BackendChoice::Uring, BackendChoice::Epoll] {
        common::run_with(
            common::config(backend),
            cold_and_cached_data_are_distinguished(refused),
        );
    }
}

#[test]
fn without_cachestat_cached_pages_are_found_by_reads() {
    on_both(Refused::Cachestat);
}

#[test]
fn on_overlayfs_cached_pages_are_found_by_a_mapping() {
    on_both(Refused::ReadsWithoutWaiting);
}
