//! How the balancer's moves end: completed, cancelled, or overridden by an operator.

use config::BalanceGoal::{Disk, Heal, Load, ReplicationFactor};

use super::*;

fn cancel(cluster: &mut Cluster) -> Result<(), ErrorCode> {
    let key = key(cluster, "t", 0);
    run(
        cluster,
        BalanceCommand::Cancel(vec![(key.topic_id, key.partition)]),
    )
}

/// Breaks in production: a new broker gets replicas but no traffic, or leaders change although an operator has forbidden it.
#[test]
fn a_sweep_elects_the_first_replica_of_a_completed_move() {
    for (is_automatic, leader) in [(true, 4), (false, 1)] {
        let properties = format!("ringlog.balance=on\nauto.leader.rebalance.enable={is_automatic}");
        let mut cluster = five_brokers(&properties);
        assert_eq!(start(&mut cluster, Load, to(&[4, 1, 2], &[4])), Ok(()));
        sweep(&mut cluster);
        assert!(mark(&cluster).is_some());
        cluster.set_isr("t", 0, &[1, 2, 3, 4]);
        assert_eq!(mark(&cluster), None);
        assert_eq!(cancel(&mut cluster), Err(ErrorCode::NoReassignmentInProgress));
        sweep(&mut cluster);
        assert_eq!(cluster.shape("t", 0), (Some(leader), vec![1, 2, 4], vec![]));
        assert!(!has_balance_state(&cluster.image));
    }
}

/// Breaks in production: a cancelled move leaves a replica, a rate or another preferred leader behind.
#[test]
fn a_cancellation_restores_the_replicas() {
    let mut cluster = five_brokers("ringlog.balance=on");
    assert_eq!(start(&mut cluster, Load, to(&[4, 5, 3], &[4, 5])), Ok(()));
    cluster.set_isr("t", 0, &[1, 2, 3, 4]);
    assert_eq!(cancel(&mut cluster), Ok(()));
    assert_eq!(cluster.partition("t", 0).replicas, ids(&[1, 3, 2]));
    assert_eq!(cluster.shape("t", 0), (Some(1), vec![1, 2, 3], vec![]));
    assert!(!has_balance_state(&cluster.image));

    let inside = BalanceChange::Directory(place(1, spare(1)));
    assert_eq!(start(&mut cluster, Disk, inside), Ok(()));
    assert_eq!(cancel(&mut cluster), Ok(()));
    assert!(!has_balance_state(&cluster.image));
}

/// Breaks in production: one of two new replicas stalls, and the cancellation stops the producers or deletes the only copy.
#[test]
fn a_cancellation_keeps_the_added_replicas_that_the_isr_needs() {
    let mut cluster = five_brokers("ringlog.balance=heal\nmin.insync.replicas=2");
    cluster.kill(2);
    cluster.kill(3);
    assert_eq!(start(&mut cluster, Heal, to(&[1, 4, 5], &[4, 5])), Ok(()));
    cluster.set_isr("t", 0, &[1, 4]);
    assert_eq!(cancel(&mut cluster), Ok(()));
    let partition = cluster.partition("t", 0);
    assert!(partition.replicas == ids(&[1, 4, 3]) && !partition.is_reassigning());
    assert_eq!(cluster.shape("t", 0), (Some(1), vec![1, 4], vec![]));

    let mut cluster = five_brokers("ringlog.balance=on\nunclean.leader.election.enable=true");
    assert_eq!(start(&mut cluster, Load, to(&[4, 5, 3], &[4, 5])), Ok(()));
    cluster.set_isr("t", 0, &[1, 2, 3, 4]);
    (1..=5)
        .rev()
        .filter(|id| *id != 4)
        .for_each(|id| cluster.kill(id));
    cluster.kill(4);
    assert_eq!(cluster.shape("t", 0), (None, vec![], vec![4]));
    assert_eq!(cancel(&mut cluster), Err(ErrorCode::InvalidReplicaAssignment));
}

/// Breaks in production: the growth of `__consumer_offsets` is cancelled while its first broker is down, and no group can commit.
#[test]
fn a_cancellation_does_not_raise_the_required_number_of_replicas() {
    let mut cluster = Cluster::new(0, "ringlog.balance=heal\nmin.insync.replicas=2");
    (1..=3).for_each(|id| join(&mut cluster, id, None));
    cluster.create_one(by_hand("t", &[(0, &[1])])).expect("created");
    let grow = to(&[1, 2, 3], &[2, 3]);
    assert_eq!(start(&mut cluster, ReplicationFactor, grow), Ok(()));
    cluster.set_isr("t", 0, &[1, 2]);
    cluster.kill(1);
    assert_eq!(cancel(&mut cluster), Ok(()));
    assert_eq!(cluster.shape("t", 0), (Some(2), vec![2], vec![]));
    assert_eq!(cluster.partition("t", 0).replicas, ids(&[2]));
}

