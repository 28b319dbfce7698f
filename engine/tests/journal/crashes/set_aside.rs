//! The segment of one log cannot be opened, while another log takes more than the journal's ring holds.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::batch::{Limits, Origin, validate};
use engine::format::partition_metadata;
use engine::journal::{Journal, JournalConfig};
use engine::log::{AppendContext, Log};
use engine::recovery::{OpenState, Owner, replay};
use engine::segment::OpenError;
use reactor::disk;
use reactor::sim::{Halt, HaltAfter, Outcome, SimConfig, SimDisk, run};
use types::{LeaderEpoch, Offset, TopicIdPartition};

use crate::support::{NOW, batch, bytes, config, offsets, partition, small_journal, topic_id};

const LOG_DIR: &str = "/data";
const BAD: &str = "bad";
const GOOD: &str = "good";

/// On the simulated clock. Longer than any step of these tests, unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(600);

fn dir(topic: &str) -> PathBuf {
    Path::new(LOG_DIR).join(format!("{topic}-0"))
}

fn segment() -> PathBuf {
    dir(BAD).join("00000000000000000000.log")
}

fn hidden() -> PathBuf {
    Path::new(LOG_DIR).join("hidden")
}

fn make_dir(topic: &str) {
    disk::create_dir_all(&dir(topic)).unwrap();
    let metadata = partition_metadata::encode(topic_id(topic));
    disk::write_atomic(&dir(topic).join("partition.metadata"), metadata.as_bytes()).unwrap();
    for dir in dir(topic).ancestors() {
        disk::sync_dir(dir).unwrap();
    }
}

/// Replaces the segment by a directory, so that it cannot be opened by its name.
fn obstruct() {
    disk::rename(&segment(), &hidden()).unwrap();
    disk::create_dir_all(&segment()).unwrap();
    disk::sync_dir(&dir(BAD)).unwrap();
    disk::sync_dir(Path::new(LOG_DIR)).unwrap();
}

fn mend() {
    disk::remove_dir_all(&segment()).unwrap();
    disk::rename(&hidden(), &segment()).unwrap();
    disk::sync_dir(&dir(BAD)).unwrap();
    disk::sync_dir(Path::new(LOG_DIR)).unwrap();
}

async fn open(topic: &str, start: OpenState, journal: &Journal) -> Result<Log, OpenError> {
    let (log, _) = Log::open(&dir(topic), Rc::new(config()), start, Some(journal)).await?;
    log.set_high_watermark(log.end_offset());
    Ok(log)
}

/// End offsets of the acknowledged records. They remain valid if the machine halts in the middle.
#[derive(Clone, Default)]
struct Acknowledged {
    bad: Cell<i64>,
    good: Cell<i64>,
    /// Number of disk operations before the segment was hidden.
    obstructed_at: Cell<u64>,
}

async fn take(log: &Log, records: usize, bytes: usize, acknowledged: &Cell<i64>) {
    let batch = batch(records, bytes, None);
    let info = validate(&batch, &Limits::default()).unwrap();
    let context = AppendContext {
        leader_epoch: LeaderEpoch(0),
        origin: Origin::Client,
        now: NOW,
    };
    let appended = unless_halted(log.append(batch, &info, &context)).await;
    let commit = log.commit(appended.commit_offset());
    let committed = reactor::timeout(TIMEOUT, commit).await.expect("the shard hangs");
    unless_halted(committed).await;
    log.set_high_watermark(log.committed_offset());
    acknowledged.set(log.end_offset().0);
}

/// A machine that halts rejects every operation until the next turn, which never comes.
async fn unless_halted<T, E: std::fmt::Debug>(result: Result<T, E>) -> T {
    if result.is_err() {
        reactor::yield_now().await;
    }
    result.unwrap()
}

/// A ring of 21 frames, small because the test halts the machine at every operation. The first checkpoint comes after
/// eight.
fn ring() -> JournalConfig {
    JournalConfig {
        file_bytes: 32 << 10,
        group_bytes_max: 8 << 10,
        checkpoint_bytes: 32 << 10,
        ..small_journal()
    }
}

/// Writes more frames than the ring holds.
async fn fill(log: &Log, acknowledged: &Cell<i64>) {
    for _ in 0..25 {
        take(log, 1, 3000, acknowledged).await;
    }
}

async fn first_life(disk: SimDisk, acknowledged: Rc<Acknowledged>) -> Journal {
    [BAD, GOOD].into_iter().for_each(make_dir);
    let journal = Journal::open(Path::new(LOG_DIR), ring()).await.unwrap();
    let bad = open(BAD, OpenState::default(), &journal).await.unwrap();
    let good = open(GOOD, OpenState::default(), &journal).await.unwrap();
    take(&bad, 3, 100, &acknowledged.bad).await;
    bad.sync().await.unwrap();
    bad.release_files();
    // These records are only in the journal and in memory.
    for _ in 0..3 {
        take(&bad, 2, 100, &acknowledged.bad).await;
    }
    assert_eq!(bad.open_file_count(), 0);
    obstruct();
    acknowledged.obstructed_at.set(disk.operations());
    fill(&good, &acknowledged.good).await;
    assert!(bad.is_set_aside(), "{:?}", bad.fault());
    drop(bad);
    let error = open(BAD, OpenState::default(), &journal).await.err();
    assert!(error.is_some(), "its segment is still gone");
    fill(&good, &acknowledged.good).await;
    assert_eq!(journal.fault(), None);
    journal
}

