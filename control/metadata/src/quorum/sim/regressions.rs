//! Named schedules: bugs of other implementations, and bugs that this simulation found. Each names its
//! source.

use std::time::Duration;

use bytes::Bytes;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset};
use uuid::Uuid;

use super::lab::*;
use super::{founding, returned_voter};
use crate::quorum::*;
use crate::store::SnapshotId;

/// All schedules, for the planted bugs.
const SCHEDULES: &[(&str, fn())] = &[
    (
        "a vote is persisted before its answer",
        vote_is_persisted_before_its_answer,
    ),
    ("a rejected vote does not count", rejected_vote_does_not_count),
    (
        "an older epoch's record is not committed by counting",
        older_epoch_is_committed_with_own_epoch,
    ),
    (
        "a quorum of one recovers its committed log",
        quorum_of_one_recovers_its_committed_log,
    ),
    (
        "a higher epoch with a shorter log does not prevent elections",
        pre_vote_does_not_deadlock,
    ),
    ("a snapshot replaces the voters", snapshot_replaces_the_voters),
    (
        "truncated voters are not in force",
        truncated_voters_are_not_in_force,
    ),
    ("voters change one at a time", voters_change_one_at_a_time),
    (
        "a restarted leader needs a new epoch",
        restarted_leader_needs_a_new_epoch,
    ),
    (
        "an earlier epoch's Fetch acknowledges nothing",
        stale_fetch_acknowledges_nothing,
    ),
    (
        "a Fetch acknowledges only synced records",
        fetch_waits_for_the_sync,
    ),
    (
        "a removed leader can lead until its removal is committed",
        removed_leader_can_lead_until_its_removal_is_committed,
    ),
    (
        "a follower that hears its leader gives no pre-vote",
        pre_vote_needs_silence,
    ),
    ("a newcomer does not vote", newcomer_does_not_vote),
    (
        "a majority with new disks founds no cluster",
        founding::majority_with_new_disks_founds_no_cluster,
    ),
    (
        "founding waits for the last voter",
        founding::founding_waits_for_the_last_voter,
    ),
    (
        "the former disk may return at any moment",
        returned_voter::the_former_disk_may_return_at_any_moment,
    ),
    (
        "founding survives crashes at any point",
        founding::founding_survives_crashes_at_any_point,
    ),
    ("a new disk does not vote", founding::a_new_disk_does_not_vote),
    (
        "an only initial voter founds no second cluster",
        founding::only_initial_voter_founds_no_second_cluster,
    ),
    (
        "initial voters found no second cluster",
        founding::initial_voters_found_no_second_cluster,
    ),
    (
        "the epoch of another replica does not depose the leader",
        epoch_of_another_replica_does_not_depose_the_leader,
    ),
    (
        "a replica with a log does not follow a younger one",
        founding::replica_with_a_log_does_not_follow_a_younger_one,
    ),
];

/// Schedules that find no bugs prove nothing. Each is also a test of its own, which passes without a bug.
#[test]
fn planted_bugs_are_found() {
    for bug in planted::Bug::OF_QUORUM {
        planted::plant(Some(*bug));
        let mut schedules = SCHEDULES.iter();
        let found = schedules.find(|(_, schedule)| std::panic::catch_unwind(schedule).is_err());
        let (name, _) = found.unwrap_or_else(|| panic!("no schedule finds {bug:?}"));
        println!("{bug:?}: {name}");
    }
}

/// The classic bug: a crash forgets a vote, and the replica votes twice.
#[test]
fn vote_is_persisted_before_its_answer() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    // the epoch is already known: only the vote is new
    lab.ask(vote_of(2, 2, 0, 0, false));
    let actions = lab.ask(vote_of(2, 2, 1, 1, false));
    assert!(granted(&actions));
    assert!(
        matches!(&actions[0], Action::Persist(state) if state.voted == Some(key(2)) && state.epoch == epoch(2)),
        "{actions:?}"
    );
    assert!(!granted(&lab.ask(vote_of(3, 2, 1, 1, false))));
}

/// openraft 0.10.0-alpha.2 counted answers instead of votes (fixed by #1220), and lost data.
#[test]
fn rejected_vote_does_not_count() {
    let mut lab = Lab::new(1, start(&[1, 2, 3, 4, 5], &[1]));
    let asked = lab.wait_for_campaign(true);
    for from in 2..=3 {
        lab.vote(from, &asked[0], false);
    }
    assert_eq!(lab.core.epoch(), epoch(1));
}

