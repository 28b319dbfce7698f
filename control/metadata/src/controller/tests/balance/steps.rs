//! The checks of a step, and the records that start it.

use config::BalanceGoal::{Disk, Heal, Leaders, Load};

use super::*;

const INVALID: Result<(), ErrorCode> = Err(ErrorCode::InvalidReplicaAssignment);

/// Breaks in production: a move runs without its rate, or fills another disk than the plan has chosen.
#[test]
fn a_move_starts_with_its_mark_and_in_its_directory() {
    let mut cluster = five_brokers("ringlog.balance=on");
    let change = BalanceChange::Replicas {
        target: ids(&[4, 5, 3]),
        added: vec![place(5, spare(5)), place(4, DirectoryId::UNASSIGNED)],
    };
    assert_eq!(start(&mut cluster, Load, change.clone()), Ok(()));
    let partition = cluster.partition("t", 0);
    assert_eq!(partition.replicas, ids(&[4, 5, 3, 1, 2]));
    assert_eq!(partition.adding_replicas, ids(&[4, 5]));
    assert_eq!(partition.directories, [4, 105, 3, 1, 2].map(directory));
    assert_eq!(mark(&cluster), Some(MoveMark { goal: Load, change }));
    assert!(!has_ended_marks(&cluster.image));
}

/// Breaks in production: a plan from an outdated image overrides an election, an operator, or another move.
#[test]
fn a_step_needs_the_partition_as_the_plan_saw_it() {
    let mut cluster = five_brokers("ringlog.balance=on");
    let planned = step(&cluster, "t", 0, Load, to(&[1, 2, 4], &[4]));
    cluster.set_isr("t", 0, &[1, 2]);
    let outdated = run(&mut cluster, BalanceCommand::Start(vec![planned]));
    assert_eq!(outdated, Err(ErrorCode::InvalidUpdateVersion));

    reassign(&mut cluster, Some(&[1, 2, 5]));
    let busy = Err(ErrorCode::ReassignmentInProgress);
    let inside = BalanceChange::Directory(place(1, spare(1)));
    assert_eq!(start(&mut cluster, Disk, inside.clone()), busy);
    reassign(&mut cluster, None);

    // A move inside a broker leaves the epoch as it is.
    let steps = [inside, to(&[1, 2, 4], &[4])].map(|change| step(&cluster, "t", 0, Disk, change));
    let twice = results(&mut cluster, BalanceCommand::Start(steps.to_vec()));
    assert_eq!(twice, Ok(vec![Ok(()), Err(ErrorCode::InvalidRequest)]));
    assert_eq!(start(&mut cluster, Disk, to(&[1, 2, 4], &[4])), busy);

    let planned = step(&cluster, "t", 0, Load, to(&[1, 2, 4], &[4]));
    cluster.delete(vec![named("t")]);
    let deleted = run(&mut cluster, BalanceCommand::Start(vec![planned]));
    assert_eq!(deleted, Err(ErrorCode::UnknownTopicId));
}

/// Breaks in production: a bug of the planner lowers a replication factor, or copies to a broker that cannot take the records.
#[test]
fn a_target_keeps_the_copies_and_names_only_open_places() {
    let mut cluster = five_brokers("ringlog.balance=on");
    join(&mut cluster, 6, None);
    cluster.kill(5);
    assert_eq!(decommission(&mut cluster, 6, &[]), Ok(()));
    assert_eq!(decommission(&mut cluster, 4, &[spare(4)]), Ok(()));
    let in_directory = |directory| BalanceChange::Replicas {
        target: ids(&[1, 2, 4]),
        added: vec![place(4, directory)],
    };
    for change in [
        to(&[1, 2], &[]),
        to(&[1, 4], &[4]),
        to(&[1, 4, 4], &[4]),
        to(&[1, 2, 4], &[]),
        to(&[1, 2, 4], &[4, 4]),
        to(&[1, 2, 3], &[3]),
        to(&[1, 2, 5], &[5]),
        to(&[1, 2, 6], &[6]),
        to(&[1, 2, 9], &[9]),
        in_directory(spare(4)),
        in_directory(directory(3)),
        in_directory(DirectoryId::LOST),
    ] {
        assert_eq!(start(&mut cluster, Heal, change.clone()), INVALID, "{change:?}");
    }
    (1..=3).for_each(|id| cluster.kill(id));
    let leaderless = start(&mut cluster, Heal, in_directory(directory(4)));
    assert_eq!(leaderless, Err(ErrorCode::LeaderNotAvailable));
}