fn owner(partition: TopicIdPartition) -> Option<Owner> {
    let topic = [BAD, GOOD]
        .into_iter()
        .find(|topic| topic_id(topic) == partition.topic_id)?;
    Some(Owner {
        topic: topic.to_owned(),
        state: OpenState::default(),
        is_compacted: false,
        is_away: !disk::exists(&dir(topic)),
    })
}

/// A start after the machine halted. `is_mended`: the segment of the log that was set aside can be opened again.
async fn start(acknowledged: &Acknowledged, is_mended: bool) {
    let replayed = unless_halted(replay(Path::new(LOG_DIR), owner)).await;
    assert_eq!(replayed.batches_without_place, 0);
    let journal = unless_halted(Journal::open(Path::new(LOG_DIR), ring()).await).await;
    let state = |topic| OpenState {
        recovery_point: replayed.ends.get(&partition(topic)).copied(),
        ..OpenState::default()
    };
    let good = unless_halted(open(GOOD, state(GOOD), &journal).await).await;
    expect_whole(&good, &acknowledged.good);
    let bad = open(BAD, state(BAD), &journal).await;
    if is_mended {
        let bad = unless_halted(bad).await;
        expect_whole(&bad, &acknowledged.bad);
        take(&bad, 1, 100, &acknowledged.bad).await;
        expect_whole(&bad, &acknowledged.bad);
    } else {
        assert!(bad.is_err(), "its segment is still gone");
        fill(&good, &acknowledged.good).await;
    }
}

fn expect_whole(log: &Log, acknowledged: &Cell<i64>) {
    let (end, acknowledged) = (log.end_offset(), Offset(acknowledged.get()));
    assert!(
        end >= acknowledged,
        "{}: ends at {end}, acknowledged {acknowledged}",
        log.partition()
    );
    assert_eq!(offsets(&bytes(log)), (0..log.end_offset().0).collect::<Vec<_>>());
}

/// Returns `false` if the machine halted before the end.
fn live(disk: &SimDisk, halt_after: Option<HaltAfter>) -> (Rc<Acknowledged>, bool) {
    let acknowledged = Rc::new(Acknowledged::default());
    let config = SimConfig {
        halt_after,
        ..SimConfig::new(11)
    };
    let outcome = run(disk, config, first_life(disk.clone(), acknowledged.clone())).unwrap();
    (acknowledged, matches!(outcome, Outcome::Done(_)))
}

/// Each restart needs its own seed, because random ids distinguish the journals.
fn restart(disk: &SimDisk, seed: u64, acknowledged: &Acknowledged, is_mended: bool) {
    let outcome = run(disk, SimConfig::new(seed), async {
        if is_mended {
            mend();
        }
        start(acknowledged, is_mended).await;
    });
    assert!(matches!(outcome.unwrap(), Outcome::Done(())));
}

/// Breaks in production: one unreadable file stops every partition of its shard, or the next start. Or its own
/// acknowledged records are gone when it can be read again.
#[test]
fn a_log_without_its_segment_costs_only_itself_and_loses_nothing() {
    let disk = SimDisk::new();
    let before = disk.operations();
    let (acknowledged, is_done) = live(&disk, None);
    assert!(is_done);
    let operations = acknowledged.obstructed_at.get() - before..disk.operations() - before;
    assert!(operations.end - operations.start > 100, "{operations:?}");
    for (operation, halt) in operations.zip([Halt::PowerCut, Halt::Kill].into_iter().cycle()) {
        let disk = SimDisk::new();
        let (acknowledged, is_done) = live(&disk, Some(HaltAfter { halt, operation }));
        assert!(!is_done, "operation {operation}");
        restart(&disk.fork(), 12, &Acknowledged::clone(&acknowledged), true);
        restart(&disk, 13, &acknowledged, false);
        restart(&disk, 14, &acknowledged, true);
    }
}

/// Breaks in production: the partition stays offline until the next start, or that start restores records that were
/// truncated since.
#[test]
fn a_log_takes_its_records_back_as_soon_as_its_segment_can_be_opened() {
    let disk = SimDisk::new();
    let machine = disk.clone();
    let acknowledged = Rc::new(Acknowledged::default());
    let of_first_life = acknowledged.clone();
    let outcome = run(&disk, SimConfig::new(11), async move {
        let acknowledged = of_first_life;
        let journal = first_life(machine.clone(), acknowledged.clone()).await;
        mend();
        let bad = open(BAD, OpenState::default(), &journal).await.unwrap();
        expect_whole(&bad, &acknowledged.bad);
        let end = bad.truncate(Offset(5)).await.unwrap();
        acknowledged.bad.set(end.0);
        machine.halt(Halt::PowerCut);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome.unwrap(), Outcome::PowerCut));
    let end = acknowledged.bad.get();
    let outcome = run(&disk, SimConfig::new(12), async {
        start(&acknowledged, true).await
    });
    assert!(matches!(outcome.unwrap(), Outcome::Done(())));
    assert_eq!(acknowledged.bad.get(), end + 1, "one more was appended");
}