/// Raft, section 5.4.2, figure 8.
#[test]
fn older_epoch_is_committed_with_own_epoch() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1, 2]));
    lab.elect(2);
    assert_eq!(lab.core.epoch(), epoch(3));
    // two of three have both records, but the leader's own first record is on no disk yet
    lab.fetch(2, 3, 2, 2);
    assert_eq!(lab.core.high_watermark(), Offset(0));
    lab.fetch(2, 3, 3, 3);
    assert_eq!(lab.core.high_watermark(), Offset(0));
    lab.written();
    assert_eq!(lab.core.high_watermark(), Offset(3));
}

/// openraft #1246: a single node did not apply its log again after a restart.
#[test]
fn quorum_of_one_recovers_its_committed_log() {
    let mut lab = Lab::new(1, start(&[1], &[1, 1, 1]));
    assert_eq!(lab.core.high_watermark(), Offset(3));
    lab.wait();
    assert!(lab.core.is_leader());
    lab.written();
    assert_eq!(
        (lab.core.epoch(), lab.core.high_watermark()),
        (epoch(2), Offset(4))
    );
}

/// openraft #1796: a replica with a higher epoch, but a log too short to lead, rejected all others for ever.
#[test]
fn pre_vote_does_not_deadlock() {
    let mut behind = start(&[1, 2, 3], &[1]);
    behind.state.epoch = epoch(10);
    let (mut far, mut near) = (Lab::new(1, behind), Lab::new(2, start(&[1, 2, 3], &[1, 5])));
    let asked = near.wait_for_campaign(true);
    let refused = far.ask(Request::Vote(asked[0].clone()));
    assert!(!granted(&refused));
    let response = refused.into_iter().find_map(|action| match action {
        Action::Answer { response, .. } => Some(response),
        _ => None,
    });
    near.step(Event::Answered {
        from: BrokerId(1),
        request: Request::Vote(asked[0].clone()),
        response: response.expect("an answer"),
    });
    assert_eq!(near.core.epoch(), epoch(10));
    let asked = near.wait_for_campaign(true);
    assert!(granted(&far.ask(Request::Vote(asked[0].clone()))));
}

/// openraft #1808: after a snapshot the old log's voters stayed in force, which allowed two disjoint
/// majorities.
#[test]
fn snapshot_replaces_the_voters() {
    let mut begun = start(&[1, 2, 3], &[1]);
    begun.log.voters.push((Offset(0), voters(&[1, 2, 3, 4, 5])));
    let mut lab = Lab::new(1, begun);
    assert_eq!(lab.core.voters().len(), 5);
    let fetch = lab.follow(2, 2);
    let id = SnapshotId {
        end_offset: Offset(50),
        epoch: epoch(2),
    };
    lab.answer_fetch(2, fetch, FetchOutcome::Snapshot(id));
    lab.step(Event::SnapshotInstalled {
        id,
        voters: Some(voters(&[1, 2, 6])),
    });
    assert_eq!(*lab.core.voters(), voters(&[1, 2, 6]));
    assert_eq!(lab.core.high_watermark(), Offset(50));
}

/// The host copies the log before it installs a snapshot, and a leader may change or resign meanwhile.
#[test]
fn nothing_is_fetched_until_the_snapshot_is_installed() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    let (end_offset, epoch) = (Offset(50), epoch(2));
    let id = SnapshotId { end_offset, epoch };
    let fetch = lab.follow(2, 2);
    let asked = lab.answer_fetch(2, fetch, FetchOutcome::Snapshot(id));
    let Some(Action::Ask { to: from, request }) = asked.into_iter().next() else {
        panic!("it does not ask for the snapshot");
    };
    let part = Ok(SnapshotPart {
        id,
        size_bytes: 1,
        position: 0,
        bytes: Bytes::from_static(b"s"),
    });
    let mut view = lab.core.view();
    let response = Response::FetchSnapshot(FetchSnapshotResponse {
        view: view.clone(),
        part,
    });
    let actions = lab.step(Event::Answered {
        from,
        request,
        response,
    });
    assert!(actions.contains(&Action::InstallSnapshot { id }));
    for leader in [None, Some(BrokerId(3))] {
        (view.epoch, view.leader) = (ControllerEpoch(3), leader);
        assert!(lab.core.adopt(lab.now, &view));
        for _ in 0..2 {
            let actions = lab.step(Event::Tick);
            assert!(fetches(&actions).is_empty() && votes(&actions).is_empty());
            lab.now += Duration::from_secs(60);
        }
    }
    let actions = lab.step(Event::SnapshotInstalled { id, voters: None });
    assert_eq!(fetches(&actions)[0].offset, end_offset);
}

