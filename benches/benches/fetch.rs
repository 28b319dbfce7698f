//! Finds the file slice for a fetch, in a log of 16 KiB batches. Does not send it.

use std::path::Path;
use std::time::{Duration, Instant};

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use engine::log::{Durability, Log};
use ringlog_benches::log::{Opened, Producer, run};
use types::Offset;

/// Enough for a few thousand index entries.
const LOG_BYTES: usize = 64 << 20;
/// The default of `max.partition.fetch.bytes`, and a small limit that ends inside an index interval.
const FETCH_BYTES: [(&str, u32); 2] = [("64 KiB", 64 << 10), ("1 MiB", 1 << 20)];

/// Writes the log for all reads.
async fn fill(dir: &Path) {
    let opened = Opened::new(dir, Durability::PageCache).await;
    let mut producer = Producer::new(16 << 10);
    for _ in 0..LOG_BYTES / producer.size_bytes() {
        producer.append(&opened.log);
    }
    opened.close().await;
}

/// Reads the log once before the measurement, so that the bench does not measure the first accesses.
async fn warm(dir: &Path, measure: impl FnOnce(&Log) -> Duration) -> Duration {
    let opened = Opened::new(dir, Durability::PageCache).await;
    opened.log.set_high_watermark(opened.log.end_offset());
    read_on(&opened.log, 64 << 10, 2 * LOG_BYTES as u64 / (64 << 10));
    let elapsed = measure(&opened.log);
    opened.close().await;
    elapsed
}

/// One consumer that reads from start to end, again and again.
fn read_on(log: &Log, max_bytes: u32, reads: u64) -> Duration {
    let end = log.high_watermark();
    let start = Instant::now();
    let mut from = Offset::ZERO;
    for _ in 0..reads {
        let slice = log
            .read(from, max_bytes, end, true)
            .expect("an offset of the log");
        from = if slice.next_offset < end {
            slice.next_offset
        } else {
            Offset::ZERO
        };
    }
    start.elapsed()
}

/// Consumers that start at scattered offsets.
fn read_anywhere(log: &Log, max_bytes: u32, reads: u64) -> Duration {
    let end = log.high_watermark();
    let start = Instant::now();
    for read in 0..reads {
        // a stride that is coprime to the number of records visits all of them out of order
        let from = Offset((read as i64).wrapping_mul(7_368_787).rem_euclid(end.0));
        std::hint::black_box(
            log.read(from, max_bytes, end, true)
                .expect("an offset of the log"),
        );
    }
    start.elapsed()
}

fn fetch(criterion: &mut Criterion) {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    run(fill(dir.path()));
    type Read = fn(&Log, u32, u64) -> Duration;
    let ways: [(&str, Read); 2] = [("read on", read_on), ("read anywhere", read_anywhere)];
    for (way, read) in ways {
        let mut group = criterion.benchmark_group(way);
        for (name, max_bytes) in FETCH_BYTES {
            group.bench_function(BenchmarkId::from_parameter(name), |bencher| {
                bencher.iter_custom(|reads| run(warm(dir.path(), |log| read(log, max_bytes, reads))));
            });
        }
        group.finish();
    }
}

criterion_group!(benches, fetch);
criterion_main!(benches);
