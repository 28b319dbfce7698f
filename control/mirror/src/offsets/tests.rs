use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const TOPIC: Uuid = Uuid::from_u128(1);
const OTHER_TOPIC: Uuid = Uuid::from_u128(2);
const RETENTION_MS: i64 = 1_000;

/// One group in both clusters. The link's note survives a change of controller.
struct Group {
    state: GroupState,
    snapshot: GroupSnapshot,
}

#[derive(Clone, Copy, Debug)]
enum CommitOutcome {
    Confirmed,
    ResponseLost,
    RequestLost,
}

fn commit(offset: i64) -> Commit {
    Commit {
        offset: Offset(offset),
        leader_epoch: LeaderEpoch(3),
        metadata: "m".to_owned(),
        copied: Some(Copied::safe(Offset(offset))),
    }
}

impl Group {
    fn at_source(offset: i64) -> Group {
        let mut group = Group {
            state: GroupState::new(false),
            snapshot: GroupSnapshot {
                now: Timestamp(0),
                retention_ms: Some(RETENTION_MS),
                has_members: false,
                has_pending_commit: false,
                topics: BTreeMap::new(),
            },
        };
        group.source(offset);
        group
    }

    fn copied(offset: i64) -> Group {
        let mut group = Group::at_source(offset);
        assert_eq!(group.round(), offset);
        group
    }

    fn topic(&mut self, id: Uuid) -> &mut TopicOffsets {
        self.snapshot.topics.entry(id).or_default()
    }

    fn source(&mut self, offset: i64) {
        self.topic(TOPIC).source.insert(PartitionId(0), commit(offset));
    }

    fn local(&mut self, commit: Commit) {
        self.topic(TOPIC).local.insert(
            PartitionId(0),
            Commit {
                copied: None,
                ..commit
            },
        );
    }

    fn change_controller(&mut self) {
        self.state = GroupState::new(self.state.is_moved());
    }

    /// Returns the number of commits that were sent.
    fn send(&mut self, outcome: CommitOutcome) -> usize {
        let writes = self.state.decide(&self.snapshot);
        let count = writes.values().map(Commits::len).sum();
        for (id, commits) in writes {
            if !matches!(outcome, CommitOutcome::RequestLost) {
                self.topic(id).local.extend(commits);
            }
            if matches!(outcome, CommitOutcome::Confirmed) {
                self.state.confirm(id, self.snapshot.now);
            }
        }
        count
    }

    /// Returns the local offset of the first partition after a round; -1 for none.
    fn round(&mut self) -> i64 {
        self.send(CommitOutcome::Confirmed);
        let local = self.topic(TOPIC).local.get(&PartitionId(0));
        local.map_or(-1, |commit| commit.offset.0)
    }
}

/// Breaks in production: a group that was reset on the source continues at its old offset here.
#[test]
fn the_source_wins_in_both_directions_until_the_group_moves() {
    let mut group = Group::copied(10);
    for offset in [20, 5] {
        group.source(offset);
        assert_eq!(group.round(), offset);
    }
    group.topic(TOPIC).local.clear();
    assert_eq!(group.round(), 5);
    assert_eq!(group.topic(TOPIC).local[&PartitionId(0)], commit(5));
    assert!(!group.state.is_moved());
}

/// Breaks in production: the offsets of an idle group expire, or fill `__consumer_offsets`.
#[test]
fn unchanged_offsets_are_written_only_against_their_expiry() {
    let mut group = Group::copied(10);
    assert_eq!(group.send(CommitOutcome::Confirmed), 0);
    group.snapshot.now = Timestamp(RETENTION_MS / 2);
    assert_eq!(group.send(CommitOutcome::RequestLost), 1);
    assert_eq!(group.send(CommitOutcome::Confirmed), 1);
    assert_eq!(group.send(CommitOutcome::Confirmed), 0);
    group.change_controller();
    assert_eq!(group.send(CommitOutcome::Confirmed), 1);
    group.snapshot.retention_ms = None;
    group.change_controller();
    assert_eq!(group.send(CommitOutcome::Confirmed), 0);
}

/// Breaks in production: a group that has moved and is stopped for a while repeats or skips records.
#[test]
fn progress_and_rewinds_here_survive_a_change_of_controller() {
    for offset in [15, 2] {
        let mut group = Group::copied(10);
        group.local(commit(offset));
        assert_eq!(group.round(), offset);
        group.change_controller();
        assert_eq!(group.round(), offset);
        group.source(7);
        assert_eq!(group.round(), offset);
        group.topic(TOPIC).local.clear();
        assert_eq!(group.round(), -1);
    }
}

/// Breaks in production: a group moves while the controller changes, and the new one overwrites it.
#[test]
fn a_first_round_overwrites_no_commit_of_a_client() {
    for offset in [15, 5] {
        let mut group = Group::at_source(10);
        group.local(commit(offset));
        assert_eq!(group.round(), offset);
        group.state = GroupState::new(false);
        group.topic(TOPIC).may_have_unmarked_copies = true;
        assert_eq!(group.round(), offset.max(10));
    }
}

/// Breaks in production: a group that is rewound on the source while the controller changes skips records here.
#[test]
fn a_first_round_overwrites_each_copy() {
    for offset in [150, 10] {
        let mut group = Group::copied(100);
        group.change_controller();
        group.source(offset);
        assert_eq!(group.round(), offset);
    }
}

/// Breaks in production: one timeout ends the copy for a group.
#[test]
fn a_write_with_an_unknown_outcome_is_no_local_progress() {
    for outcome in [CommitOutcome::ResponseLost, CommitOutcome::RequestLost] {
        let mut group = Group::copied(10);
        group.source(20);
        group.send(outcome);
        group.source(8);
        assert_eq!(group.round(), 8);
    }
}