/// A voter set is in force from its record on, and only as long as the record is in the log.
#[test]
fn truncated_voters_are_not_in_force() {
    let mut begun = start(&[1, 2, 3], &[1, 1]);
    begun.log.voters.push((Offset(1), voters(&[1, 2, 3, 4])));
    let mut lab = Lab::new(1, begun);
    assert_eq!(lab.core.voters().len(), 4);
    let fetch = lab.follow(2, 2);
    let diverging = FetchOutcome::Diverging {
        epoch: epoch(1),
        end_offset: Offset(1),
    };
    let actions = lab.answer_fetch(2, fetch, diverging);
    assert!(actions.contains(&Action::Truncate {
        end_offset: Offset(1)
    }));
    assert_eq!(*lab.core.voters(), voters(&[1, 2, 3]));
}

/// Ongaro's correction of 2015: two changes at once, or one before the leader's first commit, split the
/// quorum.
#[test]
fn voters_change_one_at_a_time() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    lab.elect(2);
    let remove = |id| VoterChange::Remove(RemoveVoter { key: key(id) });
    assert_eq!(lab.change(remove(3)), Some(Err(ChangeError::NotReady)));
    lab.written();
    lab.fetch(2, 2, 2, 2);
    assert_eq!(lab.core.high_watermark(), Offset(2));
    assert_eq!(lab.change(remove(3)), None);
    assert_eq!(*lab.core.voters(), voters(&[1, 2]));
    assert_eq!(lab.change(remove(2)), Some(Err(ChangeError::NotReady)));
}

/// Followers may have records that the restarted leader had not synced. The same offsets of the same epoch
/// would then hold two different records.
#[test]
fn restarted_leader_needs_a_new_epoch() {
    let mut begun = start(&[1, 2, 3], &[1, 2]);
    begun.state.leader = Some(BrokerId(1));
    begun.state.voted = Some(key(1));
    let mut lab = Lab::new(1, begun);
    assert!(!lab.core.is_leader());
    assert_eq!(lab.core.leader(), None);
    // it has already voted in that epoch
    assert!(!granted(&lab.ask(vote_of(2, 2, 2, 9, false))));
}

/// A replica may have truncated the records that it had in an earlier epoch.
#[test]
fn stale_fetch_acknowledges_nothing() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1, 1]));
    lab.elect(3);
    lab.written();
    assert_eq!(lab.core.epoch(), epoch(2));
    lab.fetch(2, 1, 3, 2);
    assert_eq!(lab.core.high_watermark(), Offset(0));
}

/// Voters that receive no answers keep sending Fetches, but will elect another leader. If a leader counted
/// these Fetches, its broker would serve beside the next leader's.
#[test]
fn received_fetches_do_not_prove_contact_with_a_majority() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    assert_eq!(lab.core.majority_reached(lab.now), None);
    lab.elect(2);
    lab.written();
    let mut answered = lab.now;
    for _ in 0..3 {
        lab.now += Duration::from_millis(70);
        lab.fetch(2, 2, 2, 2);
        assert_eq!(lab.core.majority_reached(lab.now), Some(answered));
        answered = lab.now;
    }
}

/// A voter repeats a Fetch whose answer was lost. If the leader counted that answer, its broker would serve for
/// longer than its session.
#[test]
fn repeated_fetch_does_not_prove_that_its_answer_arrived() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    lab.elect(2);
    lab.written();
    let elected = lab.now;
    let timers = Timers::default();
    lab.fetch(2, 2, 2, 2);
    lab.now += timers.fetch_wait;
    lab.step(Event::Tick); // answers
    lab.now += timers.request;
    lab.fetch(2, 2, 2, 2);
    assert_eq!(lab.core.majority_reached(lab.now), Some(elected));
}

