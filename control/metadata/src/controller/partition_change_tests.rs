//! State changes of single partitions: state before, wanted change, live brokers, state after.

use types::{LeaderEpoch, PartitionEpoch};

use super::*;

const NOBODY: [i32; 0] = [];

fn ids(numbers: &[i32]) -> Vec<BrokerId> {
    numbers.iter().copied().map(BrokerId).collect()
}

fn partition(replicas: &[i32], isr: &[i32], leader: Option<i32>) -> PartitionImage {
    PartitionImage {
        replicas: ids(replicas),
        isr: ids(isr),
        leader: leader.map(BrokerId),
        leader_epoch: LeaderEpoch(5),
        partition_epoch: PartitionEpoch(9),
        directories: replicas.iter().map(|_| DirectoryId::UNASSIGNED).collect(),
        ..PartitionImage::default()
    }
}

fn eligible(partition: PartitionImage, eligible: &[i32], last_known: &[i32]) -> PartitionImage {
    PartitionImage {
        eligible_leader_replicas: ids(eligible),
        last_known_elr: ids(last_known),
        ..partition
    }
}

/// The next state, or `None` if nothing changes.
fn change(
    before: &PartitionImage,
    min_insync_replicas: usize,
    alive: &[i32],
    want: impl FnOnce(&mut PartitionChange<'_>),
) -> Option<PartitionImage> {
    let minimum = config::MinInsync::Set(min_insync_replicas);
    let mut change = PartitionChange::new(Uuid::nil(), PartitionId(0), before, minimum);
    want(&mut change);
    let record = change.build(
        &ClusterImage::empty("cluster"),
        &mut DirectoryChoice::default(),
        |broker| alive.contains(&broker.0),
    )?;
    Some(before.changed(&record))
}

/// Leader, ISR, eligible replicas, last known leader.
fn shape(partition: &PartitionImage) -> (Option<i32>, Vec<i32>, Vec<i32>, Vec<i32>) {
    let numbers = |ids: &[BrokerId]| ids.iter().map(|id| id.0).collect::<Vec<_>>();
    (
        partition.leader.map(|leader| leader.0),
        numbers(&partition.isr),
        numbers(&partition.eligible_leader_replicas),
        numbers(&partition.last_known_elr),
    )
}

fn leaves(
    before: &PartitionImage,
    min_insync_replicas: usize,
    alive: &[i32],
    leaving: &[i32],
) -> PartitionImage {
    let after = change(before, min_insync_replicas, alive, |change| {
        change.isr.retain(|member| !leaving.contains(&member.0));
    });
    after.expect("changes")
}

#[test]
fn the_next_leader_is_the_first_replica_in_sync() {
    let before = partition(&[3, 1, 2], &[1, 2, 3], Some(3));
    let after = leaves(&before, 1, &[1, 2], &[3]);
    assert_eq!(shape(&after), (Some(1), vec![1, 2], vec![], vec![]));
    assert_eq!(
        (after.leader_epoch, after.partition_epoch),
        (LeaderEpoch(6), PartitionEpoch(10))
    );
    // the leader stays when a follower leaves the ISR
    let after = leaves(&before, 1, &[1, 2, 3], &[1]);
    assert_eq!(shape(&after), (Some(3), vec![2, 3], vec![], vec![]));
    assert_eq!(after.leader_epoch, LeaderEpoch(5));
}

#[test]
fn no_wanted_change_gives_no_record() {
    let before = partition(&[1, 2], &[1, 2], Some(1));
    assert_eq!(change(&before, 2, &[1, 2], |_| ()), None);
    let leaderless = eligible(partition(&[1, 2], &[], None), &[1], &[1]);
    assert_eq!(change(&leaderless, 1, &[2], |_| ()), None);
}

#[test]
fn replica_that_leaves_a_small_isr_stays_eligible() {
    // While the ISR is below min.insync.replicas nothing is acknowledged, so replicas that left have every
    // acknowledged record.
    let before = partition(&[1, 2, 3], &[1, 2, 3], Some(1));
    let two = leaves(&before, 2, &[1, 2], &[3]);
    assert_eq!(shape(&two), (Some(1), vec![1, 2], vec![], vec![]));
    let one = leaves(&two, 2, &[2], &[1]);
    assert_eq!(shape(&one), (Some(2), vec![2], vec![1], vec![]));
    let none = leaves(&one, 2, &NOBODY, &[2]);
    assert_eq!(shape(&none), (None, vec![], vec![1, 2], vec![2]));
    // 3 left when the ISR was large enough: it lacks records, and may not lead
    assert_eq!(change(&none, 2, &[3], |_| ()), None);
    let back = change(&none, 2, &[1, 3], |_| ()).expect("elected");
    assert_eq!(shape(&back), (Some(1), vec![1], vec![2], vec![]));
    assert_eq!(back.leader_recovery, LeaderRecovery::Recovered);
    let grown = change(&back, 2, &[1, 3], |change| change.isr = ids(&[1, 3])).expect("changes");
    assert_eq!(
        shape(&grown),
        (Some(1), vec![1, 3], vec![], vec![]),
        "the high watermark goes on, and 2 falls behind"
    );
}

#[test]
fn first_replica_to_return_leads_after_all_left() {
    // min.insync.replicas is 1, so the new leader acknowledges alone, and the other replica loses its
    // eligibility.
    let before = partition(&[1, 2], &[1, 2], Some(1));
    let none = leaves(&before, 1, &NOBODY, &[1, 2]);
    assert_eq!(shape(&none), (None, vec![], vec![1, 2], vec![1]));
    let back = change(&none, 1, &[2], |_| ()).expect("elected");
    assert_eq!(shape(&back), (Some(2), vec![2], vec![], vec![]));
}

#[test]
fn unclean_shutdown_ends_eligibility_but_the_last_leader_may_lead() {
    let before = partition(&[1, 2], &[2], Some(2));
    let lost = change(&before, 1, &[1], |change| {
        change.isr.clear();
        change.unclean = Some((BrokerId(2), Loss::Process));
    });
    let lost = lost.expect("changes");
    assert_eq!(shape(&lost), (None, vec![], vec![], vec![2]));
    assert_eq!(change(&lost, 1, &[1], |_| ()), None, "1 lacks records");
    let back = change(&lost, 1, &[1, 2], |_| ()).expect("elected");
    assert_eq!(shape(&back), (Some(2), vec![2], vec![], vec![]));
    assert_eq!(back.leader_recovery, LeaderRecovery::Recovering);
}

#[test]
fn eligible_replicas_are_preferred_to_the_last_leader() {
    let before = eligible(partition(&[1, 2, 3], &[], None), &[2], &[1]);
    assert_eq!(change(&before, 2, &[1, 3], |_| ()), None, "2 has everything");
    let after = change(&before, 2, &[1, 2], |_| ()).expect("elected");
    assert_eq!(shape(&after), (Some(2), vec![2], vec![], vec![]));
}

#[test]
fn unclean_election_needs_permission_and_is_marked() {
    let before = eligible(partition(&[1, 2, 3], &[], None), &[1], &[1]);
    let unclean = |change: &mut PartitionChange<'_>| change.election = Election::Unclean;
    assert_eq!(change(&before, 1, &[3], |_| ()), None);
    let after = change(&before, 1, &[3], unclean).expect("elected");
    assert_eq!(shape(&after), (Some(3), vec![3], vec![], vec![]));
    assert_eq!(after.leader_recovery, LeaderRecovery::Recovering);
    // a replica that has the records is preferred
    let after = change(&before, 1, &[1, 3], unclean).expect("elected");
    assert_eq!(shape(&after), (Some(1), vec![1], vec![], vec![]));
    assert_eq!(after.leader_recovery, LeaderRecovery::Recovered);
}

#[test]
fn only_replica_stays_in_the_isr() {
    let before = partition(&[1], &[1], Some(1));
    let after = leaves(&before, 1, &NOBODY, &[1]);
    assert_eq!(shape(&after), (None, vec![1], vec![], vec![]));
    let back = change(&after, 1, &[1], |_| ()).expect("elected");
    assert_eq!(shape(&back), (Some(1), vec![1], vec![], vec![]));
    assert_eq!(back.leader_recovery, LeaderRecovery::Recovered);
}

#[test]
fn min_insync_replicas_is_capped_by_the_replica_count() {
    // min.insync.replicas=3 on a topic with two replicas must not make replicas eligible that fall behind.
    let before = partition(&[1, 2], &[1, 2], Some(1));
    let after = leaves(&before, 3, &[1], &[2]);
    assert_eq!(shape(&after), (Some(1), vec![1], vec![2], vec![]));
    let after = change(&after, 3, &[1, 2], |change| change.isr = ids(&[1, 2])).expect("changes");
    assert_eq!(shape(&after), (Some(1), vec![1, 2], vec![], vec![]));
}

#[test]
fn preferred_election_needs_an_in_sync_replica() {
    let preferred = |change: &mut PartitionChange<'_>| change.election = Election::Preferred;
    let before = partition(&[1, 2], &[2, 1], Some(2));
    let after = change(&before, 1, &[1, 2], preferred).expect("elected");
    assert_eq!(shape(&after), (Some(1), vec![2, 1], vec![], vec![]));
    assert_eq!(change(&before, 1, &[2], preferred), None);
    let lagging = partition(&[1, 2], &[2], Some(2));
    assert_eq!(change(&lagging, 1, &[1, 2], preferred), None);
}

#[test]
fn a_reassignment_ends_when_its_target_is_in_sync() {
    let before = PartitionImage {
        adding_replicas: ids(&[3, 4]),
        removing_replicas: ids(&[1, 2]),
        ..partition(&[3, 4, 1, 2], &[1, 2, 3], Some(1))
    };
    let not_yet = change(&before, 1, &[1, 2, 3, 4], |change| {
        change.isr = ids(&[1, 2, 3, 4])
    });
    let done = not_yet.expect("changes");
    assert_eq!(shape(&done), (Some(3), vec![3, 4], vec![], vec![]));
    assert_eq!(done.replicas, ids(&[3, 4]));
    assert_eq!(done.directories.len(), 2);
    assert!(done.adding_replicas.is_empty() && done.removing_replicas.is_empty());
    // one new replica lags: old and new replicas stay
    let after = change(&before, 1, &[1, 2, 3, 4], |change| change.isr = ids(&[1, 3])).expect("changes");
    assert_eq!(after.replicas, before.replicas);
    assert_eq!(after.leader, Some(BrokerId(1)));
}

#[test]
fn removed_replica_starts_a_new_leader_epoch() {
    // Its fetches in flight must be rejected, or they would count as acknowledgements.
    let before = PartitionImage {
        removing_replicas: ids(&[2]),
        ..partition(&[1, 2], &[1, 2], Some(1))
    };
    let after = change(&before, 1, &[1, 2], |_| ()).expect("changes");
    assert_eq!(shape(&after), (Some(1), vec![1], vec![], vec![]));
    assert_eq!((after.replicas, after.leader_epoch), (ids(&[1]), LeaderEpoch(6)));
}

/// The only replica 1 gets the replicas 2 and 3.
fn growing(isr: &[i32]) -> PartitionImage {
    PartitionImage {
        adding_replicas: ids(&[2, 3]),
        ..partition(&[1, 2, 3], isr, Some(1))
    }
}

/// Breaks in production: the leader of a moving partition acknowledges alone, and a replica that lacks those records is elected.
#[test]
fn added_replicas_are_required_only_when_the_reassignment_is_complete() {
    let alone = leaves(&growing(&[1, 2]), 2, &[1], &[2]);
    assert_eq!(shape(&alone), (Some(1), vec![1], vec![], vec![]));
    assert_eq!(alone.min_insync_limit(), 1);
    let none = leaves(&alone, 2, &[2, 3], &[1]);
    assert_eq!(shape(&none), (None, vec![], vec![1], vec![1]));

    let grown = change(&alone, 2, &[1, 2, 3], |change| change.isr = ids(&[1, 2, 3])).expect("changes");
    assert_eq!(grown.min_insync_limit(), 3);
    let short = leaves(&grown, 2, &[1], &[2, 3]);
    assert_eq!(shape(&short), (Some(1), vec![1], vec![2, 3], vec![]));
}

/// Breaks in production: during an upgrade, an older controller keeps a replica eligible while a newer leader acknowledges without it.
#[test]
fn a_leader_waits_while_an_older_controller_calls_a_replica_complete() {
    assert_eq!(eligible(growing(&[1]), &[], &[2]).min_insync_limit(), 2);
    let before = eligible(growing(&[1]), &[2], &[]);
    assert_eq!(before.min_insync_limit(), 2);
    // The leader has waited, so 2 is complete. A controller of this release elects it, or else ends the wait with its next change.
    let elected = leaves(&before, 2, &[2], &[1]);
    assert_eq!(shape(&elected), (Some(2), vec![2], vec![], vec![]));
    let reviewed = change(&before, 2, &[1], |_| ()).expect("changes");
    assert_eq!(shape(&reviewed), (Some(1), vec![1], vec![], vec![]));
    assert_eq!(reviewed.min_insync_limit(), 1);
}