/// Breaks in production: balancing the load puts two replicas into one rack, or a dead rack can never be replaced.
#[test]
fn only_healing_and_decommissions_lose_a_rack() {
    let mut cluster = Cluster::new(0, "ringlog.balance=on");
    for (id, rack) in (1..).zip(["a", "b", "c", "a"]) {
        join(&mut cluster, id, Some(rack));
    }
    cluster
        .create_one(by_hand("t", &[(0, &[1, 2, 3]), (1, &[1, 2, 3])]))
        .expect("created");
    assert_eq!(start(&mut cluster, Load, to(&[1, 2, 4], &[4])), INVALID);
    assert_eq!(start(&mut cluster, Heal, to(&[1, 2, 4], &[4])), Ok(()));
    let same_racks = step(&cluster, "t", 1, Load, to(&[4, 2, 3], &[4]));
    assert_eq!(run(&mut cluster, BalanceCommand::Start(vec![same_racks])), Ok(()));
}

/// Breaks in production: moves begin after an operator has switched the balancer off, or has cancelled the decommission.
#[test]
fn a_goal_needs_its_mode_or_its_order() {
    let mut cluster = five_brokers("");
    let (change, forbidden) = (to(&[1, 2, 4], &[4]), Err(ErrorCode::PolicyViolation));
    assert_eq!(start(&mut cluster, Heal, change.clone()), forbidden);
    cluster
        .alter(4, "", &[("ringlog.balance", 0, Some("heal"))])
        .expect("altered");
    assert_eq!(start(&mut cluster, Load, change.clone()), forbidden);
    cluster
        .alter(4, "", &[("ringlog.balance", 1, None)])
        .expect("altered");

    let goal = BalanceGoal::Decommission;
    assert_eq!(decommission(&mut cluster, 3, &[spare(3)]), Ok(()));
    assert_eq!(start(&mut cluster, goal, change.clone()), forbidden);
    assert_eq!(decommission(&mut cluster, 3, &[directory(3)]), Ok(()));
    assert_eq!(start(&mut cluster, goal, change), Ok(()));
}

/// Breaks in production: during an upgrade, an older broker copies without a rate, or cannot be removed from the cluster.
#[test]
fn an_older_broker_stops_all_steps_but_its_own_decommission() {
    let mut cluster = five_brokers("ringlog.balance=on");
    let epoch = cluster.register(6, 1, PreviousShutdown::Clean);
    cluster.unfence(6, epoch);
    reassign(&mut cluster, Some(&[1, 2, 6]));
    cluster.set_isr("t", 0, &[1, 2, 3, 6]);
    let (change, unsupported) = (to(&[1, 2, 4], &[4]), Err(ErrorCode::UnsupportedVersion));
    assert_eq!(decommission(&mut cluster, 5, &[]), unsupported);
    assert_eq!(decommission(&mut cluster, 6, &[]), Ok(()));
    assert_eq!(start(&mut cluster, Heal, change.clone()), unsupported);
    assert_eq!(start(&mut cluster, BalanceGoal::Decommission, change), Ok(()));
}

/// Breaks in production: the timer of preferred leaders undoes the balancer's elections every five minutes.
#[test]
fn a_change_of_the_leader_changes_the_order_too() {
    let mut cluster = five_brokers("ringlog.balance=on");
    cluster.set_isr("t", 0, &[1, 2]);
    let lagging = start(&mut cluster, Leaders, to(&[3, 1, 2], &[]));
    assert_eq!(lagging, Err(ErrorCode::PreferredLeaderNotAvailable));
    assert_eq!(start(&mut cluster, Leaders, to(&[2, 1, 3], &[])), Ok(()));
    assert_eq!(cluster.partition("t", 0).replicas, ids(&[2, 1, 3]));
    assert!(!has_balance_state(&cluster.image));
    cluster.liveness.leader_balance().hurry(cluster.now);
    assert_eq!((cluster.tick(), cluster.shape("t", 0).0), (0, Some(2)));

    let mut manual = five_brokers("ringlog.balance=on\nauto.leader.rebalance.enable=false");
    let refused = start(&mut manual, Leaders, to(&[2, 1, 3], &[]));
    assert_eq!(refused, Err(ErrorCode::PolicyViolation));
}

