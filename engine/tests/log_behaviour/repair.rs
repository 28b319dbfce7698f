//! A replicated log finds its damage, and takes the leader's batches in place of it.

use std::fs;

use bytes::Bytes;
use engine::batch::Batches;
use engine::log::{CleanupPolicy, Flaw, Log, LogConfig, ReadError};
use engine::recovery::{OpenState, RecoveryReport};
use engine::upkeep::{CompactError, PatchProgress, ScrubRules};
use types::{LeaderEpoch, Offset, Timestamp};

use crate::support::*;

pub const RULES: ScrubRules = ScrubRules {
    interval_ms: 1000,
    bytes_per_second: 0.0,
};
const END: Offset = Offset(40);
const CLEAN: OpenState = OpenState {
    clean: true,
    recovery_point: Some(END),
    log_start: Some(Offset::ZERO),
    cleaned: None,
};

/// The closed log of a leader, with one record in each batch, and the names of its segments.
async fn written() -> (Fixture, Vec<String>) {
    let fixture = Fixture::new();
    let log = fixture.open(small_config()).await;
    for _ in 0..END.0 {
        produce(&log, batch(1, NOW.0, 100)).await;
    }
    log.close().await.unwrap();
    let mut names = fixture.names();
    names.retain(|name| name.ends_with(".log"));
    names.sort();
    assert!(names.len() >= 4, "{names:?}");
    (fixture, names)
}

/// A replica of the log, in which `change` has altered one segment.
async fn damaged(
    leader: &Fixture,
    name: &str,
    start: OpenState,
    change: fn(&mut Vec<u8>),
) -> (Fixture, Log, RecoveryReport) {
    let fixture = leader.copy();
    let mut bytes = fs::read(fixture.path(name)).unwrap();
    change(&mut bytes);
    fs::write(fixture.path(name), bytes).unwrap();
    let (log, report) = fixture.open_with(small_config(), start).await;
    log.set_replicated(true);
    (fixture, log, report)
}

fn batch_bytes(segment: &[u8]) -> usize {
    Batches::new(segment).next().unwrap().unwrap().size_bytes()
}

fn base_of(name: &str) -> Offset {
    Offset(name.trim_end_matches(".log").parse().unwrap())
}

/// Gives the patch one batch of the leader at a time.
pub async fn patch(log: &Log, leader: &Log) -> PatchProgress {
    let mut patch = log.begin_patch().expect("a patch");
    loop {
        let slice = leader
            .read(patch.next_offset(), 1, leader.end_offset(), true)
            .unwrap();
        match log
            .write_patch(&mut patch, Bytes::from(bytes_of(&slice.pieces)))
            .await
            .unwrap()
        {
            PatchProgress::Incomplete => {}
            done => return done,
        }
    }
}

/// Breaks in production: a repair leaves other bytes than the leader has, or costs the records behind the damage.
#[test]
fn a_patch_restores_the_bytes_of_the_leader() {
    let changes: [fn(&mut Vec<u8>); 5] = [
        |bytes| bytes[100] ^= 1,
        |bytes| bytes[10] ^= 1,
        |bytes| bytes.truncate(batch_bytes(bytes) + 30),
        |bytes| bytes.truncate(2 * batch_bytes(bytes)),
        |bytes| bytes.clear(),
    ];
    run(async {
        let (original, names) = written().await;
        let (leader, _) = original.open_with(small_config(), CLEAN).await;
        for (number, change) in changes.into_iter().enumerate() {
            let (fixture, log, _) = damaged(&original, &names[1], CLEAN, change).await;
            assert_eq!(
                log.scrub(NOW, RULES).await.unwrap().ranges_found,
                1,
                "change {number}"
            );
            let has_bytes = matches!(log.first_flaw(), Some(Flaw::BadRange(_)));
            log.keep_bad_ranges().await;
            assert_eq!(
                patch(&log, &leader).await,
                PatchProgress::Complete,
                "change {number}"
            );
            assert_eq!(
                (log.first_flaw(), rows(&log)),
                (None, rows(&leader)),
                "change {number}"
            );
            assert_eq!(
                fs::read(fixture.path(&names[1])).unwrap(),
                fs::read(original.path(&names[1])).unwrap()
            );
            let has = |suffix| fixture.names().iter().any(|name| name.ends_with(suffix));
            assert_eq!(
                (has(".damaged"), has(".quarantine")),
                (has_bytes, false),
                "change {number}"
            );
        }
    });
}