/// Breaks in production: the copy replaces an offset that a transaction is about to commit here.
#[test]
fn a_pending_commit_delays_the_copy() {
    let mut group = Group::copied(10);
    group.source(20);
    group.snapshot.has_pending_commit = true;
    assert_eq!(group.round(), 10);
    group.snapshot.has_pending_commit = false;
    assert_eq!(group.round(), 20);
}

/// Breaks in production: after a trial on this cluster, the group's real move begins at the offsets of that trial.
#[test]
fn a_group_that_returns_to_the_source_follows_again() {
    let mut group = Group::copied(10);
    group.topic(OTHER_TOPIC).source.insert(PartitionId(0), commit(1));
    group.round();
    group.snapshot.has_members = true;
    group.round();
    assert!(group.state.is_moved());
    group.local(commit(15));
    group.round();
    group.source(12);
    assert_eq!(group.round(), 15);
    group.source(16);
    assert_eq!(group.round(), 15);
    group.snapshot.has_members = false;
    assert_eq!(group.round(), 16);
    assert!(!group.state.is_moved());
}

/// Breaks in production: a group that moves topic by topic loses its progress on the first, or its offsets on the second.
#[test]
fn the_topics_of_a_group_move_separately() {
    let mut group = Group::copied(10);
    group.local(commit(4));
    group.round();
    for offset in [1, 2] {
        group
            .topic(OTHER_TOPIC)
            .source
            .insert(PartitionId(0), commit(offset));
        assert_eq!(group.round(), 4);
        assert_eq!(group.topic(OTHER_TOPIC).local[&PartitionId(0)], commit(offset));
    }
    assert!(group.state.is_moved());
}

/// Breaks in production: on the way back, a group continues beyond the truncation and skips records.
#[test]
fn an_adopted_topic_loses_its_old_offsets() {
    let adopted = |is_noted| {
        let mut group = Group::at_source(10);
        group.state = GroupState::new(is_noted);
        group.local(commit(50));
        group.topic(TOPIC).is_adopted = true;
        group.snapshot.has_members = true;
        assert_eq!(group.round(), 50);
        group.snapshot.has_members = false;
        group.round()
    };
    assert_eq!((adopted(false), adopted(true)), (10, 10));
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Source(i32, i64),
    Local(i32, i64),
    Members(bool),
    NewController,
    Round(CommitOutcome),
}

fn event() -> impl Strategy<Value = Event> {
    (0..10u8, 0..2i32, 0..12i64).prop_map(|(kind, partition, offset)| match kind {
        0..=2 => Event::Source(partition, offset),
        3 => Event::Local(partition, offset),
        4 => Event::Members(offset < 4),
        5 => Event::NewController,
        6 => Event::Round(CommitOutcome::ResponseLost),
        7 => Event::Round(CommitOutcome::RequestLost),
        _ => Event::Round(CommitOutcome::Confirmed),
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 2_000,
        rng_seed: RngSeed::Fixed(0),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// Breaks in production: some order of commits, failures and elections overwrites a group's progress, or ends its copy for ever.
    #[test]
    fn local_progress_yields_only_to_newer_progress_of_the_source(events in prop::collection::vec(event(), 0..60)) {
        let mut group = Group::at_source(0);
        group.topic(TOPIC).source.insert(PartitionId(1), commit(0));
        // A local commit: no round has seen it; the group has not returned since; the source has not advanced since it was seen.
        let (mut is_unseen, mut has_progress, mut is_last) = (false, false, false);
        let (mut has_memory, mut is_undisturbed) = (false, true);
        for (step, event) in events.into_iter().enumerate() {
            group.snapshot.now.0 += RETENTION_MS / 20;
            is_undisturbed &= matches!(event, Event::Source(..) | Event::Round(_) | Event::NewController);
            match event {
                Event::Source(partition, offset) => {
                    let previous = group.topic(TOPIC).source.insert(PartitionId(partition), commit(offset));
                    is_last &= previous.is_some_and(|previous| previous.offset.0 >= offset);
                }
                Event::Local(partition, offset) => {
                    let own = Commit { metadata: step.to_string(), copied: None, ..commit(offset) };
                    group.topic(TOPIC).local.insert(PartitionId(partition), own);
                    (is_unseen, has_progress) = (true, true);
                }
                Event::Members(true) => group.snapshot.has_members = true,
                Event::Members(false) => group.snapshot.has_members = false,
                Event::NewController => {
                    group.change_controller();
                    has_memory = false;
                }
                Event::Round(outcome) => {
                    is_last |= is_unseen && has_memory;
                    let is_ahead = has_progress && group.topic(TOPIC).is_local_ahead();
                    let count = group.send(outcome);
                    if is_last || is_ahead {
                        prop_assert!(count == 0 && group.state.is_moved());
                    }
                    prop_assert!(count == 0 || !group.snapshot.has_members);
                    if is_undisturbed && !matches!(outcome, CommitOutcome::RequestLost) {
                        let topic = group.topic(TOPIC);
                        prop_assert_eq!(&topic.local, &topic.source);
                    }
                    has_progress &= group.state.is_moved();
                    (is_unseen, has_memory) = (false, true);
                }
            }
        }
        group.snapshot.has_members = false;
        group.round();
        group.topic(TOPIC).source.values_mut().for_each(|source| *source = commit(100));
        prop_assert_eq!(group.round(), 100);
        prop_assert!(!group.state.is_moved());
    }
}
