//! Mirrors follow the source's topics: partitions, configs, leader epochs and stops.

use super::*;
use crate::image::PartitionImage;

/// Breaks in production: a mirror deletes records that its source keeps, or an idle link fills the metadata log.
#[test]
fn a_mirror_follows_the_partitions_and_configs_of_its_source() {
    let mut cluster = linked(&[]);
    cluster.mirror_twice(MirrorChange::SyncTopics(vec![source("t", 2)]));
    assert_eq!(cluster.leader_epochs("t"), [1040, 1040]);
    assert_ne!(cluster.id("t"), SOURCE_TOPIC_ID);
    assert_eq!(cluster.mark("t").source_topic_id, SOURCE_TOPIC_ID);

    let changed = SourceTopic {
        source_epoch: LeaderEpoch(60),
        configs: Some(pairs(&[("cleanup.policy", "compact")])),
        local_configs: Vec::new(),
        ..source("t", 3)
    };
    cluster.mirror_twice(MirrorChange::SyncTopics(vec![changed]));
    assert_eq!(cluster.leader_epochs("t"), [1040, 1040, 1060]);
    let configs = ["cleanup.policy", "retention.ms", "min.insync.replicas"];
    let configs = configs.map(|name| cluster.config(ResourceKind::Topic, "t", name));
    assert_eq!(configs, [Some("compact"), None, Some("2")]);

    let rejected = SourceTopic {
        source_epoch: LeaderEpoch(950),
        configs: Some(pairs(&[("vendor.key", "1")])),
        ..source("t", 4)
    };
    assert_eq!(code(cluster.sync(rejected)), Some(ErrorCode::InvalidConfig));
    assert_eq!(cluster.leader_epochs("t"), [1950; 4]);
}

/// Breaks in production: a link takes over a local topic, or continues a log with the records of another topic.
#[test]
fn other_topics_do_not_become_mirrors() {
    let mut cluster = linked(&["t"]);
    let own = cluster.create_one(new_topic("own", 1, 1)).expect("created").id;
    let offset = cluster.next_offset;
    let mut rejects = |topic: SourceTopic, expected| assert_eq!(code(cluster.sync(topic)), Some(expected));
    let with = |name: &str, change: &dyn Fn(&mut SourceTopic)| {
        let mut topic = source(name, 3);
        change(&mut topic);
        topic
    };
    rejects(source("own", 1), ErrorCode::TopicAlreadyExists);
    rejects(
        with("own", &|topic| topic.adopts = Some(own)),
        ErrorCode::TopicAlreadyExists,
    );
    rejects(
        with("t", &|topic| topic.source_topic_id = own),
        ErrorCode::InconsistentTopicId,
    );
    rejects(source("__consumer_offsets", 1), ErrorCode::PolicyViolation);
    rejects(source("local-a", 1), ErrorCode::PolicyViolation);
    rejects(source("../a", 1), ErrorCode::InvalidTopicException);
    rejects(source("u", -1), ErrorCode::InvalidPartitions);
    rejects(source("u", i32::MAX), ErrorCode::PolicyViolation);
    rejects(
        with("u", &|topic| topic.source_epoch = LeaderEpoch(i32::MAX)),
        ErrorCode::InvalidRequest,
    );
    for name in [MIRROR, RESTORED] {
        let config = pairs(&[(name, "1,70,5000,old/topics/t-id")]);
        rejects(
            with("u", &|topic| topic.local_configs.clone_from(&config)),
            ErrorCode::InvalidConfig,
        );
        rejects(
            with("t", &|topic| topic.configs = Some(config.clone())),
            ErrorCode::InvalidConfig,
        );
    }
    cluster
        .sync(with("u", &|topic| topic.configs = None))
        .expect("no change");
    assert_eq!(cluster.next_offset, offset);
}

/// Breaks in production: the schemas of a source whose `_schemas` has other configs than ours are not copied.
#[test]
fn the_schemas_topic_gets_the_configs_of_the_source() {
    let mut cluster = upgraded("ringlog.schema.registry=true");
    cluster.create_link(settings()).expect("created");
    assert_eq!(
        code(cluster.sync(source("_schemas", 2))),
        Some(ErrorCode::InvalidPartitions)
    );
    cluster.sync(source("_schemas", 1)).expect("created");
    assert!(cluster.mark("_schemas").phase.is_read_only());
}

