//! The rules of the copy against a model of the source.

mod freshness;
mod world;

use config::MirrorStop;
use proptest::prelude::*;
use types::{ErrorCode, LeaderEpoch, Offset};
use uuid::Uuid;

use self::world::{Source, TOPIC_ID, World};
use super::{Action, NeedsLog, Response, SourceRequest};
use crate::ProblemKind;
use crate::planted::{self, Bug};

/// A mirror that has copied this many batches of ten records.
fn copied(batch_count: usize) -> World {
    let mut world = World::new();
    world.produce(batch_count);
    world.run(batch_count + 2);
    world.assert_equal();
    world
}

fn diverged(end: i64, common_end: Option<i64>) -> Option<MirrorStop> {
    Some(MirrorStop::Diverged {
        end: Offset(end),
        common_end: common_end.map(Offset),
    })
}

fn fetched(high_watermark: i64, log_start: i64) -> Response {
    Response::Fetched {
        high_watermark: Offset(high_watermark),
        log_start: Offset(log_start),
    }
}

fn problem(world: &World) -> Option<ProblemKind> {
    world.copy.problem(world.now).map(|problem| problem.kind)
}

/// Breaks in production: a topic on which DeleteRecords has run is never copied, or its deleted records can be read here.
#[test]
fn an_empty_mirror_begins_with_the_batch_that_has_the_log_start() {
    let mut world = World::new();
    world.produce(7);
    world.source.delete_before(15);
    world.run(10);
    world.assert_equal();
    world.source.delete_before(70);
    world.run(1);
    world.assert_equal();
}

/// Breaks in production: after the promotion of a topic whose records have all expired, producers get offsets that were used before.
#[test]
fn a_mirror_of_an_emptied_source_reaches_its_end() {
    let mut world = World::new();
    world.produce(3);
    world.source.delete_before(30);
    world.run(5);
    world.assert_equal();
    assert_eq!(world.log.end, Offset(30));
}

/// Breaks in production: 10,000 idle mirror partitions open their logs.
#[test]
fn a_response_without_records_needs_no_log() {
    let mut world = copied(1);
    assert_eq!(
        world.copy.handle_response(world.now, fetched(10, 0), &[], None),
        Ok(())
    );
    assert_eq!(world.copy.poll_action(), None);
    world.produce(1);
    let records = &world.source.batches[1];
    assert_eq!(
        world
            .copy
            .handle_response(world.now, fetched(20, 0), records, None),
        Err(NeedsLog)
    );
}

fn unclean_election() {
    for fetch_version in [10, 16] {
        let mut world = copied(5);
        world.fetch_version = fetch_version;
        world.source.elect(2);
        world.produce(4);
        world.run(10);
        assert_eq!(world.copy.stop(), diverged(50, Some(30)));
        assert_eq!(world.log.batches.len(), 5);
        assert!(world.truncate(true));
        world.run(10);
        world.assert_equal();
    }
}

/// Breaks in production: a mirror mixes records that the source has lost with their successors.
#[test]
fn a_divergence_stops_the_partition_with_its_records() {
    planted::assert_found(Bug::SourceDivergenceIgnored, unclean_election, "prefix");
}

/// Breaks in production: a truncation keeps records that the source lacks.
#[test]
fn the_search_continues_below_an_epoch_that_the_mirror_lacks() {
    // The mirror: epoch 0 up to 30, epoch 2 up to 40. The source: epoch 0 up to 10, epoch 1 up to 50, epoch 3.
    let mut world = copied(3);
    world.source.elect(0);
    world.source.elect(0);
    world.produce(1);
    world.run(5);
    world.assert_equal();
    world.source = Source::new(TOPIC_ID, LeaderEpoch(0));
    world.produce(1);
    world.source.elect(0);
    world.produce(4);
    world.source.elect(0);
    world.source.elect(0);
    world.run(10);
    assert_eq!(world.copy.stop(), diverged(40, Some(10)));
}

