use engine::log::{AppendError, Log};
use engine::producers::ProducerError;
use engine::recovery::OpenState;
use types::{Offset, Timestamp};

use crate::support::*;

fn producer(sequence: i32) -> Producer {
    Producer {
        id: 77,
        epoch: 0,
        sequence,
    }
}

/// The producer is the first one of its log, and has written batches of three records up to `sequence`.
fn assert_knows_five(log: &Log, sequence: i32) {
    for first in (1..=5).map(|back| sequence - 3 * back) {
        let again = append(log, from_producer(producer(first), 3));
        assert_eq!((again.duplicate, again.base_offset), (true, Offset(first.into())));
    }
    assert!(try_append(log, from_producer(producer(sequence - 18), 3)).is_err());
}

/// Breaks in production: batches in flight are stored twice after a failover, or after an idle log was closed.
#[test]
fn a_follower_knows_five_batches_after_a_truncation_and_after_it_was_closed() {
    run(async {
        let (fixture, original) = (Fixture::new(), Fixture::new());
        // The records have timestamps of long ago, as those of a copy.
        let config = || engine::log::LogConfig {
            producer_id_expiration_ms: 3_600_000,
            ..small_config()
        };
        let (leader, log) = (original.open(small_config()).await, fixture.open(config()).await);
        let now = Timestamp(reactor::wall_ms());
        for sequence in (0..24).step_by(3) {
            produce(&leader, from_producer(producer(sequence), 3)).await;
            let read = leader.read(Offset(sequence.into()), 1, leader.end_offset(), true);
            let batch = bytes_of(&read.unwrap().pieces);
            log.append_as_follower(batch[..].into(), now).unwrap();
            log.roll(now).await.unwrap();
        }
        assert_knows_five(&log, 24);
        log.truncate(Offset(21)).await.unwrap();
        assert_knows_five(&log, 21);
        log.close().await.unwrap();
        let clean = OpenState {
            clean: true,
            ..Default::default()
        };
        assert_knows_five(&fixture.open_with(config(), clean).await.0, 21);
    });
}

#[test]
fn retries_are_answered_with_the_first_offset() {
    run(async {
        let fixture = Fixture::new();
        let log = fixture.open(small_config()).await;
        produce(&log, batch(5, NOW.0, 10)).await;
        let first = produce(&log, from_producer(producer(0), 3)).await;
        let second = produce(&log, from_producer(producer(3), 2)).await;
        for (sequence, records, original) in [(0, 3, first), (3, 2, second)] {
            let again = append(&log, from_producer(producer(sequence), records));
            assert!(again.duplicate);
            assert_eq!(
                (again.base_offset, again.last_offset),
                (original.base_offset, original.last_offset)
            );
        }
        assert_eq!(log.end_offset(), Offset(10));
        let error = try_append(&log, from_producer(producer(9), 1)).unwrap_err();
        assert!(matches!(
            error,
            AppendError::Producer {
                source: ProducerError::OutOfOrderSequence { .. },
                ..
            }
        ));
        assert!(
            error.to_string().contains("topic-with-dashes-0 at offset 10"),
            "{error}"
        );
        log.close().await.unwrap();
    });
}

#[test]
fn sequences_survive_clean_stops_and_crashes() {
    // After a broker restart, the batches of an idempotent producer are neither rejected nor stored twice.
    run(async {
        let fixture = Fixture::new();
        let log = fixture.open(small_config()).await;
        let mut sequence = 0;
        for _ in 0..40 {
            produce(&log, from_producer(producer(sequence), 3)).await;
            sequence += 3;
        }
        produce(
            &log,
            from_producer(
                Producer {
                    id: 5,
                    epoch: 2,
                    sequence: 0,
                },
                1,
            ),
        )
        .await;
        assert!(log.segment_count() > 2);
        let end = log.end_offset();
        let crashed = fixture.copy();
        log.close().await.unwrap();
        let no_snapshots = fixture.copy();
        for name in no_snapshots.names() {
            if name.ends_with(".snapshot") {
                std::fs::remove_file(no_snapshots.path(&name)).unwrap();
            }
        }
        let torn = fixture.copy();
        for name in torn.names() {
            if name.ends_with(".snapshot") {
                let bytes = std::fs::read(torn.path(&name)).unwrap();
                std::fs::write(torn.path(&name), &bytes[..bytes.len() / 2]).unwrap();
            }
        }
        let torn_after_all = torn.copy();
        for (fixture, clean) in [
            (&fixture, true),
            (&crashed, false),
            (&no_snapshots, false),
            (&torn, false),
            (&torn_after_all, true),
        ] {
            let start = OpenState {
                clean,
                recovery_point: Some(end),
                ..Default::default()
            };
            let (log, _) = fixture.open_with(small_config(), start).await;
            assert_eq!(log.end_offset(), end);
            assert_knows_five(&log, sequence);
            assert!(try_append(&log, from_producer(producer(sequence + 1), 1)).is_err());
            let next = append(&log, from_producer(producer(sequence), 3));
            assert!(!next.duplicate);
            let ids: Vec<i64> = log.producers().iter().map(|row| row.producer_id.0).collect();
            assert!(ids.contains(&77) && ids.contains(&5), "{ids:?}");
            log.close().await.unwrap();
        }
    });
}

#[test]
fn a_stop_that_cannot_write_the_producers_is_not_a_clean_one() {
    // The next start would read no batch headers and know no producer. It would store retries of acknowledged batches
    // twice.
    run(async {
        let fixture = Fixture::new();
        let log = fixture.open(small_config()).await;
        produce(&log, from_producer(producer(0), 3)).await;
        std::fs::create_dir(fixture.path("00000000000000000003.snapshot")).unwrap();
        assert!(log.close().await.is_err());
    });
}

/// Breaks in production: a clock that jumps ahead makes a log forget its producers, and store their retries twice.
#[test]
fn producers_do_not_expire_by_an_unconfirmed_clock() {
    run(async {
        let config = engine::log::LogConfig {
            producer_id_expiration_ms: 1,
            clock: engine::clock::Clock::unconfirmed(),
            ..small_config()
        };
        let fixture = Fixture::new();
        let log = fixture.open(config.clone()).await;
        produce(&log, from_producer(producer(0), 3)).await;
        log.expire_producers(Timestamp(NOW.0 + 1_000_000));
        log.close().await.unwrap();
        assert_eq!(fixture.open(config).await.producers().len(), 1);
    });
}

#[test]
fn silent_producers_are_forgotten_when_they_are_looked_for() {
    // `producer.id.expiration.check.interval.ms` sets the interval. The maintenance of every second must not expire
    // producers.
    const HOUR_MS: i64 = 60 * 60 * 1000;
    run(async {
        let config = engine::log::LogConfig {
            producer_id_expiration_ms: HOUR_MS,
            ..small_config()
        };
        let fixture = Fixture::new();
        let log = fixture.open(config).await;
        produce(&log, from_producer(producer(0), 3)).await;
        let later = Timestamp(NOW.0 + HOUR_MS);
        log.maintain(later).expect("upkeep");
        assert_eq!(log.producers().len(), 1);
        log.expire_producers(later);
        assert_eq!(log.producers().len(), 0);
        log.close().await.unwrap();
    });
}