/// Breaks in production: a new epoch resets the ISR, ends a reassignment, or makes the brokers start the partition anew.
#[test]
fn a_higher_epoch_changes_nothing_else() {
    let mut cluster = linked(&["t"]);
    let leader = cluster.led("t", 0).leader.0;
    cluster.set_isr("t", 0, &[leader]);
    let target = cluster.partition("t", 0).replicas[..2].to_vec();
    let request = AlterPartitionReassignments {
        topics: vec![TopicReassignments {
            name: "t".to_owned(),
            partitions: vec![(PartitionId(0), Some(target))],
        }],
        allow_replication_factor_change: true,
    };
    cluster
        .call(Request::AlterPartitionReassignments(request))
        .expect("answered");
    let (before, image) = (cluster.partition("t", 0).clone(), cluster.image.clone());
    assert!(!before.eligible_leader_replicas.is_empty() && !before.removing_replicas.is_empty());

    let (topic_id, least) = (cluster.id("t"), LeaderEpoch(5000));
    cluster.mirror_twice(MirrorChange::RaiseEpochs { topic_id, least });
    let mut expected = PartitionImage {
        leader_epoch: least,
        ..before
    };
    expected.partition_epoch.0 += 1;
    assert_eq!(*cluster.partition("t", 0), expected);
    let record = Record::from(expected.to_record(topic_id, PartitionId(0)));
    let (after, delta) = image
        .apply(&[Record::decode(&record.encode()).expect("decoded")])
        .expect("fits");
    assert_eq!(
        after
            .partition(topic_id, PartitionId(0))
            .map(|partition| &**partition),
        Some(&expected)
    );
    assert!(delta.topics[&topic_id].partitions_added.is_empty());
    assert_eq!(delta.topics[&topic_id].partitions_changed.len(), 1);
    assert_eq!(after.replica_count(BrokerId(leader), directory(leader)), 2);
}

/// Breaks in production: a partition truncates more than the operator has permitted, or a replica with the removed records is elected.
#[test]
fn a_stop_lasts_until_its_truncation() {
    let mut cluster = linked(&["t"]);
    let led = cluster.led("t", 0);
    cluster.mirror_twice(MirrorChange::Stop(vec![(led, GAP)]));
    cluster.mirror_twice(MirrorChange::AllowTruncation(Vec::new()));
    cluster
        .mirror(MirrorChange::Stop(vec![(led, GAP)]))
        .expect("repeated");
    assert_eq!(
        (cluster.recorded_stop("t", 0), cluster.recorded_stop("t", 1)),
        (Some((GAP, true)), None)
    );
    let stale = MirrorStop::Stale {
        end: Offset(5),
        source_end: Some(Offset(9)),
    };
    cluster
        .mirror(MirrorChange::Stop(vec![(led, stale)]))
        .expect("stopped");
    assert_eq!(cluster.recorded_stop("t", 0), Some((stale, false)));

    cluster.mirror(MirrorChange::Truncated(led)).expect("truncated");
    assert_eq!(
        cluster.shape("t", 0),
        (Some(led.leader.0), vec![led.leader.0], Vec::new())
    );
    assert_eq!(
        (cluster.leader_epochs("t"), cluster.recorded_stop("t", 0)),
        (vec![1041, 1040], None)
    );
    for late in [MirrorChange::Stop(vec![(led, GAP)]), MirrorChange::Truncated(led)] {
        assert_eq!(code(cluster.mirror(late)), Some(ErrorCode::FencedLeaderEpoch));
    }
}

/// Breaks in production: the way back makes the only writable copy of a topic read-only again.
#[test]
fn a_topic_is_adopted_once() {
    let mut cluster = upgraded("");
    let id = cluster
        .create_one(with_config(new_topic("t", 2, 3), "segment.ms", Some("5")))
        .expect("created")
        .id;
    let failback = MirrorLink {
        is_failback: true,
        ..settings()
    };
    cluster.create_link(failback.clone()).expect("created");
    let adopted = |partition_count| SourceTopic {
        adopts: Some(id),
        ..source("t", partition_count)
    };
    assert_eq!(
        code(cluster.sync(adopted(1))),
        Some(ErrorCode::TopicAlreadyExists)
    );
    cluster.mirror_twice(MirrorChange::SyncTopics(vec![adopted(3)]));
    assert_eq!((cluster.id("t"), cluster.leader_epochs("t")), (id, vec![1040; 3]));
    assert_eq!(cluster.config(ResourceKind::Topic, "t", "segment.ms"), None);

    cluster.promote("t");
    cluster.sync(adopted(3)).expect("no change");
    cluster.mirror(MirrorChange::DeleteLink).expect("deleted");
    cluster.create_link(failback).expect("created");
    assert_eq!(
        code(cluster.sync(adopted(3))),
        Some(ErrorCode::TopicAlreadyExists)
    );
    assert_eq!(
        (
            cluster.mark("t").phase.is_read_only(),
            mirror_topics(&cluster.image, LINK).count()
        ),
        (false, 0)
    );
}

/// Breaks in production: a mirror that began in a small cluster keeps too few replicas when the other brokers arrive.
#[test]
fn a_mirror_remembers_the_replicas_that_it_lacks() {
    let mut cluster = linked(&["whole"]);
    let short = SourceTopic {
        wanted_replication_factor: 5,
        ..source("short", 1)
    };
    cluster.mirror_twice(MirrorChange::SyncTopics(vec![short]));
    let wanted = ["whole", "short"].map(|topic| cluster.image.wanted_replicas(topic));
    assert_eq!(wanted, [None, Some(5)]);
}
