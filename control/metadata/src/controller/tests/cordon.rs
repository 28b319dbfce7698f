//! Cordoned and decommissioned brokers and log directories get no new replicas.

use std::collections::BTreeSet;

use config::{BALANCE_STATE_PREFIX, Decommission};
use types::ErrorCode;

use super::*;

/// The broker reports its directories. Returns the number of records.
fn report(cluster: &mut Cluster, id: i32, online: &[DirectoryId], cordoned: Option<&[DirectoryId]>) -> i64 {
    let before = cluster.next_offset;
    let request = AssignDirectories {
        broker_id: BrokerId(id),
        broker_epoch: cluster.epoch(id),
        online: online.to_vec(),
        cordoned: cordoned.map(<[DirectoryId]>::to_vec),
        assignments: Vec::new(),
    };
    cluster.call(Request::AssignDirectories(request)).expect("told");
    cluster.next_offset - before
}

fn cordon(cluster: &mut Cluster, id: i32) {
    report(cluster, id, &[], Some(&[directory(id)]));
}

fn order_decommission(cluster: &mut Cluster, id: i32) {
    let order = Decommission {
        broker: BrokerId(id),
        directories: Vec::new(),
        is_by_range: false,
    };
    cluster.replay(&[Record::from(ConfigRecord {
        resource_type: ResourceKind::Broker.id(),
        name: format!("{BALANCE_STATE_PREFIX}decommission.{id}"),
        value: Some(serde_json::to_string(&order).expect("JSON")),
        ..ConfigRecord::default()
    })]);
}

fn auto_create(cluster: &mut Cluster, name: &str) {
    let names = vec![name.to_owned()];
    cluster
        .call(Request::AutoCreateTopics(AutoCreateTopics { names }))
        .expect("decided");
}

/// The brokers with replicas of the topic, and those with leaders.
fn brokers_of(cluster: &Cluster, topic: &str) -> (Vec<i32>, Vec<i32>) {
    let partitions = || {
        cluster
            .image
            .topic_by_name(topic)
            .expect("created")
            .partitions
            .values()
    };
    let replicas = partitions().flat_map(|partition| partition.replicas.clone());
    let leaders = partitions().filter_map(|partition| partition.leader);
    let numbers = |ids: BTreeSet<BrokerId>| ids.into_iter().map(|id| id.0).collect::<Vec<_>>();
    (numbers(replicas.collect()), numbers(leaders.collect()))
}

fn registered_cordon(cluster: &Cluster, id: i32) -> Option<Vec<DirectoryId>> {
    let broker = cluster.image.broker(BrokerId(id)).expect("registered");
    broker.cordoned_log_dirs.clone()
}

/// Breaks in production: an idle cluster keeps writing metadata, or gets records that its former Kafka cannot read.
#[test]
fn only_a_change_of_the_cordon_is_written() {
    let mut cluster = Cluster::new(1, "");
    let (a, b) = (directory(1), directory(50));
    assert_eq!(report(&mut cluster, 1, &[], Some(&[])), 0);
    assert_eq!(registered_cordon(&cluster, 1), None);
    assert_eq!(report(&mut cluster, 1, &[], Some(&[a, b])), 1);
    assert_eq!(report(&mut cluster, 1, &[], Some(&[b, a])), 0);
    assert_eq!(report(&mut cluster, 1, &[], None), 0);
    assert_eq!(report(&mut cluster, 1, &[], Some(&[])), 1);
    assert_eq!(registered_cordon(&cluster, 1), Some(Vec::new()));
}

/// Breaks in production: a broker gets replicas between its start and its first report, a change of its listeners lifts
/// its cordon, or the cordon outlasts a rollback of the broker.
#[test]
fn each_process_registers_its_own_cordon() {
    let mut cluster = Cluster::new(0, "");
    let request = RegisterBroker {
        cordoned_log_dirs: vec![directory(1)],
        ..registration(1, 1, PreviousShutdown::Clean)
    };
    cluster
        .call(Request::RegisterBroker(request))
        .expect("registered");
    cluster.register(1, 1, PreviousShutdown::Clean);
    assert_eq!(registered_cordon(&cluster, 1), Some(vec![directory(1)]));
    cluster.register(1, 2, PreviousShutdown::Clean);
    assert_eq!(registered_cordon(&cluster, 1), None);
}

/// Breaks in production: during an upgrade, the controller cannot read the requests of brokers of the earlier release.
#[test]
fn requests_without_the_cordon_are_read() {
    let register = registration(1, 1, PreviousShutdown::Clean);
    let mut json = serde_json::to_value(&register).expect("JSON");
    let fields = json.as_object_mut().expect("an object");
    assert!(fields.remove("cordoned_log_dirs").is_some());
    assert_eq!(
        serde_json::from_value::<RegisterBroker>(json).expect("read"),
        register
    );
    let json = r#"{"broker_id":1,"broker_epoch":2,"online":[],"assignments":[]}"#;
    let assign: AssignDirectories = serde_json::from_str(json).expect("read");
    assert_eq!(assign.cordoned, None);
}