/// Breaks in production: records that another replica has supplied stay unreadable, because their range is too long for one patch.
#[test]
fn an_incomplete_patch_shortens_the_range() {
    run(async {
        let (original, names) = written().await;
        let (leader, _) = original.open_with(small_config(), CLEAN).await;
        let (_fixture, log, _) = damaged(&original, &names[1], CLEAN, |bytes| {
            let second = batch_bytes(bytes);
            [100, second + 100].into_iter().for_each(|at| bytes[at] ^= 1);
        })
        .await;
        log.scrub(NOW, RULES).await.unwrap();
        let base = base_of(&names[1]);
        assert_eq!(log.first_flaw(), Some(Flaw::BadRange(base..base.next().next())));
        let mut patch = log.begin_patch().unwrap();
        let first = bytes_of(&leader.read(base, 1, END, true).unwrap().pieces);
        let progress = log.write_patch(&mut patch, first.into()).await.unwrap();
        assert_eq!(progress, PatchProgress::Incomplete);
        log.end_patch(patch).await.unwrap();
        assert_eq!(
            log.first_flaw(),
            Some(Flaw::BadRange(base.next()..base.next().next()))
        );
    });
}

/// Breaks in production: the leader's batches of another history overwrite intact ones behind the range.
#[test]
fn batches_of_another_size_are_no_patch() {
    run(async {
        let (original, names) = written().await;
        let other = Fixture::new();
        let leader = other.open(small_config()).await;
        for _ in 0..END.0 {
            produce(&leader, batch(1, NOW.0, 120)).await;
        }
        let (fixture, log, _) = damaged(&original, &names[1], CLEAN, |bytes| bytes[100] ^= 1).await;
        let before = fs::read(fixture.path(&names[1])).unwrap();
        log.scrub(NOW, RULES).await.unwrap();
        assert_eq!(patch(&log, &leader).await, PatchProgress::Mismatch);
        assert_eq!(fs::read(fixture.path(&names[1])).unwrap(), before);
    });
}

/// Breaks in production: consumers skip the records of a shortened segment without an error, or a topic that was compacted in the
/// past becomes unreadable.
#[test]
fn a_gap_stops_readers_until_it_is_accepted() {
    run(async {
        let (original, names) = written().await;
        let (fixture, log, _) = damaged(&original, &names[1], CLEAN, |bytes| {
            bytes.truncate(batch_bytes(bytes))
        })
        .await;
        let gap = base_of(&names[1]).next()..base_of(&names[2]);
        assert!(matches!(
            log.read(gap.start, 1, END, true),
            Err(ReadError::Damaged { .. })
        ));
        log.verify_suspect(NOW).await.unwrap();
        assert_eq!(log.first_flaw(), Some(Flaw::Gap(gap.clone())));

        log.accept_gaps();
        log.close().await.unwrap();
        let (log, _) = fixture.open_with(small_config(), CLEAN).await;
        log.set_replicated(true);
        assert_eq!(log.scrub(NOW, RULES).await.unwrap().ranges_found, 0);
        assert_eq!(
            log.read(gap.start, 1, END, true).unwrap().next_offset,
            gap.end.next()
        );
    });
}

/// Breaks in production: a quiet partition has only an active segment, and nobody notices its damage for a week.
#[test]
fn an_active_segment_with_damage_is_closed_and_quarantined() {
    run(async {
        let (original, names) = written().await;
        let active = names.last().unwrap();
        let (_fixture, log, _) = damaged(&original, active, CLEAN, |bytes| bytes[100] ^= 1).await;
        log.set_replicated(false);
        assert_eq!(log.scrub(NOW, RULES).await.unwrap().ranges_found, 0);
        log.set_replicated(true);
        log.scrub(Timestamp(NOW.0 + 1), RULES).await.unwrap();
        assert_eq!(
            log.first_flaw(),
            Some(Flaw::BadRange(base_of(active)..base_of(active).next()))
        );
        assert_eq!(log.segment_count(), names.len() + 1);
    });
}

/// Breaks in production: a replica with a wrong epoch tells its followers to truncate committed records.
#[test]
fn a_flipped_leader_epoch_is_found_and_stays_readable() {
    run(async {
        let (original, names) = written().await;
        let (_fixture, log, _) = damaged(&original, &names[1], CLEAN, |bytes| bytes[14] ^= 1).await;
        log.scrub(NOW, RULES).await.unwrap();
        assert_eq!(log.first_flaw(), Some(Flaw::FalseEpoch(base_of(&names[1]))));
        assert_eq!(rows(&log).len() as i64, END.0);
    });
}

