//! Files that bypass the page cache, over both drivers, on a disk and on a file system that may reject O_DIRECT.

mod common;

use std::io::ErrorKind;
use std::time::Duration;

use common::{assert_same, pattern};
use reactor::{AlignedBuf, BLOCK_BYTES, DirectFile, File, OpenMode, disk, spawn, timeout};

fn filled(content: &[u8]) -> AlignedBuf {
    let mut buf = AlignedBuf::with_capacity(content.len());
    buf.extend_from_slice(content);
    buf
}

/// A directory beside the build, on a real disk. Temporary directories are often in memory.
fn directory_on_disk() -> tempfile::TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory")
}

fn directory_in_memory() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm").expect("a directory")
}

on_both! {
    /// The journal relies on this: every reader of the file sees all synced bytes.
    async fn written_bytes_are_read_back() {
        for dir in [directory_on_disk(), directory_in_memory()] {
            let path = dir.path().join("journal");
            assert_eq!(DirectFile::open(&path, OpenMode::ReadWrite).expect_err("missing").kind(), ErrorKind::NotFound);
            let file = DirectFile::open(&path, OpenMode::CreateNew).expect("open");
            assert!(DirectFile::open(&path, OpenMode::CreateNew).is_err());
            let content = pattern(1 << 20);
            let (buf, written) = file.write_synced(filled(&content), 8192).await;
            written.expect("write");
            assert_same(&buf, &content);
            assert_eq!(file.len().expect("len"), 8192 + (1 << 20));
            assert_same(&disk::read(&path).expect("read")[8192..], &content);
            for (offset, len) in [(0, 1 << 20), (1, 4095), (4095, 2), (4096, 4096), (100_001, 77_777)] {
                let read = file.read(8192 + offset as u64, len).await.expect("read");
                assert_same(&read, &content[offset..offset + len]);
            }
            assert!(file.read(0, 8192).await.expect("read").iter().all(|byte| *byte == 0));
            assert!(file.read(5, 0).await.expect("read").is_empty());
            let mut buf = AlignedBuf::with_capacity(65536);
            file.write_blocking(&filled(&content[..8192]), 0).expect("write");
            file.sync_data_blocking().expect("sync");
            assert_eq!(file.read_blocking(&mut buf, 4096).expect("read"), 65536);
            assert_same(&buf[..4096], &content[4096..8192]);
            assert_same(&buf[4096..], &content[..61440]);
        }
    }
}

on_both! {
    /// Segments rely on this: readers use the page cache, and must see the bytes of direct writes.
    async fn unsynced_writes_are_seen_through_the_page_cache() {
        for dir in [directory_on_disk(), directory_in_memory()] {
            let path = dir.path().join("segment");
            std::fs::write(&path, [1; 6000]).expect("write");
            let through = File::open(&path, OpenMode::ReadWrite).expect("open");
            let file = DirectFile::open(&path, OpenMode::ReadWrite).expect("open");
            let mut seen = vec![0; 12_288];
            assert_eq!(through.read_at(&mut seen, 0).expect("read"), 6000);
            let blocks = [&[1; 6000 - 4096][..], &[2; 12_288 - 6000]].concat();
            file.write_whole_blocks(filled(&blocks), 4096).await.1.expect("write");
            through.sync_data().await.expect("sync");
            through.read_exact_at(&mut seen, 0).expect("read");
            assert!(seen[..6000].iter().all(|byte| *byte == 1) && seen[6000..].iter().all(|byte| *byte == 2));
        }
    }
}

on_both! {
    /// A file may end inside a block. A read must not return bytes after the end.
    async fn reads_stop_at_the_end_of_the_file() {
        for dir in [directory_on_disk(), directory_in_memory()] {
            let path = dir.path().join("file");
            let content = pattern(10_000);
            std::fs::write(&path, &content).expect("write");
            let file = DirectFile::open(&path, OpenMode::Read).expect("open");
            assert_same(&file.read(0, 1 << 20).await.expect("read"), &content);
            assert_same(&file.read(9_990, 100).await.expect("read"), &content[9_990..]);
            assert_same(&file.read(8192, 1808).await.expect("read"), &content[8192..]);
            assert!(file.read(10_000, 1).await.expect("read").is_empty());
            assert!(file.read(1 << 40, 5000).await.expect("read").is_empty());
            assert!(file.read(u64::MAX - 10, 5).await.is_err());
            let mut buf = AlignedBuf::with_capacity(16384);
            assert_eq!(file.read_blocking(&mut buf, 4096).expect("read"), 5904);
            assert_same(&buf, &content[4096..]);
            assert_eq!(file.read_blocking(&mut buf, 12288).expect("read"), 0);
            assert!(buf.is_empty());
            assert!(file.write_synced(filled(&[0; 4096]), 0).await.1.is_err(), "opened for reading");
        }
    }
}

on_both! {
    async fn only_whole_blocks_are_written() {
        let dir = directory_on_disk();
        let file = DirectFile::open(&dir.path().join("file"), OpenMode::Create).expect("open");
        for (len, offset) in [(100, 0), (4096, 100), (4096, u64::MAX - 4095)] {
            let (buf, written) = file.write_synced(filled(&vec![1; len]), offset).await;
            assert_eq!(written.expect_err("refused").kind(), ErrorKind::InvalidInput);
            assert_eq!(buf.len(), len, "the buffer comes back");
            assert_eq!(file.write_blocking(&buf, offset).expect_err("refused").kind(), ErrorKind::InvalidInput);
        }
        let (_, written) = file.write_synced(AlignedBuf::with_capacity(1), 0).await;
        written.expect("nothing to write");
        assert_eq!(file.len().expect("len"), 0);
    }
}

