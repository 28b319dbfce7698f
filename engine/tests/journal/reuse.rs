//! Segments that are written over deleted ones: what a start believes of them, and when their space comes back.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use bytes::BytesMut;
use engine::batch::{BatchBuilder, Batches, Limits, Origin, assign, validate};
use engine::format::{ReusedLength, partition_metadata};
use engine::journal::{Journal, JournalConfig};
use engine::log::{AppendContext, Durability, Log, LogConfig};
use engine::recovery::{OpenState, Owner, replay};
use engine::segment::ReuseSpace;
use reactor::disk::{self, DurableBy};
use reactor::sim::{Halt, HaltAfter, Outcome, SimConfig, SimDisk, run};
use reactor::{BLOCK_BYTES, File, OpenMode};
use types::{LeaderEpoch, Offset};

use super::support::{NOW, append, bytes, config, lazy_journal, produce, topic_id};

pub const DATA: &str = "/data";
pub const DIR: &str = "/data/t-0";
const SPARE: &str = "00000000000000000000.log.deleted";
pub const REUSED: &str = "00000000000000000002.log";
pub const LENGTH: &str = "ringlog-reused-segment";
/// Blocks of each of the first two batches, which fill a segment each.
pub const BLOCKS: usize = 6;

pub fn path(name: &str) -> PathBuf {
    Path::new(DIR).join(name)
}

fn log_config() -> LogConfig {
    LogConfig {
        segment_bytes: (BLOCKS * BLOCK_BYTES) as u32,
        retention_bytes: 1,
        ..config()
    }
}

/// A batch of one record and exactly `bytes`. Its value is `fill` over and over, after `change`.
pub fn batch_of(bytes: usize, fill: u8, change: impl Fn(&mut [u8])) -> BytesMut {
    let with_value = |value_bytes| {
        let mut value = vec![fill; value_bytes];
        change(&mut value);
        let mut builder = BatchBuilder::new(Offset(0));
        builder.append(NOW, None, Some(&value));
        builder.build().unwrap()
    };
    let mut batches = (bytes - 80..bytes).map(with_value);
    batches.find(|batch| batch.len() == bytes).unwrap()
}

pub fn block(fill: u8) -> BytesMut {
    batch_of(BLOCK_BYTES, fill, |_| {})
}

/// The first batch of the log. At each of its inner blocks it has a valid batch, with the offset that belongs there once
/// its file is the segment of offset 2, and has a batch in each block.
fn forgery() -> BytesMut {
    batch_of(BLOCKS * BLOCK_BYTES, 0, |value| {
        // Only the number of headers follows the value.
        let value_at = BLOCKS * BLOCK_BYTES - 1 - value.len();
        for number in 1..BLOCKS - 1 {
            let mut forged = block(b'F');
            assign(&mut forged, Offset(2 + number as i64), LeaderEpoch(0));
            let at = number * BLOCK_BYTES - value_at;
            value[at..at + BLOCK_BYTES].copy_from_slice(&forged);
        }
    })
}

pub struct Busy {
    pub journal: Journal,
    pub log: Log,
    space: ReuseSpace,
}

impl Busy {
    /// A log whose active segment is full, and whose first one retention has just deleted.
    async fn new(first: BytesMut) -> Busy {
        disk::create_dir_all(Path::new(DIR)).unwrap();
        let metadata = partition_metadata::encode(topic_id("t"));
        disk::write_atomic(&path("partition.metadata"), metadata.as_bytes()).unwrap();
        for dir in Path::new(DIR).ancestors() {
            disk::sync_dir(dir).unwrap();
        }
        let space = ReuseSpace::new(None);
        let config = JournalConfig {
            file_bytes: 64 << 10,
            segment_min_batch_bytes: 2_000,
            direct_write_min_bytes: 1,
            own_write_min_batch_bytes: 2_000,
            reuse: space.clone(),
            ..lazy_journal()
        };
        let journal = Journal::open(Path::new(DATA), config).await.unwrap();
        let opened = Log::open(
            Path::new(DIR),
            Rc::new(log_config()),
            OpenState::default(),
            Some(&journal),
        );
        let log = opened.await.unwrap().0;
        produce(&log, first).await;
        produce(&log, batch_of(BLOCKS * BLOCK_BYTES, b'o', |_| {})).await;
        Busy { journal, log, space }
    }

