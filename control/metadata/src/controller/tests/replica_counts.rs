//! The defaults of the replication factor and of `min.insync.replicas`.

use types::ErrorCode;

use super::*;
use crate::broker_settings::{self, FEATURE_PREFIX};

/// A broker with this file. `None`: one of 0.7.0 without properties.
fn join(cluster: &mut Cluster, id: i32, file: Option<&str>) {
    let earlier = FeatureRange {
        name: format!(r#"{FEATURE_PREFIX}{{"default.replication.factor":"1","min.insync.replicas":"1"}}"#),
        ..FeatureRange::default()
    };
    let settings = file.map_or(earlier, |file| {
        broker_settings::feature(&config_of(file), CLUSTER)
    });
    let mut request = registration(id, cluster.next_offset as u128, PreviousShutdown::Clean);
    request.features.push(settings);
    let served = FEATURE_RANGES.map(|(name, _, max_supported_version)| FeatureRange {
        name: name.to_owned(),
        max_supported_version,
        ..FeatureRange::default()
    });
    request.features.extend(served);
    cluster
        .call(Request::RegisterBroker(request))
        .expect("registered");
    cluster.unfence(id, cluster.epoch(id));
}

/// Three brokers, and the topic `t` on all of them. The controller has no properties.
fn of_files(files: [Option<&str>; 3]) -> Cluster {
    let mut cluster = Cluster::new(0, "");
    for (id, file) in (1..).zip(files) {
        join(&mut cluster, id, file);
    }
    cluster
        .create_one(by_hand("t", &[(0, &[1, 2, 3])]))
        .expect("created");
    cluster
}

fn default_factor(cluster: &mut Cluster) -> Result<usize, ErrorCode> {
    let name = format!("t{}", cluster.next_offset);
    let created = cluster.create_one(new_topic(&name, 1, -1));
    created
        .map(|topic| topic.replication_factor)
        .map_err(|error| error.code)
}

/// Breaks in production: a topic keeps one copy of its records, although nobody has asked for that.
#[test]
fn a_new_topic_has_three_replicas_or_one_on_each_broker() {
    for (broker_count, file, expected) in [
        (1, "", 1),
        (2, "", 2),
        (5, "", 3),
        (5, "default.replication.factor=1", 1),
        (5, "default.replication.factor=4", 4),
    ] {
        assert_eq!(
            default_factor(&mut Cluster::new(broker_count, file)),
            Ok(expected)
        );
    }
}

/// Breaks in production: a topic that is created during an outage, or in a cluster's first second, has too few replicas for ever.
#[test]
fn brokers_that_are_down_and_voters_count() {
    let mut cluster = Cluster::new(2, "");
    cluster.voter_count = 3;
    assert_eq!(
        default_factor(&mut cluster),
        Err(ErrorCode::InvalidReplicationFactor)
    );
    cluster.register(3, 1, PreviousShutdown::Clean);
    cluster.kill(2);
    assert_eq!(default_factor(&mut cluster), Ok(3));
}

/// Breaks in production: the last follower has every acknowledged record, and is not elected when the leader dies.
#[test]
fn by_default_two_of_three_replicas_have_every_record() {
    let mut cluster = of_files([Some(""); 3]);
    cluster.set_isr("t", 0, &[1, 2]);
    cluster.set_isr("t", 0, &[1]);
    assert_eq!(cluster.shape("t", 0), (Some(1), vec![1], vec![2]));

    // The leader of two replicas acknowledges alone.
    cluster
        .create_one(by_hand("pair", &[(0, &[1, 2])]))
        .expect("created");
    cluster.set_isr("pair", 0, &[1]);
    assert_eq!(cluster.shape("pair", 0), (Some(1), vec![1], vec![]));
}

/// Breaks in production: a leader of 0.7.0, or one whose file says 1, acknowledges alone, and a replica without those records is elected.
#[test]
fn no_replica_is_eligible_while_a_leader_may_need_only_itself() {
    for other in [None, Some("min.insync.replicas=1")] {
        let mut cluster = of_files([Some(""), Some(""), other]);
        cluster.set_isr("t", 0, &[1]);
        assert_eq!(cluster.shape("t", 0), (Some(1), vec![1], vec![]));
    }
}

/// Breaks in production: a replica stays eligible across a rollback, and lacks the records that the older leader has acknowledged.
#[test]
fn the_election_of_an_earlier_release_ends_eligibility() {
    let mut cluster = of_files([Some(""); 3]);
    cluster.set_isr("t", 0, &[2, 1]);
    cluster.kill(3);
    cluster.kill(2);
    assert_eq!(cluster.shape("t", 0), (Some(1), vec![1], vec![2]));
    join(&mut cluster, 1, None);
    assert_eq!(cluster.shape("t", 0), (Some(1), vec![1], vec![]));
}

/// Breaks in production: each upgrade makes the cluster degraded, or a broker that needs only one copy goes unnoticed.
#[test]
fn an_unset_value_differs_from_one_only_after_the_upgrade() {
    let differences = |files| {
        let found = broker_settings::compare(&of_files(files).image).differences;
        Vec::from_iter(found.iter().map(ToString::to_string))
    };
    let one = Some("min.insync.replicas=1");
    assert!(differences([Some(""), one, None]).is_empty());
    assert_eq!(
        differences([Some(""), Some(""), one]),
        ["min.insync.replicas is 1 on broker 3; unset on brokers 1, 2"]
    );
    let registered = broker_settings::feature(&config_of(""), CLUSTER).name;
    assert!(
        registered.contains(r#""min.insync.replicas":"1""#),
        "{registered}"
    );
}

/// Breaks in production: one of three replicas acknowledges a transaction's state, or the controller undoes an operator's choice.
#[test]
fn a_reassignment_or_an_upgrade_raises_the_minimum_of_an_internal_topic() {
    let (topic, name) = (InternalTopic::TRANSACTIONS, config::MIN_INSYNC_REPLICAS);
    let properties = "transaction.state.log.num.partitions=1\n\
                      transaction.state.log.replication.factor=3\ntransaction.state.log.min.isr=2";
    let mut cluster = Cluster::new(0, properties);
    join(&mut cluster, 1, None);
    let names = vec![topic.to_owned()];
    cluster
        .call(Request::AutoCreateTopics(AutoCreateTopics { names }))
        .expect("decided");
    (2..=3).for_each(|id| join(&mut cluster, id, None));
    let request = AlterPartitionReassignments {
        topics: vec![TopicReassignments {
            name: topic.to_owned(),
            partitions: vec![(PartitionId(0), Some(ids(&[1, 2, 3])))],
        }],
        allow_replication_factor_change: true,
    };
    cluster
        .call(Request::AlterPartitionReassignments(request))
        .expect("decided");
    assert_eq!(cluster.config(ResourceKind::Topic, topic, name), Some("1"));
    cluster.set_isr(topic, 0, &[1, 2, 3]);
    assert_eq!(cluster.config(ResourceKind::Topic, topic, name), Some("2"));

    // A restart, the upgrade, and a restart after it.
    for (file, expected) in [(None, "1"), (Some(""), "2"), (Some(""), "1")] {
        cluster.alter(2, topic, &[(name, 0, Some("1"))]).expect("altered");
        join(&mut cluster, 1, file);
        assert_eq!(cluster.config(ResourceKind::Topic, topic, name), Some(expected));
    }
}
