use super::*;
use crate::format::EpochCache;

struct TestLog {
    start: i64,
    local_start: i64,
    durable: i64,
    end: i64,
    epochs: EpochCache,
    purge: Option<Purge>,
}

impl FollowerLog for TestLog {
    fn start_offset(&self) -> Offset {
        Offset(self.start)
    }
    fn local_start_offset(&self) -> Offset {
        Offset(self.local_start)
    }
    fn end_offset(&self) -> Offset {
        Offset(self.end)
    }
    fn durable_offset(&self) -> Offset {
        Offset(self.durable)
    }
    fn latest_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.latest().map(|entry| entry.epoch)
    }
    fn last_record_epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.epoch_before(Offset(self.end))
    }
    fn end_of_epoch(&self, epoch: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        self.epochs.end_offset_of(epoch, Offset(self.end))
    }
    fn last_purge(&self) -> Option<Purge> {
        self.purge
    }
}

fn test_log(start: i64, end: i64, epochs: &[(i32, i64)]) -> TestLog {
    let mut cache = EpochCache::default();
    for (epoch, offset) in epochs {
        cache.assign(LeaderEpoch(*epoch), Offset(*offset));
    }
    TestLog {
        start,
        local_start: start,
        durable: end,
        end,
        epochs: cache,
        purge: None,
    }
}

fn answer() -> FetchedPartition {
    FetchedPartition {
        refusal: None,
        high_watermark: Offset(7),
        log_start: Offset(0),
        diverging: None,
        first_batch: None,
        tiered: None,
        purge: None,
        cleaned: Offset(0),
    }
}

fn purge((below, id): (i64, u64)) -> Purge {
    let below = Offset(below);
    Purge { below, id }
}

fn tiered(end: i64, fetched: FetchedPartition) -> FetchedPartition {
    let tiered = Some(Tiered {
        end: Offset(end),
        is_copy_disabled: false,
    });
    FetchedPartition { tiered, ..fetched }
}

/// Breaks in production: each change of the leader makes a large copy begin again, or a copy keeps a deleted key.
#[test]
fn a_copy_continues_after_any_purge_of_offsets_that_were_compacted_when_it_began() {
    let action = |own: Option<(i64, u64)>, theirs: Option<(i64, u64)>, cleaned| {
        let log = TestLog {
            purge: own.map(purge),
            ..test_log(0, 3, &[(1, 0)])
        };
        let fetched = FetchedPartition {
            high_watermark: Offset(100),
            first_batch: Some((Offset(3), LeaderEpoch(1))),
            purge: theirs.map(purge),
            cleaned: Offset(cleaned),
            ..answer()
        };
        after(&log, &fetched)
            .0
            .filter(|action| !matches!(action, FollowerAction::Append { .. }))
    };
    let continues = |with| Some(FollowerAction::ContinueAfter(purge(with)));
    let starts_over = |with| {
        Some(FollowerAction::StartOverAfter {
            purge: purge(with),
            start: Offset(0),
        })
    };
    assert_eq!(action(None, Some((10, 1)), 90), starts_over((90, 1)));
    assert_eq!(action(Some((90, 1)), Some((10, 1)), 95), None);
    // Another leader, which has purged more and compacted less.
    assert_eq!(action(Some((90, 1)), Some((20, 2)), 80), continues((80, 2)));
    assert_eq!(action(Some((80, 2)), Some((85, 1)), 95), starts_over((95, 1)));
    // A leader that has purged nothing may still have deleted values.
    assert_eq!(action(Some((90, 1)), None, 0), continues((3, 1)));
    assert_eq!(action(Some((3, 1)), None, 0), None);
    assert_eq!(action(Some((3, 1)), Some((10, 1)), 90), starts_over((90, 1)));
    // A leader of 0.5.0 does not say how far it has compacted.
    assert_eq!(action(Some((10, 1)), Some((10, 1)), 0), None);
    assert_eq!(action(Some((10, 1)), Some((10, 2)), 0), starts_over((10, 2)));
}