    async fn retain(&self) {
        assert_eq!(self.log.apply_retention(NOW).unwrap().segments_removed, 1);
        settle().await;
    }

    /// A log whose active segment reuses a deleted one, and has two batches.
    pub async fn reusing() -> Busy {
        let busy = Busy::new(forgery()).await;
        busy.retain().await;
        for _ in 0..2 {
            produce(&busy.log, block(b'n')).await;
        }
        assert_eq!(size(REUSED), Some(BLOCKS * BLOCK_BYTES));
        busy
    }

    /// One round of the broker's upkeep.
    async fn maintain(&self) {
        self.log.maintain(NOW).unwrap();
        settle().await;
    }

    fn assert_no_old_block(&self) {
        let names = disk::read_dir(Path::new(DIR)).unwrap();
        assert!(
            !names.iter().any(|entry| entry.name.ends_with(".deleted")),
            "{names:?}"
        );
        assert_eq!((size(REUSED), size(LENGTH)), (Some(2 * BLOCK_BYTES), None));
        assert_eq!(self.space.waiting_bytes(), 0);
    }
}

/// Lets the tasks of the log finish what they have begun.
pub async fn settle() {
    reactor::sleep(Duration::from_secs(2)).await;
}

pub fn size(name: &str) -> Option<usize> {
    disk::stat(&path(name)).ok().map(|stat| stat.len as usize)
}

pub fn in_place(durable_by: DurableBy) -> SimDisk {
    let disk = SimDisk::new();
    disk.write_in_place(durable_by);
    disk
}

fn simulate<F: Future<Output = ()> + 'static>(test: impl FnOnce(SimDisk) -> F) {
    let disk = in_place(DurableBy::AnyFlush);
    let outcome = run(&disk, SimConfig::new(1), test(disk.clone())).unwrap();
    assert_eq!((outcome, disk.panics()), (Outcome::Done(()), Vec::new()));
}

async fn produce_unless_halted(log: &Log, batch: BytesMut) -> Option<()> {
    let info = validate(&batch, &Limits::default()).unwrap();
    let context = AppendContext {
        leader_epoch: LeaderEpoch(0),
        origin: Origin::Client,
        now: NOW,
    };
    let appended = log.append(batch, &info, &context).ok()?;
    log.commit(appended.commit_offset()).await.ok()
}

/// The batches from offset 2 on, as a start finds them.
pub fn after_a_start(disk: &SimDisk) -> Vec<Vec<u8>> {
    after_a_start_in(disk, DATA, OpenState::default())
}

pub fn after_a_start_in(disk: &SimDisk, data: &'static str, state: OpenState) -> Vec<Vec<u8>> {
    let outcome = run(disk, SimConfig::new(2), async move {
        let owner = Owner {
            topic: "t".to_owned(),
            state,
            is_compacted: false,
            is_away: false,
        };
        replay(Path::new(data), |_| Some(owner.clone())).unwrap();
        let dir = Path::new(data).join("t-0");
        let opened = Log::open(&dir, Rc::new(log_config()), state, None);
        let log = opened.await.unwrap().0;
        log.set_high_watermark(log.end_offset());
        bytes(&log)
    });
    let Ok(Outcome::Done(bytes)) = outcome else {
        panic!("no start: {outcome:?}");
    };
    let batches = Batches::new(&bytes).map(Result::unwrap);
    let new = batches.filter(|batch| batch.base_offset() >= Offset(2));
    new.map(|batch| batch.bytes().to_vec()).collect()
}

