//! Appends to one log: to the page cache only, with a commit per append, and with one commit for 64 appends.

use std::path::Path;
use std::time::{Duration, Instant};

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use engine::log::Durability;
use ringlog_benches::BATCH_BYTES;
use ringlog_benches::log::{Opened, Producer, run};

/// Bytes per log. Then the log is deleted, so that the bench measures the page cache and not the disk's write-back.
const ROUND_BYTES: u64 = 256 << 20;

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

criterion_group!(benches, append);
criterion_main!(benches);