/// Breaks in production: a follower that misses the moment at which its mirror is empty keeps the keys of the old copy.
#[test]
fn a_new_copy_of_a_mirror_discards_older_logs_although_they_lack_no_committed_record() {
    let fetched = FetchedPartition {
        high_watermark: Offset(0),
        first_batch: Some((Offset(3), LeaderEpoch(1))),
        purge: Some(purge((8, 1))),
        ..answer()
    };
    let starts_over = |own: Option<(i64, u64)>| {
        let log = TestLog {
            purge: own.map(purge),
            ..test_log(0, 3, &[(1, 0)])
        };
        matches!(
            after(&log, &fetched).0,
            Some(FollowerAction::StartOverAfter { .. })
        )
    };
    // The last one has begun with the new copy, and the leader has purged tombstones since.
    let own = [None, Some((7, 2)), Some((8, 1)), Some((8, 2))];
    assert_eq!(own.map(starts_over), [true, true, false, false]);
}

/// Breaks in production: a reassignment copies all that the bucket has, or waits for a bucket that it does not need.
#[test]
fn an_empty_follower_starts_at_the_tiered_end_if_it_can() {
    let starts = |log: &TestLog, fetched| after(log, &fetched).0 == Some(FollowerAction::StartAtTieredEnd);
    let (empty, late) = (test_log(0, 0, &[]), test_log(0, 3, &[(1, 0)]));
    let moved = FetchedPartition {
        refusal: Some(Refusal::OffsetMovedToTieredStorage),
        ..answer()
    };
    let mut read_only = tiered(5, answer());
    read_only.tiered.as_mut().unwrap().is_copy_disabled = true;
    assert!(starts(&empty, tiered(5, answer())) && starts(&late, tiered(5, moved)));
    assert!(!starts(&late, tiered(5, answer())) && !starts(&empty, read_only));

    let (now, pause) = (Instant::default(), Duration::from_secs(1));
    let mut follower = follower_of(&empty, 9);
    follower.handle_tiered_start_failed(now);
    follower.handle_timer(now + pause);
    follower.handle_fetched(now + pause, &tiered(5, answer()), &empty);
    assert!(matches!(
        follower.poll_action(),
        Some(FollowerAction::Append { .. })
    ));
}

/// Breaks in production: the follower's log start rises, and as the leader it deletes the remote records below.
#[test]
fn a_truncation_below_the_local_start_keeps_the_log_start() {
    let log = TestLog {
        local_start: 15,
        ..test_log(0, 20, &[(1, 0)])
    };
    let action = |fetched| after(&log, &fetched).0;
    assert_eq!(action(tiered(12, diverging(1, 15))), truncation(15));
    assert_eq!(
        action(tiered(12, diverging(1, 10))),
        Some(FollowerAction::StartAtTieredEnd)
    );
    assert_eq!(action(diverging(1, 10)), start_over(0));
}

fn follower_of(log: &TestLog, epoch: i32) -> Follower {
    Follower::new(LeaderEpoch(epoch), Duration::from_secs(1), FetchPosition::of(log))
}

fn after(log: &TestLog, fetched: &FetchedPartition) -> (Option<FollowerAction>, FollowerState) {
    let mut follower = follower_of(log, 9);
    follower.handle_fetched(Instant::default(), fetched, log);
    (follower.poll_action(), follower.state())
}

fn truncation(to: i64) -> Option<FollowerAction> {
    Some(FollowerAction::TruncateTo(Offset(to)))
}

fn start_over(at: i64) -> Option<FollowerAction> {
    Some(FollowerAction::StartOverAt(Offset(at)))
}

fn diverging(epoch: i32, end_offset: i64) -> FetchedPartition {
    FetchedPartition {
        diverging: Some(Diverging {
            epoch: LeaderEpoch(epoch),
            end_offset: Offset(end_offset),
        }),
        ..answer()
    }
}