on_both! {
    /// Several writes run in parallel. When all have resolved, each block has the bytes of its write.
    async fn many_writes_at_once() {
        let dir = directory_on_disk();
        let file = DirectFile::open(&dir.path().join("file"), OpenMode::Create).expect("open");
        let writes: Vec<_> = (0..64u64).map(|i| {
            let file = file.clone();
            spawn(async move { file.write_synced(filled(&vec![i as u8; BLOCK_BYTES]), i * BLOCK_BYTES as u64).await.1 })
        }).collect();
        for write in writes {
            write.await.expect("write");
        }
        let all = file.read(0, 1 << 20).await.expect("read");
        assert_eq!(all.len(), 64 * BLOCK_BYTES);
        assert!(all.iter().enumerate().all(|(at, byte)| usize::from(*byte) == at / BLOCK_BYTES));
    }
}

on_both! {
    /// Writes to blocks that exist need no thread. There are more of them here than a driver gives the kernel at a time,
    /// between syncs, writes that extend the file, and writes that fail. Each gets its own result.
    async fn overwrites_syncs_and_failures_of_one_turn_keep_apart() {
        const COUNT: usize = 700;
        let dir = directory_on_disk();
        let path = dir.path().join("file");
        let file = DirectFile::open(&path, OpenMode::Create).expect("open");
        file.write_synced(filled(&vec![0xff; 600 * BLOCK_BYTES]), 0).await.1.expect("write");
        let read_only = DirectFile::open(&path, OpenMode::Read).expect("open");
        let through = File::open(&path, OpenMode::ReadWrite).expect("open");
        let block = |i: usize| vec![(i % 251) as u8; BLOCK_BYTES];
        let writes: Vec<_> = (0..COUNT).map(|i| {
            let (file, read_only, through) = (file.clone(), read_only.clone(), through.clone());
            spawn(async move {
                let at = (i * BLOCK_BYTES) as u64;
                match i % 50 {
                    7 => assert!(read_only.write_synced(filled(&block(0)), at).await.1.is_err()),
                    8 => through.sync_data().await.expect("sync"),
                    _ => {}
                }
                let (buf, written) = match i % 10 {
                    0 => file.write_synced(filled(&block(i)), at).await,
                    _ => file.write_whole_blocks(filled(&block(i)), at).await,
                };
                written.expect("write");
                assert_same(&buf, &block(i));
            })
        }).collect();
        for write in writes {
            write.await;
        }
        let want: Vec<u8> = (0..COUNT).flat_map(block).collect();
        assert_same(&file.read(0, 2 * want.len()).await.expect("read"), &want);
    }
}

on_both! {
    /// A dropped write keeps its buffer until the kernel has finished. If the buffer were reused earlier, the disk
    /// would get the bytes of another write.
    async fn dropped_writes_and_reads_are_safe() {
        let dir = directory_on_disk();
        let file = DirectFile::open(&dir.path().join("file"), OpenMode::Create).expect("open");
        let len = 256 * 1024;
        for i in 0..200u64 {
            let write = file.write_synced(filled(&vec![i as u8; len]), i * len as u64);
            let _ = timeout(Duration::from_micros(i % 50), write).await;
            drop(filled(&vec![0xff; len])); // takes the buffer from the pool, if it is already there
            let _ = timeout(Duration::from_micros(i % 50), file.read(0, len)).await;
        }
        let (_, written) = file.write_synced(filled(&vec![7; len]), 0).await;
        written.expect("write");
        let whole = file.read(0, 201 * len).await.expect("read");
        for (i, part) in whole.chunks(len).enumerate().skip(1) {
            assert!(part.iter().all(|byte| *byte == i as u8 || *byte == 0), "part {i} has bytes of another write");
        }
    }
}

on_both! {
    /// A checkpoint relies on this: a sync of the file system covers every file.
    async fn a_file_system_is_synced() {
        let dir = directory_on_disk();
        let system = disk::FileSystem::open(dir.path()).expect("open");
        let file = File::open(&dir.path().join("file"), OpenMode::CreateNew).expect("open");
        file.write_all_at(&pattern(100_000), 0).expect("write");
        system.sync_all().await.expect("sync");
        system.sync_all_blocking().expect("sync");
        assert!(disk::FileSystem::open(&dir.path().join("missing")).is_err());
    }
}

/// A reactor that ends with running writes does not free their buffers while the kernel uses them. Its remaining
/// handles get errors instead of waiting for ever.
#[test]
fn a_reactor_ends_with_writes_in_flight() {
    for backend in [reactor::BackendChoice::Uring, reactor::BackendChoice::Epoll] {
        let dir = directory_on_disk();
        common::run_with(common::config(backend), async {
            let file = DirectFile::open(&dir.path().join("file"), OpenMode::Create).expect("open");
            // Half of the writes find their blocks, and half extend the file: epoll runs them in different ways.
            let (_, written) = file.write_synced(filled(&vec![0; 4 << 20]), 0).await;
            written.expect("write");
            for i in 0..8u64 {
                let file = file.clone();
                spawn(async move { file.write_synced(filled(&vec![1; 1 << 20]), i << 20).await.1 }).detach();
            }
            reactor::yield_now().await;
            reactor::yield_turn().await;
        });
    }
}