/// Breaks in production: power fails while the records move back into their log, and they are lost from both places.
#[test]
fn records_on_their_way_back_outlive_a_power_cut() {
    let crashed = SimDisk::new();
    let (acknowledged, _) = live(&crashed, None);
    let outcome = run(&crashed, SimConfig::new(12), async { mend() });
    assert!(matches!(outcome.unwrap(), Outcome::Done(())));
    for operation in 0.. {
        let disk = crashed.fork();
        let config = SimConfig {
            halt_after: Some(HaltAfter {
                halt: Halt::PowerCut,
                operation,
            }),
            ..SimConfig::new(13)
        };
        let acknowledged = Acknowledged::clone(&acknowledged);
        let outcome = run(&disk, config, start(&acknowledged, true)).unwrap();
        if matches!(outcome, Outcome::Done(())) {
            assert!(operation > 20, "a start is many operations: {operation}");
            return;
        }
        let again = run(&disk, SimConfig::new(14), start(&acknowledged, true)).unwrap();
        assert!(
            matches!(again, Outcome::Done(())),
            "cut off at operation {operation}"
        );
    }
}

/// Breaks in production: a directory was missing when the broker started after a crash. It is put back, and its latest
/// records are missing.
#[test]
fn a_directory_that_is_put_back_after_a_start_gets_its_latest_records() {
    let disk = SimDisk::new();
    let machine = disk.clone();
    let acknowledged = Rc::new(Acknowledged::default());
    let of_first_life = acknowledged.clone();
    let outcome = run(&disk, SimConfig::new(11), async move {
        make_dir(BAD);
        let journal = Journal::open(Path::new(LOG_DIR), ring()).await.unwrap();
        let log = open(BAD, OpenState::default(), &journal).await.unwrap();
        take(&log, 3, 100, &of_first_life.bad).await;
        machine.halt(Halt::PowerCut);
        std::future::pending::<()>().await;
    });
    assert!(matches!(outcome.unwrap(), Outcome::PowerCut));
    let outcome = run(&disk, SimConfig::new(12), async {
        disk::rename(&dir(BAD), &hidden()).unwrap();
        for _ in 0..2 {
            replay(Path::new(LOG_DIR), owner).unwrap();
        }
        assert!(!disk::exists(&dir(BAD)), "nobody makes it anew");
        disk::rename(&hidden(), &dir(BAD)).unwrap();
        let journal = Journal::open(Path::new(LOG_DIR), ring()).await.unwrap();
        let log = open(BAD, OpenState::default(), &journal).await.unwrap();
        expect_whole(&log, &acknowledged.bad);
    });
    assert!(matches!(outcome.unwrap(), Outcome::Done(())));
}

/// Breaks in production: a partition comes back to a broker, or its directory was removed. Its new log begins with the
/// last records of the old one.
#[test]
fn a_partition_that_is_begun_anew_takes_no_records_back() {
    let disk = SimDisk::new();
    let machine = disk.clone();
    let outcome = run(&disk, SimConfig::new(11), async move {
        let journal = first_life(machine, Rc::default()).await;
        disk::remove_dir_all(&dir(BAD)).unwrap();
        make_dir(BAD);
        let bad = open(BAD, OpenState::default(), &journal).await.unwrap();
        assert_eq!(bad.end_offset(), Offset(0));
    });
    assert!(matches!(outcome.unwrap(), Outcome::Done(())));
}

/// Breaks in production: a disk is unmounted under a running broker. A new directory in its mount point hides that the
/// disk is gone.
#[test]
fn nothing_is_put_aside_on_a_disk_that_was_taken_away() {
    let disk = SimDisk::new();
    let outcome = run(&disk, SimConfig::new(11), async {
        [BAD, GOOD].into_iter().for_each(make_dir);
        let journal = Journal::open(Path::new(LOG_DIR), ring()).await.unwrap();
        let log = open(BAD, OpenState::default(), &journal).await.unwrap();
        take(&log, 3, 100, &Cell::default()).await;
        log.sync().await.unwrap();
        log.release_files();
        take(&log, 3, 100, &Cell::default()).await;
        disk::rename(Path::new(LOG_DIR), Path::new("/elsewhere")).unwrap();
        reactor::sleep(Duration::from_secs(60)).await;
        assert!(!disk::exists(Path::new(LOG_DIR)));
    });
    assert!(matches!(outcome.unwrap(), Outcome::Done(())));
}