/// Breaks in production: a follower truncates its tail before the repair of a false epoch, which then finds an intact log.
#[test]
fn a_false_epoch_is_known_until_its_batch_is_truncated() {
    run(async {
        let (original, names) = written().await;
        let (_fixture, log, _) = damaged(&original, &names[1], CLEAN, |bytes| bytes[14] ^= 1).await;
        let offset = base_of(&names[1]);
        log.scrub(NOW, RULES).await.unwrap();
        log.truncate(offset.next()).await.unwrap();
        assert_eq!(log.first_flaw(), Some(Flaw::FalseEpoch(offset)));
        log.truncate(offset).await.unwrap();
        produce(&log, batch(1, NOW.0, 100)).await;
        assert_eq!(log.first_flaw(), None);
    });
}

/// Appends as many batches as [`written`] does, in another epoch.
async fn continue_in(fixture: &Fixture, epoch: LeaderEpoch) {
    let log = fixture.open(small_config()).await;
    let mut context = context();
    context.leader_epoch = epoch;
    for _ in 0..END.0 {
        let (bytes, info) = validated(batch(1, NOW.0, 100));
        log.append(bytes, &info, &context).unwrap();
        commit_all(&log).await;
    }
    log.close().await.unwrap();
}

/// Breaks in production: a partition is restored from a copy that was taken before its latest epoch was in the checkpoint. As the
/// leader, the replica reports a wrong end of the epoch before.
#[test]
fn an_outdated_epoch_checkpoint_is_completed() {
    run(async {
        let (original, names) = written().await;
        continue_in(&original, LeaderEpoch(2)).await;
        let checkpoint = original.path("leader-epoch-checkpoint");
        let outdated = fs::read(&checkpoint).unwrap();
        continue_in(&original, LeaderEpoch(3)).await;
        let complete = fs::read_to_string(&checkpoint).unwrap();
        fs::write(&checkpoint, outdated).unwrap();
        let end = 3 * END.0;
        let rolled = original.copy();
        fs::write(rolled.path(&format!("{end:020}.log")), []).unwrap();

        for copy in [&original, &rolled] {
            for (clean, point) in [(true, end), (false, end), (false, end - 5), (true, 1000)] {
                let start = OpenState {
                    clean,
                    recovery_point: Some(Offset(point)),
                    ..CLEAN
                };
                // The flipped epoch of an old batch must not replace the entries behind it.
                let (fixture, _log, _) = damaged(copy, &names[1], start, |bytes| bytes[14] ^= 1).await;
                let found = fs::read_to_string(fixture.path("leader-epoch-checkpoint")).unwrap();
                assert_eq!(found, complete, "{start:?}");
            }
        }
    });
}

/// Breaks in production: a small log has no epoch checkpoint, and adopts a flipped bit. An only replica then rejects all appends.
#[test]
fn rebuilt_epochs_leave_out_one_that_the_next_batch_contradicts() {
    run(async {
        let (original, names) = written().await;
        fs::write(original.path("leader-epoch-checkpoint"), []).unwrap();
        for name in &names[..2] {
            let (_fixture, log, _) = damaged(&original, name, CLEAN, |bytes| bytes[14] ^= 1).await;
            assert_eq!(log.latest_epoch(), Some(context().leader_epoch));
            log.scrub(NOW, RULES).await.unwrap();
            assert_eq!(log.first_flaw(), Some(Flaw::FalseEpoch(base_of(name))));
        }
    });
}

/// Breaks in production: one flipped bit makes a good checkpoint look outdated. An only replica then rejects all appends.
#[test]
fn a_flipped_epoch_of_the_last_batch_is_not_adopted() {
    run(async {
        let (original, names) = written().await;
        let (_fixture, log, _) = damaged(&original, names.last().unwrap(), CLEAN, |bytes| {
            let last = bytes.len() - batch_bytes(bytes);
            bytes[last + 14] ^= 1;
        })
        .await;
        assert_eq!(log.latest_epoch(), Some(context().leader_epoch));
    });
}

/// Breaks in production: a flipped bit lowers the offset of a batch, and a consumer at that batch skips it without an error.
#[test]
fn a_read_does_not_skip_a_batch_whose_offset_falls() {
    run(async {
        let (original, names) = written().await;
        let first: fn(&mut Vec<u8>) = |bytes| bytes[7] -= 1;
        let second: fn(&mut Vec<u8>) = |bytes| {
            let at = batch_bytes(bytes);
            bytes[at + 7] -= 1;
        };
        let base = base_of(&names[1]);
        for (offset, lower) in [(base, first), (base.next(), second)] {
            let (_fixture, log, _) = damaged(&original, &names[1], CLEAN, lower).await;
            let read = log.read(offset, 1, END, true);
            assert!(matches!(read, Err(ReadError::Damaged { .. })), "{read:?}");
            assert!(log.has_suspect());
            let after = log.read(offset.next(), 1, END, true).unwrap();
            assert_eq!(after.next_offset, offset.next().next());
        }
    });
}