/// Breaks in production: the controller believes a replica to be in a directory that has no copy of it yet.
#[test]
fn a_move_between_directories_runs_until_the_broker_reports_it() {
    let mut cluster = five_brokers("ringlog.balance=heal");
    let inside = |broker, directory| BalanceChange::Directory(place(broker, directory));
    assert_eq!(start(&mut cluster, Disk, inside(1, directory(1))), INVALID);
    assert_eq!(start(&mut cluster, Disk, inside(4, spare(4))), INVALID);
    let before = cluster.partition("t", 0).clone();
    assert_eq!(
        start(&mut cluster, Disk, inside(1, DirectoryId::UNASSIGNED)),
        Ok(())
    );
    assert_eq!(*cluster.partition("t", 0), before);
    assert_eq!(mark(&cluster).map(|mark| mark.change), Some(inside(1, spare(1))));
    report_directory(&mut cluster, 1, 0, spare(1));
    assert_eq!(mark(&cluster), None);
    sweep(&mut cluster);
    assert!(!has_balance_state(&cluster.image));
}

/// Breaks in production: an empty log counts as one with all records, and its election loses them.
#[test]
fn only_a_lost_replica_that_nobody_relies_on_is_recreated() {
    let mut cluster = five_brokers("ringlog.balance=heal\nmin.insync.replicas=3");
    let recreate = |broker| BalanceChange::Recreate(place(broker, spare(broker)));
    cluster.set_isr("t", 0, &[1, 2]);
    assert_eq!(start(&mut cluster, Heal, recreate(3)), INVALID, "it only lags");
    let request = AssignDirectories {
        broker_id: BrokerId(3),
        broker_epoch: cluster.epoch(3),
        online: vec![spare(3)],
        cordoned: None,
        assignments: Vec::new(),
    };
    cluster.call(Request::AssignDirectories(request)).expect("told");
    assert_eq!(cluster.shape("t", 0), (Some(1), vec![1, 2], vec![3]));
    assert_eq!(start(&mut cluster, Heal, recreate(3)), INVALID, "it is eligible");

    report_directory(&mut cluster, 3, 0, DirectoryId::LOST);
    let copy = BalanceChange::Directory(place(3, spare(3)));
    assert_eq!(start(&mut cluster, Heal, copy), INVALID);
    let epoch_before = cluster.partition("t", 0).leader_epoch;
    assert_eq!(start(&mut cluster, Heal, recreate(3)), Ok(()));
    let partition = cluster.partition("t", 0);
    assert_eq!(partition.directories, [directory(1), directory(2), spare(3)]);
    assert!(partition.leader == Some(BrokerId(1)) && partition.leader_epoch > epoch_before);
    assert!(mark(&cluster).is_some());
    cluster.set_isr("t", 0, &[1, 2, 3]);
    assert_eq!(mark(&cluster), None);
}

/// Breaks in production: a runaway planner makes each change of the metadata slow on all brokers.
#[test]
fn the_number_of_marks_is_bounded() {
    let mut cluster = five_brokers("ringlog.balance=on");
    let assignments = Vec::from_iter((0..1025).map(|number| (number, &[1][..])));
    cluster.create_one(by_hand("u", &assignments)).expect("created");
    let steps = (0..1025).map(|number| step(&cluster, "u", number, Load, to(&[2], &[2])));
    let command = BalanceCommand::Start(steps.collect());
    let mut started = results(&mut cluster, command).expect("decided");
    assert_eq!(started.pop(), Some(Err(ErrorCode::PolicyViolation)));
    assert_eq!(running_marks(&cluster.image).count(), 1024);
    assert_eq!(start(&mut cluster, Leaders, to(&[2, 1, 3], &[])), Ok(()));
}