/// Cuts the power at each operation from the beginning of the reuse to its end.
#[test]
pub fn a_start_finds_all_that_was_acknowledged_and_nothing_of_the_deleted_segment() {
    let first = forgery();
    for seed in 0..16 {
        let durable_by = [DurableBy::AnyFlush, DurableBy::OwnSync][seed as usize % 2];
        let prepared_after = Rc::new(Cell::new(0));
        let mut halt_after = None;
        loop {
            let disk = in_place(durable_by);
            let acknowledged = Rc::new(Cell::new(0));
            let config = SimConfig {
                halt_after,
                ..SimConfig::new(seed)
            };
            let life = {
                let (disk, first) = (disk.clone(), first.clone());
                let (prepared_after, acknowledged) = (prepared_after.clone(), acknowledged.clone());
                async move {
                    let busy = Busy::new(first).await;
                    busy.retain().await;
                    prepared_after.set(disk.operations());
                    for count in [1, 3, 4] {
                        if count == 3 {
                            // A power cut can tear a write of two batches between them, where no zeros are.
                            append(&busy.log, block(b'n'));
                        }
                        produce_unless_halted(&busy.log, block(b'n')).await?;
                        acknowledged.set(count);
                        if count == 3 {
                            busy.journal.checkpoint().await;
                        }
                    }
                    assert_eq!(busy.journal.metrics().receipted_bytes, 3 * BLOCK_BYTES as u64);
                    busy.log.close().await.ok()
                }
            };
            let outcome = run(&disk, config, life).unwrap();
            assert!(
                outcome == Outcome::Done(Some(())) || outcome == Outcome::PowerCut,
                "{outcome:?}"
            );
            let place = format!("seed {seed}, {halt_after:?}");
            let has_old_bytes_without_length = run(&disk, SimConfig::new(3), async {
                let length = ReusedLength::parse(&disk::read(&path(LENGTH)).unwrap_or_default());
                size(REUSED) == Some(BLOCKS * BLOCK_BYTES) && length.is_none()
            });
            assert!(
                matches!(has_old_bytes_without_length, Ok(Outcome::Done(false))),
                "only zeros prevent that bytes of a deleted segment are served: {place}"
            );
            let found = after_a_start(&disk);
            let own = found.iter().take_while(|batch| batch[100] == b'n').count();
            assert!(
                own >= acknowledged.get(),
                "acknowledged records are lost: {place}"
            );
            assert_eq!(own, found.len(), "bytes of a deleted segment are served: {place}");
            let operation = match halt_after {
                None => prepared_after.get(),
                Some(HaltAfter { operation, .. }) if outcome == Outcome::PowerCut => operation + 1,
                Some(_) => break,
            };
            halt_after = Some(HaltAfter {
                halt: Halt::PowerCut,
                operation,
            });
        }
    }
}

/// Breaks in production: a power cut keeps a receipt and tears its write between two batches, and a start serves old bytes.
#[test]
pub fn a_receipt_does_not_count_for_a_torn_write() {
    let disk = in_place(DurableBy::AnyFlush);
    let machine = disk.clone();
    let outcome = run(&disk, SimConfig::new(1), async move {
        let busy = Busy::reusing().await;
        append(&busy.log, block(b'n'));
        produce(&busy.log, block(b'n')).await;
        let torn = 3 * BLOCK_BYTES;
        let segment = File::open(&path(REUSED), OpenMode::ReadWrite).unwrap();
        segment.write_all_at(&forgery()[torn..], torn as u64).unwrap();
        machine.halt(Halt::Kill);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome, Ok(Outcome::Killed)), "{outcome:?}");
    let found = after_a_start(&disk);
    assert_eq!(found.len(), 2, "bytes of a deleted segment are served");
}

#[test]
fn a_reused_segment_closes_with_exactly_its_batches() {
    // Kafka, and every tool, takes the length of a closed segment for the end of its batches.
    simulate(async |_| {
        let busy = Busy::reusing().await;
        let before = busy.journal.metrics();
        produce(&busy.log, batch_of(3_000, b'n', |_| {})).await;
        let after = busy.journal.metrics();
        assert_eq!(
            (after.entries, after.receipted_bytes),
            (before.entries, before.receipted_bytes + 3_000),
            "the journal has a receipt, and no copy"
        );
        produce(&busy.log, batch_of(200, b'n', |_| {})).await;
        assert_eq!(busy.journal.metrics().entries, before.entries + 1);
        let hot = bytes(&busy.log);
        assert_eq!(busy.log.roll(NOW).await.unwrap(), Offset(6));
        let closed = disk::read(&path(REUSED)).unwrap();
        assert!(closed == hot[BLOCKS * BLOCK_BYTES..], "{} bytes", closed.len());
        assert_eq!((size(LENGTH), busy.space.waiting_bytes()), (None, 0));
    });
}

#[test]
fn a_clean_stop_and_delete_records_free_all_old_blocks() {
    simulate(async |_| {
        let busy = Busy::reusing().await;
        busy.retain().await;
        assert_eq!(busy.space.waiting_bytes(), (2 * BLOCKS * BLOCK_BYTES) as u64);
        busy.log.close().await.unwrap();
        busy.assert_no_old_block();
    });
    simulate(async |_| {
        let busy = Busy::reusing().await;
        busy.log.delete_records_before(Offset(2)).unwrap();
        busy.retain().await;
        busy.assert_no_old_block();
    });
}

