//! The cost of an operation does not grow with the history of its log.

use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::batch::ControlRecordType;
use engine::log::{Durability, Log, LogConfig};
use engine::recovery::OpenState;
use reactor::sim::{self, Outcome, SimConfig, SimDisk};
use types::Offset;

use crate::support::*;
use crate::transactions::{Writer, all_aborted, put};

/// Runs `test` with a log on a simulated disk.
fn with_log<T>(config: LogConfig, test: impl AsyncFnOnce(Log, &SimDisk) -> T) -> T {
    let disk = SimDisk::new();
    let outcome = sim::run(&disk, SimConfig::new(1), async {
        let opened = Log::open(Path::new("/topic-0"), Rc::new(config), OpenState::default(), None).await;
        test(opened.unwrap().0, &disk).await
    });
    match outcome {
        Ok(Outcome::Done(result)) => result,
        _ => panic!("the machine has halted: {:?}", disk.panics()),
    }
}

/// Breaks in production: each `read_committed` fetch reads all aborts of its segment.
#[test]
fn a_fetch_reads_only_the_aborts_near_its_records() {
    let read_bytes = |abort_count: usize| {
        with_log(LogConfig::default(), async |log, disk| {
            // The long transaction keeps the last stable offset of all other entries at zero, so no search ends early.
            let (mut long, mut short) = (Writer::new(1), Writer::new(2));
            long.write(&log, &[("long", None)]).await;
            for number in 1..abort_count {
                short.write(&log, &[("short", None)]).await;
                short.end(&log, ControlRecordType::Abort).await;
                if number == 100 {
                    assert_eq!(all_aborted(&log).len(), number);
                }
            }
            long.end(&log, ControlRecordType::Abort).await;
            let newest = put(&log, "plain", None).await;
            let read_bytes =
                [(Offset(1), 2), (Offset(128), 2), (Offset(129), 2), (newest, 0)].map(|(from, count)| {
                    let before = disk.counts().read_bytes;
                    assert_eq!(log.aborted_transactions(from, from.next()).unwrap().len(), count);
                    disk.counts().read_bytes - before
                });
            assert_eq!(all_aborted(&log).len(), abort_count);
            read_bytes
        })
    };
    let two_blocks = 2 * 64 * 34;
    assert_eq!(
        [192, 1920].map(read_bytes),
        [[two_blocks, two_blocks, two_blocks, 0]; 2]
    );
}

/// Breaks in production: a partition with many short-lived producers writes more bytes of snapshots than of records.
#[test]
fn snapshots_are_a_small_part_of_the_written_bytes() {
    for producer_count in [1_200, 12_000] {
        run(async {
            let fixture = Fixture::new();
            let log = fixture.open(LogConfig::default()).await;
            for (id, sequence) in
                (0..producer_count).flat_map(|id| (0..5).map(move |sequence| (id, sequence)))
            {
                append(
                    &log,
                    from_producer(
                        Producer {
                            id,
                            epoch: 0,
                            sequence,
                        },
                        1,
                    ),
                );
            }
            let snapshot = loop {
                produce(&log, batch(1, NOW.0, 1_000_000)).await;
                if let Some(name) = fixture
                    .names()
                    .into_iter()
                    .find(|name| name.ends_with(".snapshot"))
                {
                    break std::fs::metadata(fixture.path(&name)).unwrap();
                }
                assert!(
                    log.size_bytes() < 32 << 20,
                    "a start would read the whole segment"
                );
            };
            assert!(
                snapshot.len() <= log.size_bytes() / 8,
                "{producer_count} producers"
            );
        });
    }
}

/// Breaks in production: a checkpoint fsyncs the transaction index once for each abort.
#[test]
fn a_sync_costs_the_same_after_any_number_of_aborts() {
    let operation_count = |abort_count| {
        let config = LogConfig {
            durability: Durability::PageCache,
            ..LogConfig::default()
        };
        with_log(config, async |log, disk| {
            let mut writer = Writer::new(1);
            for _ in 0..abort_count {
                writer.write(&log, &[("key", None)]).await;
                writer.end(&log, ControlRecordType::Abort).await;
            }
            let before = disk.operations();
            log.sync().await.unwrap();
            disk.operations() - before
        })
    };
    assert_eq!(operation_count(5), operation_count(50));
}

/// Breaks in production: an import of old records rolls hundreds of segments before a checkpoint, and each keeps a descriptor.
#[test]
fn few_closed_segments_wait_for_a_sync() {
    for segment_count in [40, 400] {
        with_log(small_config(), async |log, _| {
            for _ in 0..segment_count {
                append(&log, batch(1, NOW.0, 1500));
                reactor::sleep(Duration::from_secs(10)).await;
                assert!(log.end_offset().0 - log.recovery_point().0 <= 32);
            }
            assert_eq!(log.segment_count(), segment_count);
        });
    }
}