/// Breaks in production: a broker that is being emptied never ends, because new partitions keep arriving.
#[test]
fn new_partitions_avoid_cordoned_and_decommissioned_brokers() {
    let mut cluster = Cluster::new(4, "num.partitions=8\ndefault.replication.factor=2");
    cordon(&mut cluster, 3);
    order_decommission(&mut cluster, 4);
    cluster.create_one(new_topic("a", 8, 2)).expect("created");
    assert_eq!(cluster.grow(vec![more("a", 16)]).remove(0).result, Ok(()));
    auto_create(&mut cluster, "b");
    for topic in ["a", "b"] {
        assert_eq!(brokers_of(&cluster, topic), (vec![1, 2], vec![1, 2]));
    }
    let refused = cluster.create_one(new_topic("c", 1, 3)).unwrap_err();
    assert_eq!(refused.code, ErrorCode::InvalidReplicationFactor);
    assert!(
        refused
            .message
            .expect("a cause")
            .ends_with("log directories cordoned.")
    );
    for id in [3, 4] {
        let refused = cluster.create_one(by_hand("c", &[(0, &[1, id])])).unwrap_err();
        assert_eq!(refused.code, ErrorCode::InvalidReplicaAssignment);
    }
}

/// Breaks in production: a disk that is being replaced gets new replicas.
#[test]
fn new_partitions_avoid_a_cordoned_directory() {
    let mut cluster = Cluster::new(1, "");
    let (a, b) = (directory(1), directory(50));
    report(&mut cluster, 1, &[a, b], Some(&[a]));
    cluster.create_one(new_topic("t", 4, 1)).expect("created");
    assert_eq!(cluster.image.replica_count(BrokerId(1), b), 4);
}

/// Breaks in production: a partition cannot be moved at all while one of its brokers is cordoned or unregistered.
#[test]
fn existing_replicas_may_stay() {
    let mut cluster = Cluster::new(2, "");
    cordon(&mut cluster, 2);
    let check = |replicas: &[i32], existing: &[i32]| {
        super::super::placement::check_manual(&cluster.image, &ids(replicas), &ids(existing), None).is_ok()
    };
    assert!(check(&[1, 2, 9], &[2, 9]));
    assert!(!check(&[1, 2], &[1]) && !check(&[1, 9], &[1]) && !check(&[9, 9], &[9]));
}

/// Breaks in production: no group can form while a broker is cordoned, or the offsets keep too few copies after the cordon.
#[test]
fn an_internal_topic_uses_cordoned_brokers_only_if_it_needs_them() {
    let placed = |broker_count, cordoned: &[i32], decommissioned: &[i32]| {
        let mut cluster = Cluster::new(broker_count, "");
        cordoned.iter().for_each(|id| cordon(&mut cluster, *id));
        decommissioned
            .iter()
            .for_each(|id| order_decommission(&mut cluster, *id));
        auto_create(&mut cluster, InternalTopic::OFFSETS);
        assert_eq!(short_topics(&cluster.config, &cluster.image).next(), None);
        brokers_of(&cluster, InternalTopic::OFFSETS)
    };
    assert_eq!(placed(4, &[4], &[]), (vec![1, 2, 3], vec![1, 2, 3]));
    assert_eq!(placed(4, &[3], &[4]), (vec![1, 2, 3], vec![1, 2]));
    assert_eq!(placed(3, &[], &[3]), (vec![1, 2], vec![1, 2]));
    assert_eq!(placed(1, &[1], &[]), (vec![1], vec![1]));
}

/// Breaks in production: partitions that are added during a decommission get one replica too many, or are rejected.
#[test]
fn a_moving_partition_does_not_raise_the_replication_factor() {
    let mut cluster = Cluster::new(3, "");
    cluster
        .create_one(by_hand("t", &[(0, &[1, 3])]))
        .expect("created");
    let request = AlterPartitionReassignments {
        topics: vec![TopicReassignments {
            name: "t".to_owned(),
            partitions: vec![(PartitionId(0), Some(ids(&[1, 2])))],
        }],
        allow_replication_factor_change: false,
    };
    cluster
        .call(Request::AlterPartitionReassignments(request))
        .expect("decided");
    assert_eq!(cluster.partition("t", 0).replicas.len(), 3);
    assert_eq!(cluster.grow(vec![more("t", 2)]).remove(0).result, Ok(()));
    assert_eq!(cluster.partition("t", 1).replicas.len(), 2);
}