/// A Fetch for the next record acknowledges those before it. Without a sync they would be committed, and lost
/// in a power failure.
#[test]
fn fetch_waits_for_the_sync() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    let fetch = lab.follow(2, 2);
    let actions = lab.answer_fetch(2, fetch, FetchOutcome::Records(vec![record(1, 2)]));
    assert!(fetches(&actions).is_empty(), "{actions:?}");
    let asked = fetches(&lab.step(Event::Written { write: 1 }));
    assert_eq!(asked[0].offset, Offset(2));
}

/// Found by seed 66: a leader removed itself, and died with that record only on its own disk. It then acted
/// as an observer, while the others lacked its log, so no replica could lead.
#[test]
fn removed_leader_can_lead_until_its_removal_is_committed() {
    let mut begun = start(&[1, 2], &[1, 1]);
    begun.log.voters.push((Offset(1), voters(&[2])));
    let mut lab = Lab::new(1, begun);
    assert!(!lab.core.is_voter());
    lab.elect(2);
    lab.written();
    // its own copy no longer counts
    assert_eq!(lab.core.high_watermark(), Offset(0));
    let actions = lab.fetch(2, 2, 3, 2);
    assert_eq!(lab.core.high_watermark(), Offset(3));
    assert!(!lab.core.is_leader());
    assert!(actions.iter().any(|action| matches!(
        action,
        Action::Ask {
            request: Request::EndQuorumEpoch(_),
            ..
        }
    )));
}

/// KIP-996: a replica that was isolated for a while would depose a leader that all others hear.
#[test]
fn pre_vote_needs_silence() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    let fetch = lab.follow(2, 2);
    lab.answer_fetch(2, fetch, FetchOutcome::Records(vec![record(1, 2)]));
    lab.written();
    assert!(!granted(&lab.ask(vote_of(3, 2, 2, 2, true))));
    assert_eq!(lab.core.leader(), Some(BrokerId(2)));
    // the leader's process is known to be dead, or it is silent
    lab.step(Event::Suspect(epoch(2)));
    assert!(granted(&lab.ask(vote_of(3, 2, 2, 2, true))));
    lab.now += Duration::from_secs(1);
    assert!(granted(&lab.ask(vote_of(3, 2, 2, 2, true))));
}

/// If the log names no directories, no other replica can tell that a voter's disk is new. It would vote twice
/// in one epoch.
#[test]
fn newcomer_does_not_vote() {
    let mut lab = Lab::new(2, start(&[1, 2, 3], &[]));
    assert!(!granted(&lab.ask(vote_of(1, 5, 4, 100, true))));
    assert!(!granted(&lab.ask(vote_of(1, 5, 4, 100, false))));
    // a candidate whose log names this very directory proves that the disk has lost nothing
    let named = Request::Vote(VoteRequest {
        epoch: epoch(6),
        candidate: key(1),
        voter: Some(key(2)),
        last_epoch: epoch(4),
        end_offset: Offset(100),
        pre_vote: false,
    });
    let actions = lab.ask(named);
    assert!(granted(&actions));
    assert!(
        matches!(&actions[0], Action::Persist(state) if state.voted == Some(key(1))),
        "{actions:?}"
    );
}

/// A node with a new disk had founded a second cluster. After enough restarts its epoch was higher than the
/// leader's, and its rejections contained that epoch.
#[test]
fn epoch_of_another_replica_does_not_depose_the_leader() {
    let mut lab = Lab::new(1, start(&[1, 2, 3], &[1]));
    lab.elect(2);
    let view = LeaderView {
        epoch: epoch(90),
        leader: Some(BrokerId(3)),
        endpoint: None,
        log: Holding::Unknown,
    };
    let refusal = Some(Refusal::InvalidVoterKey);
    let refused = || PlainResponse {
        view: view.clone(),
        refusal,
    };
    let vote = VoteResponse {
        view: view.clone(),
        refusal,
        granted: false,
    };
    let answers = [
        (vote_of(1, 2, 1, 1, false), Response::Vote(vote)),
        (
            Request::BeginQuorumEpoch(BeginQuorumEpoch {
                epoch: epoch(2),
                leader: BrokerId(1),
                endpoint: None,
                voter: Some(key(3)),
            }),
            Response::BeginQuorumEpoch(refused()),
        ),
        (
            Request::EndQuorumEpoch(EndQuorumEpoch {
                epoch: epoch(2),
                leader: BrokerId(1),
                successors: vec![key(3)],
            }),
            Response::EndQuorumEpoch(refused()),
        ),
    ];
    for (request, response) in answers {
        lab.step(Event::Answered {
            from: BrokerId(3),
            request,
            response,
        });
        assert!(lab.core.is_leader() && lab.core.epoch() == epoch(2));
    }
}