/// Breaks in production: the balancer throttles or cancels a move that an operator has ordered.
#[test]
fn an_operator_takes_a_move_over() {
    for target in [Some(&[1, 2, 5][..]), Some(&[1, 2, 4][..]), None] {
        let mut cluster = five_brokers("ringlog.balance=on");
        assert_eq!(start(&mut cluster, Load, to(&[1, 2, 4], &[4])), Ok(()));
        reassign(&mut cluster, target);
        assert!(!has_balance_state(&cluster.image), "{target:?}");
        assert_eq!(cancel(&mut cluster), Err(ErrorCode::NoReassignmentInProgress));
        assert_eq!(cluster.partition("t", 0).is_reassigning(), target.is_some());
    }
}

/// Breaks in production: a cluster that began with one broker acknowledges transactions with a single copy for ever.
#[test]
fn an_internal_topic_that_has_grown_gets_its_minimum_of_replicas() {
    let topic = InternalTopic::TRANSACTIONS;
    let properties = "ringlog.balance=on\ntransaction.state.log.num.partitions=2\n\
                      transaction.state.log.replication.factor=3\ntransaction.state.log.min.isr=2";
    for is_swept in [true, false] {
        let mut cluster = Cluster::new(0, properties);
        join(&mut cluster, 1, None);
        let names = vec![topic.to_owned()];
        cluster
            .call(Request::AutoCreateTopics(AutoCreateTopics { names }))
            .expect("decided");
        (2..=4).for_each(|id| join(&mut cluster, id, None));
        let grow = |number| {
            step(
                &cluster,
                topic,
                number,
                ReplicationFactor,
                to(&[1, 2, 3], &[2, 3]),
            )
        };
        let command = BalanceCommand::Start(vec![grow(0), grow(1)]);
        assert_eq!(results(&mut cluster, command), Ok(vec![Ok(()), Ok(())]));
        cluster.set_isr(topic, 0, &[1, 2, 3]);
        sweep(&mut cluster);
        assert_eq!(
            cluster.config(ResourceKind::Topic, topic, "min.insync.replicas"),
            Some("1")
        );

        cluster.set_isr(topic, 1, &[1, 2, 3]);
        let next = step(&cluster, topic, 1, Load, to(&[1, 2, 4], &[4]));
        let command = match is_swept {
            true => BalanceCommand::Sweep,
            false => BalanceCommand::Start(vec![next]),
        };
        assert_eq!(run(&mut cluster, command), Ok(()));
        assert_eq!(
            cluster.config(ResourceKind::Topic, topic, "min.insync.replicas"),
            Some("2")
        );
    }
}

/// Two brokers join a cluster whose only one has the topic `t`, which wants three replicas.
fn outgrown() -> Cluster {
    let mut cluster = Cluster::new(0, "");
    join(&mut cluster, 1, None);
    let topic = with_config(new_topic("t", 1, 1), config::WANTED_REPLICAS, Some("3"));
    cluster.create_one(topic).expect("created");
    assert_eq!(short_topics(&cluster.config, &cluster.image).next(), None);
    (2..=3).for_each(|id| join(&mut cluster, id, None));
    assert_eq!(short_topics(&cluster.config, &cluster.image).next(), Some("t"));
    cluster
}

/// Breaks in production: a topic that was restored on the first broker stays there, unless an operator switches the balancer on.
#[test]
fn a_topic_remembers_its_replicas_until_it_has_them() {
    let mut cluster = outgrown();
    let changed = cluster.alter(2, "t", &[(config::WANTED_REPLICAS, 0, Some("2"))]);
    assert_eq!(changed.map_err(|error| error.code), Err(ErrorCode::InvalidConfig));
    for (target, added, wanted) in [(&[1, 2][..], 2, Some(3)), (&[1, 2, 3][..], 3, None)] {
        assert_eq!(
            start(&mut cluster, ReplicationFactor, to(target, &[added])),
            Ok(())
        );
        cluster.set_isr("t", 0, target);
        sweep(&mut cluster);
        assert_eq!(cluster.image.wanted_replicas("t"), wanted);
    }
}

/// Breaks in production: the balancer adds the replicas again that an operator has removed.
#[test]
fn a_lower_replication_factor_ends_the_growth() {
    let mut cluster = outgrown();
    assert_eq!(start(&mut cluster, ReplicationFactor, to(&[1, 2], &[2])), Ok(()));
    cluster.set_isr("t", 0, &[1, 2]);
    let request = AlterPartitionReassignments {
        topics: vec![TopicReassignments {
            name: "t".to_owned(),
            partitions: vec![(PartitionId(0), Some(ids(&[1])))],
        }],
        allow_replication_factor_change: true,
    };
    cluster
        .call(Request::AlterPartitionReassignments(request))
        .expect("decided");
    assert_eq!(short_topics(&cluster.config, &cluster.image).next(), None);
}