/// Breaks in production: two replicas have different records at the same offset. After a failover, consumers read
/// records that were never acknowledged (the examples of KIP-279).
#[test]
fn diverging_logs_are_truncated_to_their_common_records() {
    let cases = [
        // epoch 1 ends earlier on the leader than here
        (test_log(0, 20, &[(1, 0)]), diverging(1, 10), Some(10)),
        // epoch 1 ends earlier here: it stays, and our later epochs, which the leader lacks, are removed
        (test_log(0, 20, &[(1, 0), (2, 10)]), diverging(1, 15), Some(10)),
        // the leader has an epoch that we lack: our records below it stay
        (test_log(0, 20, &[(1, 0), (4, 10)]), diverging(3, 15), Some(10)),
        // the leader has no epoch up to ours
        (test_log(0, 20, &[(4, 0)]), diverging(-1, 0), Some(0)),
        // we were the leader of an empty log in epoch 5, and wrote no record
        (test_log(20, 20, &[(5, 20)]), diverging(4, 20), Some(20)),
        // the leader's epoch ends after our log end
        (test_log(0, 20, &[(4, 0)]), diverging(4, 30), None),
    ];
    for (number, (log, fetched, expected)) in cases.into_iter().enumerate() {
        let (action, state) = after(&log, &fetched);
        assert_eq!(action, expected.and_then(truncation), "case {number}");
        let is_paused = matches!(state, FollowerState::Paused { .. });
        assert_eq!(is_paused, expected.is_none(), "case {number}: no busy loop");
    }
}

/// Breaks in production: a broker begins its former epoch again, in an older copy of its directory. It then rejects the leader's
/// records of the epoch before, and never joins the ISR.
#[test]
fn an_epoch_without_records_is_removed_before_earlier_records_follow() {
    let batch_of = |epoch| FetchedPartition {
        first_batch: Some((Offset(20), LeaderEpoch(epoch))),
        ..answer()
    };
    let append = Some(FollowerAction::Append {
        high_watermark: Offset(7),
        log_start: Offset(0),
    });
    let after_gap = FetchedPartition {
        first_batch: Some((Offset(30), LeaderEpoch(6))),
        ..answer()
    };

    let (filled, emptied) = (test_log(0, 20, &[(4, 0), (5, 20)]), test_log(20, 20, &[(5, 20)]));
    assert_eq!(FetchPosition::of(&filled).last_epoch, LeaderEpoch(4));
    assert_eq!(FetchPosition::of(&emptied).last_epoch, LeaderEpoch(5));
    for log in [filled, emptied] {
        for fetched in [batch_of(4), after_gap] {
            assert_eq!(after(&log, &fetched).0, truncation(20));
        }
        for fetched in [answer(), batch_of(5), batch_of(6)] {
            assert_eq!(after(&log, &fetched).0, append);
        }
    }
    // An epoch with records stays. The log rejects the batch, and the follower suspects a flipped bit.
    assert_eq!(after(&test_log(0, 20, &[(5, 0)]), &batch_of(4)).0, append);
}

/// Breaks in production: a leader is deposed while it writes to its disk. It takes the new leader's next records
/// for a second copy of its own, and the replicas differ (simulation of clusters, seed 1335).
#[test]
fn unsynced_records_are_synced_before_new_ones_are_appended() {
    let mut log = test_log(0, 5, &[(0, 0)]);
    log.durable = 2;
    let mut follower = follower_of(&log, 1);
    assert_eq!(follower.position().offset, Offset(2), "only synced records count");
    follower.handle_fetched(Instant::default(), &answer(), &log);
    assert_eq!(follower.poll_action(), Some(FollowerAction::Commit));
    assert_eq!(follower.to_fetch(), None);
    log.durable = 5;
    follower.handle_log(&log);
    follower.handle_fetched(Instant::default(), &diverging(0, 2), &log);
    assert_eq!(follower.poll_action(), truncation(2));
}

/// Breaks in production: a truncation succeeds, but its checkpoint cannot be written. The follower then names an
/// epoch that its log no longer has. There is nothing to truncate, and it never follows again (simulation of
/// clusters, seed 2128).
#[test]
fn after_a_partial_truncation_it_fetches_from_the_current_log_end() {
    let mut log = test_log(0, 22, &[(4, 0), (5, 20)]);
    let mut follower = follower_of(&log, 6);
    let mut now = Instant::default();
    follower.handle_fetched(now, &diverging(4, 25), &log);
    assert_eq!(follower.poll_action(), truncation(20));
    log = test_log(0, 20, &[(4, 0)]);
    follower.handle_failed(now);
    now += Duration::from_secs(1);
    follower.handle_timer(now);
    follower.handle_fetched(now, &diverging(4, 25), &log);
    now += Duration::from_secs(1);
    follower.handle_timer(now);
    let asked = follower.to_fetch().expect("the pause is over");
    assert_eq!((asked.last_epoch, asked.offset), (LeaderEpoch(4), Offset(20)));
}

