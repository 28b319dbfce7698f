//! Files and directories, over both drivers.

mod common;

use std::io::{ErrorKind, IoSlice};
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use common::{assert_same, pattern};
use reactor::{File, OpenMode, disk, spawn, timeout};

/// After a truncation to nothing, ext4 writes the file to the disk when it is closed, and the shard would wait.
#[test]
fn only_a_file_with_contents_or_blocks_is_truncated() {
    let temporary = tempfile::NamedTempFile::new().expect("a file");
    let long_ago = std::time::UNIX_EPOCH + Duration::from_secs(1_000_000_000);
    temporary.as_file().set_modified(long_ago).expect("a time");
    let file = File::open(temporary.path(), OpenMode::Create).expect("open");
    let empty_bytes = file.allocated_bytes().expect("a size");
    file.set_len(0).expect("set_len");
    let modified = temporary.as_file().metadata().and_then(|file| file.modified());
    assert_eq!(modified.expect("a time") == long_ago, empty_bytes == 0);
    file.set_len(100).expect("a hole");
    file.set_len(0).expect("set_len");
    assert_eq!(file.len().expect("len"), 0);
}

on_both! {
    async fn write_sync_read() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("00000000000000000000.log");
        assert_eq!(File::open(&path, OpenMode::ReadWrite).expect_err("missing").kind(), ErrorKind::NotFound);
        let file = File::open(&path, OpenMode::CreateNew).expect("open");
        assert!(File::open(&path, OpenMode::CreateNew).is_err());
        let content = pattern(3_000_000);
        file.allocate(0, 1 << 22).expect("allocate");
        assert_eq!(file.len().expect("len"), 0, "allocating leaves the length");
        file.write_all_at(&content[..1_000_000], 0).expect("write");
        let slices: Vec<_> = content[1_000_000..].chunks(1500).collect(); // more slices than one call accepts
        let mut slices: Vec<_> = [&[][..]].into_iter().chain(slices).map(IoSlice::new).collect();
        file.write_all_vectored_at(&mut slices, 1_000_000).expect("write");
        file.sync_data().await.expect("sync");
        file.sync_data_blocking().expect("sync");
        assert_same(&file.read(0, content.len()).await.expect("read"), &content);
        assert_same(&file.read(2_999_000, 5_000).await.expect("read"), &content[2_999_000..]);
        assert!(file.read(3_000_000, 10).await.expect("read").is_empty());
        assert!(file.read(0, 0).await.expect("read").is_empty());
        let mut some = [0; 16];
        file.read_exact_at(&mut some, 77).expect("read");
        assert_same(&some, &content[77..93]);
        assert_eq!(file.read_at(&mut some, 2_999_990).expect("read"), 10);
        assert!(file.read_exact_at(&mut some, 2_999_990).is_err());
        file.set_len(100).expect("set_len");
        assert_same(&File::open(&path, OpenMode::Create).expect("open").read(0, 1000).await.expect("read"), &content[..100]);
        let reader = File::open(&path, OpenMode::Read).expect("open");
        assert!(reader.write_all_at(b"x", 0).is_err());
    }
}

on_both! {
    /// Many logs commit at the same time. Their syncs must run in parallel, and must not block the shard.
    async fn many_syncs_at_once() {
        let dir = tempfile::tempdir().expect("a directory");
        let syncs: Vec<_> = (0..50).map(|i| {
            let file = File::open(&dir.path().join(i.to_string()), OpenMode::CreateNew).expect("open");
            file.write_all_at(&pattern(10_000), 0).expect("write");
            spawn(async move { file.sync_data().await })
        }).collect();
        for sync in syncs {
            sync.await.expect("sync");
        }
    }
}

on_both! {
    /// The kernel may still write into the buffer of a dropped read. That memory must not be in use elsewhere.
    async fn dropped_reads_and_syncs_are_safe() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = File::open(&dir.path().join("file"), OpenMode::CreateNew).expect("open");
        let content = pattern(4 << 20);
        file.write_all_at(&content, 0).expect("write");
        for i in 0..200u64 {
            let _ = timeout(Duration::from_micros(i % 40), file.read(0, 4 << 20)).await;
            let _ = timeout(Duration::from_micros(i % 40), file.sync_data()).await;
        }
        assert_same(&file.read(0, 4 << 20).await.expect("read"), &content);
    }
}

