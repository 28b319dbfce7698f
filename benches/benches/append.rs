//! Appends to one log: to the page cache only, with a commit per append, and with one commit for 64 appends. Also appends and commits of
//! several shards on one journal.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use engine::log::Durability;
use ringlog_benches::BATCH_BYTES;
use ringlog_benches::log::{Opened, Producer, directory, run};

/// Bytes per log. Then the log is deleted, so that the bench measures the page cache and not the disk's write-back.
const ROUND_BYTES: u64 = 256 << 20;
/// With more than one shard, the journal has a thread of its own.
const SHARD_COUNTS: [usize; 3] = [1, 2, 4];

/// The time for `appends` appends, with a commit after every `group` of them; no commits if `group` is 0.
async fn append_all(dir: &Path, size_bytes: usize, appends: u64, group: u64) -> Duration {
    let mut producer = Producer::new(size_bytes);
    let per_round = (ROUND_BYTES / producer.size_bytes() as u64).max(1);
    let mut elapsed = Duration::ZERO;
    let mut left = appends;
    while left > 0 {
        let count = left.min(per_round);
        let durability = match group {
            0 => Durability::PageCache,
            _ => Durability::Journal,
        };
        let opened = Opened::new(dir, durability).await;
        let log = &opened.log;
        let start = Instant::now();
        for appended in 1..=count {
            producer.append(log);
            if group != 0 && appended % group == 0 {
                log.commit(log.end_offset()).await.expect("a disk that works");
            }
        }
        elapsed += start.elapsed();
        opened.delete().await;
        left -= count;
    }
    elapsed
}

fn append(criterion: &mut Criterion) {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    for (group_name, commit_group, sizes) in [
        ("append to the page cache", 0, &BATCH_BYTES[..]),
        ("append and commit", 1, &BATCH_BYTES[..3]),
        ("append and commit each 64", 64, &BATCH_BYTES[..3]),
    ] {
        let mut group = criterion.benchmark_group(group_name);
        for (name, size_bytes) in sizes {
            group.throughput(Throughput::Bytes(Producer::new(*size_bytes).size_bytes() as u64));
            group.bench_function(BenchmarkId::from_parameter(name), |bencher| {
                bencher
                    .iter_custom(|appends| run(append_all(dir.path(), *size_bytes, appends, commit_group)));
            });
        }
        group.finish();
    }
}

/// The time until each of `shard_count` threads has made `appends` appends to its own log, with a commit after each.
fn commit_on_shards(dir: &Path, shard_count: usize, size_bytes: usize, appends: u64) -> Duration {
    let (directory, have_opened, have_ended) = (directory(dir), AtomicUsize::new(0), AtomicUsize::new(0));
    let shard = async |index| {
        let opened = Opened::shard(directory.clone(), index, shard_count, Durability::Journal).await;
        let (log, mut producer) = (&opened.log, Producer::new(size_bytes));
        // A barrier would block the reactor, and a checkpoint needs every shard.
        let all_arrive = async |arrived: &AtomicUsize| {
            arrived.fetch_add(1, Ordering::AcqRel);
            while arrived.load(Ordering::Acquire) < shard_count {
                reactor::sleep(Duration::from_micros(100)).await;
            }
        };
        all_arrive(&have_opened).await;
        let start = Instant::now();
        for _ in 0..appends {
            producer.append(log);
            log.commit(log.end_offset()).await.expect("a disk that works");
        }
        let elapsed = start.elapsed();
        all_arrive(&have_ended).await;
        opened.delete().await;
        elapsed
    };
    thread::scope(|scope| {
        let shard = &shard;
        let threads = Vec::from_iter((0..shard_count).map(|index| scope.spawn(move || run(shard(index)))));
        let times = threads.into_iter().map(|thread| thread.join().expect("a shard"));
        times.max().unwrap_or_default()
    })
}

fn shards(criterion: &mut Criterion) {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    for (name, size_bytes) in &BATCH_BYTES[..2] {
        let mut group = criterion.benchmark_group(format!("append and commit {name} on each shard"));
        for shard_count in SHARD_COUNTS {
            let batch_bytes = Producer::new(*size_bytes).size_bytes();
            group.throughput(Throughput::Bytes((shard_count * batch_bytes) as u64));
            group.bench_function(BenchmarkId::from_parameter(shard_count), |bencher| {
                bencher
                    .iter_custom(|appends| commit_on_shards(dir.path(), shard_count, *size_bytes, appends));
            });
        }
        group.finish();
    }
}

criterion_group!(benches, append, shards);
criterion_main!(benches);