/// A voter whose log has an id and decisions, and the fetch with which it looks for the leader.
fn voter_without_leader() -> (Lab, FetchRequest) {
    let mut begun = start(&[1, 2, 3], &[1, 1, 1, 1, 1]);
    let named = voters(&[1, 2, 3]).of_log(Some(Uuid::from_u128(1)));
    begun.log.voters.push((Offset(0), named));
    let mut lab = Lab::new(1, begun);
    let asked = fetches(&lab.wait()).pop().expect("it asks who leads");
    (lab, asked)
}

/// Voter 3 answers the fetch as the leader of another log.
fn answer_of_another_log(asked: FetchRequest, epoch: ControllerEpoch, outcome: FetchOutcome) -> Event {
    Event::Answered {
        from: BrokerId(3),
        request: Request::Fetch(asked),
        response: Response::Fetch(FetchResponse {
            view: LeaderView {
                epoch,
                leader: Some(BrokerId(3)),
                endpoint: None,
                log: Holding::Log(Some(Uuid::from_u128(2))),
            },
            high_watermark: Offset(3),
            outcome,
        }),
    }
}

/// A second cluster has a higher epoch. A follower that asks one of its voters for the leader would bring
/// that epoch back to its own quorum.
#[test]
fn epoch_of_another_log_is_not_persisted() {
    let (mut lab, asked) = voter_without_leader();
    let refused = FetchOutcome::Refused(Refusal::UnknownLeaderEpoch);
    let actions = lab.step(answer_of_another_log(asked, epoch(90), refused));
    assert_eq!(lab.core.epoch(), epoch(1));
    assert!(matches!(&actions[..], [Action::Fault(_)]), "{actions:?}");
}

/// A founder lost its disk before anybody had its first record. Its delayed response must not stop a voter of the log that was
/// founded afterwards.
#[test]
fn late_response_of_a_lost_log_is_ignored() {
    let (mut lab, mut asked) = voter_without_leader();
    (asked.offset, asked.last_epoch) = (Offset(0), epoch(0));
    let no_records = FetchOutcome::Records(Vec::new());
    let actions = lab.step(answer_of_another_log(asked, epoch(1), no_records));
    assert!(actions.is_empty(), "{actions:?}");
}

/// Found by seed 13319: two of five voters got new disks. A third one, which had been down, voted for the
/// candidate that still had the log. It then took all of them for founders, and led without the records that
/// the lost disks had acknowledged.
#[test]
fn voter_for_an_existing_log_founds_no_other() {
    let mut begun = start(&[1, 2, 3], &[]);
    begun.voters = VoterSet::parse("1@n1:9093,2@n2:9093,3@n3:9093").expect("voters");
    let mut lab = Lab::new(3, begun);
    let asked = fetches(&lab.wait()).pop().expect("it asks what the others have");
    let vote = Request::Vote(VoteRequest {
        epoch: epoch(3),
        candidate: key(1),
        voter: Some(key(3)),
        last_epoch: epoch(2),
        end_offset: Offset(10),
        pre_vote: false,
    });
    assert!(granted(&lab.ask(vote)));
    let new_disk = DirectoryId(Uuid::from_u128(77));
    let log_id = Some(Uuid::from_u128(78));
    for (from, log) in [
        (2, Holding::Nothing(new_disk)),
        (1, Holding::Log(log_id)),
        (2, Holding::Nothing(new_disk)),
    ] {
        let response = Response::Fetch(FetchResponse {
            view: LeaderView {
                epoch: epoch(3),
                leader: None,
                endpoint: None,
                log,
            },
            high_watermark: Offset(0),
            outcome: FetchOutcome::Refused(Refusal::NotLeader),
        });
        let actions = lab.step(Event::Answered {
            from: BrokerId(from),
            request: Request::Fetch(asked.clone()),
            response,
        });
        let founds = actions.iter().any(|action| matches!(action, Action::Found(_)));
        assert!(!founds, "{actions:?}");
    }
}