/// Breaks in production: every user of the machine reads the records, or the group that makes backups loses its access.
#[test]
fn new_directories_are_closed_to_other_users() {
    let dir = tempfile::tempdir().expect("a directory");
    let metadata = |name: &str| dir.path().join(name).metadata().expect("it exists");
    let mode = |name: &str| metadata(name).permissions().mode() & 0o777;
    std::fs::create_dir(dir.path().join("usual")).expect("create");
    std::fs::set_permissions(dir.path(), std::fs::Permissions::from_mode(0o755)).expect("open it");
    disk::create_dir_all(dir.path()).expect("it exists");
    disk::create_dir_all(&dir.path().join("data/topic-0")).expect("create");
    assert_eq!(["data", "data/topic-0"].map(mode), [mode("usual") & 0o770; 2]);
    assert_eq!(mode("."), 0o755);
}

#[test]
fn directories() {
    let dir = tempfile::tempdir().expect("a directory");
    let data = dir.path().join("a/b");
    disk::create_dir_all(&data).expect("create");
    let checkpoint = data.join("recovery-point-offset-checkpoint");
    disk::write_atomic(&checkpoint, b"0\n0\n").expect("write");
    disk::write_atomic(&checkpoint, b"0\n1\nt 0 7\n").expect("write again");
    assert_eq!(disk::read(&checkpoint).expect("read"), b"0\n1\nt 0 7\n");
    disk::create_dir_all(&data.join("topic-0")).expect("create");
    let entries = disk::read_dir(&data).expect("read_dir");
    let names: Vec<_> = entries
        .iter()
        .map(|entry| (entry.name.as_str(), entry.is_dir))
        .collect();
    assert_eq!(
        names,
        [("recovery-point-offset-checkpoint", false), ("topic-0", true)]
    );
    disk::rename(&data.join("topic-0"), &data.join("topic-0.x-delete")).expect("rename");
    disk::sync_dir(&data).expect("sync");
    disk::remove_dir_all(&data.join("topic-0.x-delete")).expect("remove");
    disk::remove_file(&checkpoint).expect("remove");
    assert!(disk::exists(&data) && !disk::exists(&checkpoint));
    let space = disk::space(&data).expect("space");
    assert!(space.free <= space.total && space.total > 0);
}

/// Two brokers on one directory would destroy each other's logs.
#[test]
fn a_directory_is_locked_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let held = disk::lock(dir.path()).expect("free");
    assert_eq!(
        disk::lock(dir.path()).expect_err("taken").kind(),
        ErrorKind::WouldBlock
    );
    assert_eq!(
        disk::lock(&dir.path().join(".lock")).expect_err("taken").kind(),
        ErrorKind::WouldBlock
    );
    drop(held);
    disk::lock(dir.path()).expect("free again");
}

/// Breaks in production: a growing segment on tmpfs blocks its shard for some hundred milliseconds.
#[test]
fn tmpfs_allocates_nothing_ahead() {
    let dir = tempfile::tempdir_in("/dev/shm").expect("a directory");
    let file = File::open(&dir.path().join("segment"), OpenMode::CreateNew).expect("open");
    file.allocate(0, 1 << 22).expect("allocate");
    assert_eq!(file.allocated_bytes().expect("size"), 0);
}

/// Breaks in production: a broker on a full tmpfs exits at the next page of its metadata log, and never learns of a deletion.
#[test]
fn tmpfs_keeps_a_reserve() {
    let dir = tempfile::tempdir_in("/dev/shm").expect("a directory");
    let file = File::open(&dir.path().join("log"), OpenMode::CreateNew).expect("open");
    file.reserve(0, 1 << 20).expect("reserve");
    assert!(file.allocated_bytes().expect("size") >= 1 << 20);
    assert_eq!(file.len().expect("length"), 0);
}