/// Breaks in production: `resume --truncate` is offered where it would leave different records in both logs.
#[test]
fn some_divergences_have_no_common_end() {
    let mut inside_an_epoch = copied(5);
    inside_an_epoch.source.lose(1);
    inside_an_epoch.run(5);
    assert_eq!(inside_an_epoch.copy.stop(), diverged(50, None));
    assert!(!inside_an_epoch.truncate(true));

    let mut uploaded = copied(5);
    uploaded.log.tiered_end = Some(Offset(40));
    uploaded.source.elect(2);
    uploaded.run(5);
    assert_eq!(uploaded.copy.stop(), diverged(50, None));
}

/// Breaks in production: one answer of an isolated former leader stops a partition for good, or a lost history never does.
#[test]
fn an_unknown_epoch_stops_the_partition_only_if_it_lasts() {
    let mut world = copied(1);
    world.source.elect(0);
    world.produce(1);
    world.run(5);
    world.source = Source::new(TOPIC_ID, LeaderEpoch(0));
    world.run(100);
    assert_eq!(
        (world.copy.stop(), problem(&world)),
        (None, Some(ProblemKind::Other))
    );
    world.run(100);
    assert_eq!(world.copy.stop(), diverged(20, None));
}

/// Breaks in production: an election on the source, or a source that is a lagging mirror, stops the copy, or lets a promotion end.
#[test]
fn a_source_that_is_only_behind_has_not_diverged() {
    let mut world = copied(5);
    world.respond(fetched(30, 20), &[]);
    assert!(!world.copy.is_verified() && world.log.start == Offset::ZERO);
    world.respond(Response::Refused(ErrorCode::OffsetOutOfRange), &[]);
    let (start, end) = (Offset::ZERO, Offset(30));
    world.respond(Response::Offsets { start, end }, &[]);
    let (epoch, end) = (LeaderEpoch(0), Offset::MAX);
    assert_eq!(world.copy.ask(16), Some(SourceRequest::EpochEnd(epoch)));
    world.respond(Response::EpochEnd { epoch, end }, &[]);
    world.run(2);
    world.assert_equal();
}

fn retention_overtakes() {
    let mut world = copied(2);
    world.produce(3);
    world.source.delete_before(35);
    world.run(5);
    let (end, source_start) = (Offset(20), Offset(35));
    assert_eq!(world.copy.stop(), Some(MirrorStop::Gap { end, source_start }));
    assert_eq!(world.log.batches.len(), 2);
    assert!(world.truncate(true));
    world.run(5);
    world.assert_equal();
}

/// Breaks in production: the source's retention erases the standby's older records, and nobody learns of the gap.
#[test]
fn a_gap_stops_the_partition_with_its_records() {
    planted::assert_found(Bug::GapErasesMirror, retention_overtakes, "no deletion");
}

fn replace_topic(batch_count: usize) {
    let mut world = copied(3);
    world.source = Source::new(Uuid::from_u128(2), LeaderEpoch(0));
    world.produce(batch_count);
    world.run(10);
    assert_eq!(problem(&world), Some(ProblemKind::SourceReplaced));
    assert_eq!((world.log.end, world.copy.is_verified()), (Offset(30), false));
}

/// Breaks in production: a topic that was deleted and created again continues the mirror, or erases it.
#[test]
fn a_replaced_topic_is_not_followed() {
    planted::assert_found(Bug::ReplacedSourceFollowed, || replace_topic(5), "one source");
    planted::assert_found(Bug::ReplacedSourceFollowed, || replace_topic(1), "no deletion");
}

/// Breaks in production: a source that is not Kafka is never copied, or stops as diverged.
#[test]
fn a_source_may_lack_epochs_and_topic_ids() {
    let mut world = copied(1);
    world.copy.handle_route(world.now, Uuid::nil(), LeaderEpoch::NONE);
    for fetch_version in [10, 16] {
        let Some(SourceRequest::Fetch(position)) = world.copy.ask(fetch_version) else {
            panic!("no fetch in v{fetch_version}");
        };
        assert_eq!(
            (position.offset, position.last_epoch),
            (Offset(10), LeaderEpoch::NONE)
        );
    }
}