/// Breaks in production: a shutdown, or the close of an idle log, waits for a reuse that nothing ends.
#[test]
fn a_close_ends_although_its_roll_takes_another_spare() {
    for delay_us in (0..2_000).step_by(50) {
        simulate(async move |_| {
            let busy = Busy::reusing().await;
            for _ in 0..BLOCKS {
                append(&busy.log, block(b'n'));
            }
            let log = busy.log.clone();
            let retention = reactor::spawn(async move {
                reactor::sleep(Duration::from_micros(delay_us)).await;
                let _may_be_closed = log.apply_retention(NOW);
            });
            let closed = reactor::timeout(Duration::from_secs(60), busy.log.close()).await;
            assert!(matches!(closed, Ok(Ok(()))), "retention after {delay_us} us");
            retention.await;
            assert_eq!(size(LENGTH), None);
        });
    }
}

#[test]
fn a_follower_reuses_what_its_own_retention_would_delete() {
    // Its leader's retention comes first. Otherwise only a third of a cluster's writes would gain.
    for (retention_bytes, spares) in [(1, 1), (-1, 0)] {
        simulate(async move |_| {
            let busy = Busy::new(forgery()).await;
            busy.log.set_config(Rc::new(LogConfig {
                retention_bytes,
                ..log_config()
            }));
            busy.log.follow_log_start(Offset(1)).unwrap();
            busy.retain().await;
            assert_eq!(busy.space.waiting_bytes(), (spares * BLOCKS * BLOCK_BYTES) as u64);
        });
    }
}

#[test]
fn a_deleted_partition_frees_its_spares() {
    simulate(async |_| {
        let busy = Busy::reusing().await;
        busy.retain().await;
        busy.log.delete().await.unwrap();
        settle().await;
        let names: Vec<_> = disk::read_dir(Path::new(DATA)).unwrap();
        assert_eq!((names.len(), busy.space.waiting_bytes()), (1, 0), "{names:?}");
    });
}

#[test]
fn the_space_comes_back_when_the_disk_fills_or_the_log_is_idle() {
    for is_filling in [true, false] {
        simulate(async move |disk| {
            let busy = Busy::reusing().await;
            busy.retain().await;
            busy.maintain().await;
            assert_eq!(
                busy.space.waiting_bytes(),
                ((2 * BLOCKS - 2) * BLOCK_BYTES) as u64
            );
            match is_filling {
                true => disk.fill(),
                false => reactor::sleep(Duration::from_secs(60)).await,
            }
            busy.maintain().await;
            busy.assert_no_old_block();
        });
    }
}

#[test]
fn a_file_that_somebody_reads_is_not_written_over() {
    // A slow consumer, or a backup, would get the bytes of another segment.
    for is_opened_early in [true, false] {
        simulate(async move |disk| {
            let busy = Busy::new(forgery()).await;
            let open = |name| File::open(&path(name), OpenMode::Read).unwrap();
            let early = is_opened_early.then(|| open("00000000000000000000.log"));
            busy.retain().await;
            let reader = early.unwrap_or_else(|| open(SPARE));
            for _ in 0..2 {
                produce(&busy.log, block(b'n')).await;
            }
            settle().await;
            busy.assert_no_old_block();
            let mut read = vec![0; BLOCKS * BLOCK_BYTES];
            reader.read_exact_at(&mut read, 0).unwrap();
            assert!(read[100..] == forgery()[100..] && !disk.is_halted());
        });
    }
}

#[test]
fn records_that_count_in_the_page_cache_survive_a_kill_after_a_reuse() {
    // Nothing vouches for them in a reused segment, so the topic's new setting must wait for the end of the reuse.
    let disk = in_place(DurableBy::AnyFlush);
    let machine = disk.clone();
    let outcome = run(&disk, SimConfig::new(1), async move {
        let busy = Busy::reusing().await;
        busy.log.set_config(Rc::new(LogConfig {
            durability: Durability::PageCache,
            ..log_config()
        }));
        produce(&busy.log, block(b'n')).await;
        machine.halt(Halt::Kill);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome, Ok(Outcome::Killed)), "{outcome:?}");
    assert_eq!(after_a_start(&disk).len(), 3);
}