/// Breaks in production: a flipped bit raises an offset, so the damaged log looks the longest and is elected.
#[test]
fn recovery_keeps_no_batch_whose_offset_the_next_one_contradicts() {
    run(async {
        let (original, names) = written().await;
        let crashed = OpenState::default();
        let (_fixture, log, _) = damaged(&original, &names[2], crashed, |bytes| bytes[6] ^= 1).await;
        assert_eq!(log.end_offset(), base_of(&names[2]));
    });
}

/// Breaks in production: a leader without its first segment raises the log start of all replicas.
#[test]
fn recovery_names_the_offsets_of_a_vanished_segment() {
    run(async {
        let (original, names) = written().await;
        for (at, clean) in [(0, true), (0, false), (1, true), (1, false)] {
            let fixture = original.copy();
            fs::remove_file(fixture.path(&names[at])).unwrap();
            let (_, report) = fixture
                .open_with(small_config(), OpenState { clean, ..CLEAN })
                .await;
            assert_eq!(
                report.missing,
                Some(base_of(&names[at])..base_of(&names[at + 1])),
                "{at} {clean}"
            );
        }
        assert_eq!(original.open_with(small_config(), CLEAN).await.1.missing, None);
    });
}

/// Breaks in production: each crash after a retention makes a replica fetch its whole log again, or takes an only replica offline.
#[test]
fn segments_that_retention_has_removed_are_not_missing_after_a_crash() {
    run(async {
        let (fixture, names) = written().await;
        let config = LogConfig {
            retention_bytes: 2500,
            ..small_config()
        };
        let (log, _) = fixture.open_with(config, CLEAN).await;
        log.set_high_watermark(END);
        assert!(retain(&log, NOW.0).await > 0 && log.start_offset() >= base_of(&names[1]));
        let crashed = OpenState {
            clean: false,
            ..CLEAN
        };
        assert_eq!(
            fixture.copy().open_with(small_config(), crashed).await.1.missing,
            None
        );
    });
}

/// Breaks in production: an operator restarts a broker that waits for a leader, and its damaged log then counts as intact.
#[test]
fn notes_about_damage_survive_a_restart() {
    run(async {
        let (fixture, _) = written().await;
        for (is_torn, refetch) in [
            (true, Some(Offset(3)..Offset(9))),
            (true, Some(Offset(0)..END)),
            (false, None),
        ] {
            let (log, _) = fixture.open_with(small_config(), CLEAN).await;
            log.set_torn(is_torn);
            log.set_pending_refetch(refetch.clone()).await;
            let (log, _) = fixture.copy().open_with(small_config(), CLEAN).await;
            assert_eq!((log.is_torn(), log.pending_refetch()), (is_torn, refetch));
        }
    });
}

fn compacted() -> LogConfig {
    LogConfig {
        cleanup_policy: CleanupPolicy::COMPACT,
        min_cleanable_dirty_ratio: 0.0,
        ..small_config()
    }
}

async fn open_compacted(fixture: &Fixture) -> Log {
    let (log, _) = fixture.open_with(compacted(), CLEAN).await;
    log.set_replicated(true);
    log.set_high_watermark(END);
    log
}

/// Breaks in production: a compacted topic loses keys without a sign, or the gaps of Kafka's cleaner count as damage.
#[test]
fn a_compacted_log_misses_only_offsets_that_it_has_seen() {
    run(async {
        let (fixture, names) = written().await;
        let first = fs::read(fixture.path(&names[0])).unwrap();
        fs::write(fixture.path(&names[0]), &first[..batch_bytes(&first)]).unwrap();
        let log = open_compacted(&fixture).await;
        assert_eq!(log.scrub(NOW, RULES).await.unwrap().ranges_found, 0);
        log.close().await.unwrap();

        let intact = fixture.copy();
        let log = open_compacted(&intact).await;
        log.compact(NOW).await.unwrap().unwrap();
        assert_eq!(log.scrub(NOW, RULES).await.unwrap().ranges_found, 0);

        for kind in [".log", ".index", ".timeindex"] {
            fs::remove_file(fixture.path(&names[2].replace(".log", kind))).unwrap();
        }
        let gap = base_of(&names[2])..base_of(&names[3]);
        let log = open_compacted(&fixture).await;
        assert!(matches!(
            log.read(gap.start, 1, END, true),
            Err(ReadError::Damaged { .. })
        ));
        assert!(matches!(
            log.compact(NOW).await,
            Err(CompactError::Damaged { .. })
        ));
        assert_eq!(log.first_flaw(), Some(Flaw::Gap(gap.clone())));
        log.accept_gaps();
        assert_eq!(log.compact(NOW).await.unwrap().unwrap().cleaned_to, gap.end);
    });
}