/// Breaks in production: a follower that was down for longer than the retention time asks for deleted records for
/// ever.
#[test]
fn an_out_of_range_offset_truncates_or_restarts_the_log() {
    let out_of_range = |start: i64, high_watermark: i64| FetchedPartition {
        refusal: Some(Refusal::OffsetOutOfRange),
        high_watermark: Offset(high_watermark),
        log_start: Offset(start),
        ..answer()
    };
    let log = test_log(3, 20, &[(1, 3)]);
    assert_eq!(after(&log, &out_of_range(50, 60)).0, start_over(50));
    assert_eq!(after(&log, &out_of_range(0, 12)).0, truncation(12));
    assert_eq!(after(&log, &out_of_range(0, 1)).0, start_over(1));
    assert_eq!(after(&log, &out_of_range(-1, -1)).0, None);
}

/// Breaks in production: DeleteRecords ends inside a batch while a replica is away. The replica rejects that batch for
/// ever, and never joins the ISR.
#[test]
fn an_empty_log_starts_over_at_a_batch_that_begins_before_it() {
    let (high_watermark, log_start) = (Offset(200), Offset(150));
    let batch_at = |offset| FetchedPartition {
        high_watermark,
        log_start,
        first_batch: Some((Offset(offset), LeaderEpoch(6))),
        ..answer()
    };
    let start_over = FollowerAction::StartOverWith {
        start: Offset(100),
        high_watermark,
        log_start,
    };
    let append = FollowerAction::Append {
        high_watermark,
        log_start,
    };
    let empty = test_log(150, 150, &[]);
    assert_eq!(after(&empty, &batch_at(100)).0, Some(start_over));
    assert_eq!(after(&empty, &batch_at(150)).0, Some(append));
    // A log with records keeps them, and rejects the batch.
    let filled = test_log(0, 150, &[(1, 0)]);
    assert_eq!(after(&filled, &batch_at(100)).0, Some(append));
}

/// Breaks in production: a new leader has not yet seen its election, and the follower repeats its fetch as fast as
/// the network allows.
#[test]
fn an_error_causes_a_pause_that_a_new_epoch_ends() {
    let log = test_log(0, 5, &[(1, 0)]);
    let now = Instant::default();
    let mut follower = follower_of(&log, 9);
    let refused = FetchedPartition {
        refusal: Some(Refusal::NotLeader),
        ..answer()
    };
    follower.handle_fetched(now, &refused, &log);
    assert_eq!(follower.to_fetch(), None);
    follower.handle_timer(now + Duration::from_millis(999));
    assert_eq!(follower.to_fetch(), None);
    follower.handle_timer(now + Duration::from_secs(1));
    assert_eq!(follower.to_fetch(), Some(FetchPosition::of(&log)));
    follower.handle_fetched(now, &refused, &log);
    follower.handle_epoch(LeaderEpoch(10));
    assert_eq!(follower.to_fetch(), Some(FetchPosition::of(&log)));
    follower.handle_fetched(now, &answer(), &log);
    assert_eq!(follower.to_fetch(), None, "an append is under way");
    follower.handle_log(&log);
    assert!(follower.to_fetch().is_some());
}

/// Breaks in production: a replica changes its connection while a new log start is synced, and DeleteRecords times out for ever.
#[test]
fn a_stream_without_records_reports_a_new_log_start() {
    let position = FetchPosition::of(&test_log(0, 9, &[(1, 0)]));
    let mut follower = Follower::new(LeaderEpoch(1), Duration::ZERO, position);
    follower.handle_durable(&test_log(5, 9, &[(1, 0)]));
    assert_eq!(follower.position().log_start, Offset(5));
}