/// Breaks in production: records of an old format are skipped, or the problem stays after they are gone.
#[test]
fn an_old_format_pauses_the_partition_behind_the_last_good_batch() {
    let mut world = World::new();
    world.produce(2);
    world.run(1);
    let mut old = world.source.batches[1].clone();
    old[16] = 1;
    let records = [world.source.batches[0].clone(), old.clone()].concat();
    world.respond(fetched(20, 0), &records);
    assert_eq!((world.log.end, problem(&world)), (Offset(10), None));
    world.respond(fetched(20, 0), &old);
    world.run(1);
    world.respond(fetched(20, 0), &[]);
    assert_eq!(
        (world.log.end, problem(&world)),
        (Offset(10), Some(ProblemKind::OldFormat))
    );
    world.run(1);
    world.assert_equal();
}

/// Breaks in production: after the promotion, consumers know a higher epoch than the leader's, and hang.
#[test]
fn the_mirror_stays_ahead_of_the_epochs_of_the_source() {
    let mut world = World::new();
    world.source = Source::new(TOPIC_ID, LeaderEpoch(900));
    world.produce(1);
    world.run(2);
    assert_eq!(world.actions, [Action::RaiseEpochs(LeaderEpoch(1_900))]);
    (0..100).for_each(|_| world.source.elect(0));
    world.produce(1);
    world.run(10);
    assert!(world.actions.contains(&Action::RaiseEpochs(LeaderEpoch(2_000))));
    assert_eq!(world.log.end, Offset(10));
}

/// Breaks in production: the leader runs away from its followers, and the ISR shrinks to it.
#[test]
fn a_leader_waits_for_followers_that_never_reach_its_end() {
    for has_stuck_follower in [false, true] {
        let mut world = World::new();
        world.has_stuck_follower = has_stuck_follower;
        world.produce(60);
        world.run(30);
        let waits = world
            .actions
            .iter()
            .any(|action| matches!(action, Action::AwaitReplicas(_)));
        assert_eq!(waits, has_stuck_follower);
    }
}

#[derive(Clone, Debug)]
enum Event {
    Produce(usize),
    SourceElects { lost_count: usize },
    SourceDeletes(i64),
    MirrorElects,
    Run(usize),
    Truncate,
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        (1..4usize).prop_map(Event::Produce),
        (0..3usize).prop_map(|lost_count| Event::SourceElects { lost_count }),
        (1..25i64).prop_map(Event::SourceDeletes),
        Just(Event::MirrorElects),
        (1..8usize).prop_map(Event::Run),
        Just(Event::Truncate),
    ]
}

proptest! {
    /// Breaks in production: some order of elections and deletions breaks an invariant, or leaves a mirror that never catches up.
    #[test]
    fn a_mirror_is_a_prefix_and_catches_up(events in proptest::collection::vec(event(), 0..40), fetch_version in 10..14i16) {
        let mut world = World::new();
        world.fetch_version = fetch_version;
        for event in &events {
            match *event {
                Event::Produce(batch_count) => world.produce(batch_count),
                Event::SourceElects { lost_count } => world.source.elect(lost_count),
                Event::SourceDeletes(count) => {
                    let start = world.source.start.0 + count;
                    world.source.delete_before(start);
                }
                // The metadata keeps a stop.
                Event::MirrorElects if world.copy.stop().is_some() => {}
                Event::MirrorElects => world.elect(),
                Event::Run(step_count) => world.run(step_count),
                Event::Truncate => {
                    world.truncate(true);
                }
            }
        }
        for _ in 0..200 {
            world.run(1);
            world.truncate(true);
        }
        world.assert_equal();
    }
}