/// Breaks in production: the only replica of a compacted topic loses a segment, and replaces the copy in the bucket that still has it.
#[test]
fn an_only_replica_tells_a_vanished_segment_from_compaction() {
    run(async {
        let fixture = Fixture::new();
        let log = fixture.open(compacted()).await;
        for _ in 0..END.0 {
            produce(&log, batch(1, NOW.0, 100)).await;
        }
        let (crashed, segments) = (fixture.copy(), log.segments_from(Offset::ZERO));
        log.compact(NOW).await.unwrap().unwrap();
        assert_eq!(log.find_vanished_segment().await, None);

        // A damaged header must not take the whole log offline.
        let (flipped, name) = (crashed.copy(), format!("{:020}.log", segments[1].base_offset.0));
        let mut bytes = fs::read(flipped.path(&name)).unwrap();
        let last = bytes.len() - batch_bytes(&bytes);
        bytes[last + 16] ^= 1;
        fs::write(flipped.path(&name), bytes).unwrap();
        let (damaged, _) = flipped.open_with(compacted(), CLEAN).await;
        assert_eq!(damaged.find_vanished_segment().await, None);

        let lost = segments[1].base_offset..segments[1].end;
        for kind in ["log", "index", "timeindex"] {
            fs::remove_file(crashed.path(&format!("{:020}.{kind}", lost.start.0))).unwrap();
        }
        for clean in [false, true] {
            let (log, _) = crashed.open_with(compacted(), OpenState { clean, ..CLEAN }).await;
            assert_eq!(log.find_vanished_segment().await, Some(lost.clone()));
            log.close().await.unwrap();
        }
    });
}

/// Breaks in production: a consumer skips all records up to a raised offset, or compaction keeps the old value that has it.
#[test]
fn a_flipped_base_offset_is_neither_served_nor_compacted() {
    run(async {
        let (original, names) = written().await;
        let intact = fs::read(original.path(&names[1])).unwrap();
        let (base, size) = (base_of(&names[1]), batch_bytes(&intact));
        for number in [0, 4, intact.len() / size - 1] {
            for bit in [0, 2, 9, 63] {
                let (fixture, mut bytes) = (original.copy(), intact.clone());
                bytes[number * size + 7 - bit / 8] ^= 1 << (bit % 8);
                fs::write(fixture.path(&names[1]), bytes).unwrap();
                let log = open_compacted(&fixture).await;
                // The first reader may fail only during the send. Its retry gets an error.
                if let Ok(slice) = log.read(base, u32::MAX, END, true) {
                    let sent = reactor::SendChunk::gather(&slice.pieces).await;
                    assert!(sent.is_err(), "batch {number}, bit {bit}");
                }
                let read = log.read(base, u32::MAX, END, true);
                assert!(
                    matches!(read, Err(ReadError::Damaged { .. })),
                    "batch {number}, bit {bit}"
                );
                assert!(matches!(
                    log.compact(NOW).await,
                    Err(CompactError::Damaged { .. })
                ));
                let offset = base.saturating_add(number as i64);
                assert_eq!(log.first_flaw(), Some(Flaw::BadRange(offset..offset.next())));
            }
        }
    });
}

/// Breaks in production: a new replica rejects the batch for lost offsets, or its epochs differ from the leader's afterwards.
#[test]
fn empty_batches_keep_the_offsets_and_epochs_of_a_lost_range() {
    run(async {
        let (original, _) = written().await;
        continue_in(&original, LeaderEpoch(2)).await;
        let (leader, copy) = (original.open(small_config()).await, Fixture::new());
        let follower = copy.open(small_config()).await;
        for expected in [(END, LeaderEpoch(0)), (Offset(50), LeaderEpoch(2))] {
            let batch = leader.empty_batch(follower.end_offset()..Offset(50)).unwrap();
            follower.append_as_follower(batch[..].into(), NOW).unwrap();
            assert_eq!(
                (follower.end_offset(), follower.latest_epoch().unwrap()),
                expected
            );
        }
        assert!(rows(&follower).is_empty());
    });
}
