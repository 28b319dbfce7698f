//! Tiered storage: its feature level, restored topics, and the folders of deleted topics.

use config::{REMOTE_STORAGE_ENABLE, RESTORED};
use types::{ErrorCode, LeaderEpoch, ProducerId, UuidText};

use super::*;

const FOLDER: &str = "old/topics/t-id";

fn with_bucket(id: i32, incarnation: u128) -> RegisterBroker {
    RegisterBroker {
        features: vec![FeatureRange {
            name: REMOTE_VERSION_FEATURE.to_owned(),
            max_supported_version: 1,
            ..FeatureRange::default()
        }],
        ..registration(id, incarnation, PreviousShutdown::Clean)
    }
}

fn cluster(brokers: i32) -> Cluster {
    let mut cluster = Cluster::new(0, "ringlog.remote.url=file:///old");
    for id in 1..=brokers {
        cluster
            .call(Request::RegisterBroker(with_bucket(id, 1)))
            .expect("registered");
        cluster.unfence(id, cluster.epoch(id));
    }
    cluster
}

fn tiered(name: &str) -> NewTopic {
    with_config(new_topic(name, 1, 1), REMOTE_STORAGE_ENABLE, Some("true"))
}

fn restored(name: &str, folder: &str) -> NewTopic {
    with_config(
        new_topic(name, 1, 2),
        RESTORED,
        Some(&format!("1,70,5000,{folder}")),
    )
}

fn disable(cluster: &mut Cluster) -> Result<Response, ApiError> {
    cluster.call(Request::UpdateFeatures(UpdateFeatures {
        updates: vec![FeatureUpdate {
            name: REMOTE_VERSION_FEATURE.to_owned(),
            level: 0,
            upgrade_type: 2,
        }],
        validate_only: false,
    }))
}

/// Breaks in production: a broker that cannot read the bucket leads a tiered partition.
#[test]
fn the_level_guards_the_first_tiered_topic_and_no_other() {
    let mut cluster = cluster(1);
    cluster.register(2, 1, PreviousShutdown::Clean);
    cluster.create_one(new_topic("plain", 1, 1)).expect("created");
    let refused = cluster
        .create_one(tiered("t"))
        .expect_err("broker 2 has no bucket");
    assert_eq!(refused.code, ErrorCode::InvalidConfig);
    let enable = [(REMOTE_STORAGE_ENABLE, 0, Some("true"))];
    assert!(cluster.alter(2, "plain", &enable).is_err());
    assert!(!serves_tiering(&cluster.image));

    cluster
        .call(Request::RegisterBroker(with_bucket(2, 2)))
        .expect("registered");
    assert_eq!(cluster.alter(2, "plain", &enable), Ok(()));
    assert!(serves_tiering(&cluster.image));
    let without = Request::RegisterBroker(registration(3, 1, PreviousShutdown::Clean));
    assert_eq!(
        cluster.call(without).expect_err("no bucket").code,
        ErrorCode::UnsupportedVersion
    );
}

#[test]
fn topics_that_kafka_has_tiered_do_not_become_ours() {
    let mut cluster = cluster(1);
    cluster.create_one(new_topic("kafka", 1, 1)).expect("created");
    let (resource, value) = (ConfigResource::topic("kafka"), Some("true".to_owned()));
    cluster.replay(&[crate::controller::configs::record(
        &resource,
        REMOTE_STORAGE_ENABLE,
        value,
    )]);
    assert_eq!(
        cluster.alter(2, "kafka", &[("retention.ms", 0, Some("5"))]),
        Ok(())
    );
    assert!(!serves_tiering(&cluster.image));
    cluster.create_one(tiered("ours")).expect("created");
    assert_eq!(
        cluster.config(ResourceKind::Topic, "kafka", REMOTE_STORAGE_ENABLE),
        None
    );
    assert_eq!(
        cluster.config(ResourceKind::Topic, "ours", REMOTE_STORAGE_ENABLE),
        Some("true")
    );
}

#[test]
fn a_restored_topic_continues_its_epochs_and_producer_ids() {
    let mut cluster = cluster(2);
    cluster.create_one(restored("t", FOLDER)).expect("created");
    let partition = cluster.partition("t", 0);
    assert_eq!(partition.leader_epoch, LeaderEpoch(70));
    assert_eq!(partition.leader_recovery, LeaderRecovery::Recovering);
    assert_eq!(partition.isr, Vec::from_iter(partition.leader));
    assert!(cluster.image.next_producer_id() >= ProducerId(5000));
    assert_eq!(least_new_producer_id(&cluster.image), ProducerId(5000));
    assert!(serves_tiering(&cluster.image));
}

/// Breaks in production: two topics delete each other's objects.
#[test]
fn a_folder_has_one_topic() {
    let mut cluster = cluster(2);
    let results = cluster.create(vec![restored("a", FOLDER), restored("b", FOLDER)]);
    assert!(results[0].result.is_ok() && results[1].result.is_err());
    let id = cluster.create_one(tiered("t")).expect("created").id;
    let own = format!("{CLUSTER}/topics/t-{}", UuidText(id));
    for _before_and_after_deletion in 0..2 {
        assert!(cluster.create_one(restored("c", FOLDER)).is_err());
        assert!(cluster.create_one(restored("c", &own)).is_err());
        cluster.delete(vec![named("a"), named("t")]);
    }
}

#[test]
fn a_deleted_topic_leaves_an_order_until_its_folder_is_empty() {
    let mut cluster = cluster(2);
    cluster.create_one(restored("t", FOLDER)).expect("created");
    assert!(disable(&mut cluster).is_err());
    cluster.delete(vec![named("t")]);
    let deleted = DeletedFolder::all(&cluster.image).next().expect("an order");
    assert_eq!(
        deleted.restored.as_ref().map(|restored| &*restored.prefix),
        Some(FOLDER)
    );
    assert!(disable(&mut cluster).is_err());
    cluster.call(deleted.completion()).expect("decided");
    assert_eq!(DeletedFolder::all(&cluster.image).count(), 0);
    assert!(disable(&mut cluster).is_ok() && !serves_tiering(&cluster.image));
}

#[test]
fn a_cluster_without_a_bucket_keeps_its_metadata() {
    let mut cluster = Cluster::new(1, "");
    cluster.create_one(new_topic("t", 1, 1)).expect("created");
    cluster.delete(vec![named("t")]);
    assert_eq!(cluster.image.configs().count(), 0);
}

/// Breaks in production: the broker starts an empty log, and gives out the offsets of uploaded records again.
#[test]
fn an_only_replica_recovers_after_the_loss_of_its_disk() {
    let mut cluster = cluster(1);
    cluster.create(vec![tiered("t"), new_topic("plain", 1, 1)]);
    let crashed = |incarnation, disk| {
        Request::RegisterBroker(RegisterBroker {
            previous_shutdown: PreviousShutdown::Unclean,
            log_dirs: vec![directory(disk)],
            ..with_bucket(1, incarnation)
        })
    };
    cluster.call(crashed(2, 1)).expect("registered");
    assert_eq!(
        cluster.partition("t", 0).leader_recovery,
        LeaderRecovery::Recovered
    );
    cluster.call(crashed(3, 9)).expect("registered");
    cluster.unfence(1, cluster.epoch(1));
    assert_eq!(cluster.partition("t", 0).leader, Some(BrokerId(1)));
    assert_eq!(
        cluster.partition("t", 0).leader_recovery,
        LeaderRecovery::Recovering
    );
    assert_eq!(
        cluster.partition("plain", 0).leader_recovery,
        LeaderRecovery::Recovered
    );
}

/// Breaks in production: a log that has lost its segments gives out the offsets of uploaded records again.
#[test]
fn an_only_replica_recovers_after_the_loss_of_its_directory() {
    let mut cluster = cluster(1);
    for (topic, epoch, recovery) in [
        (tiered("t"), 1, LeaderRecovery::Recovering),
        (new_topic("plain", 1, 1), 0, LeaderRecovery::Recovered),
    ] {
        let name = topic.name.clone();
        let id = cluster.create_one(topic).expect("created").id;
        for _report_and_repetition in 0..2 {
            let request = AssignDirectories {
                broker_id: BrokerId(1),
                broker_epoch: cluster.image.broker(BrokerId(1)).expect("registered").epoch,
                online: Vec::new(),
                cordoned: None,
                assignments: vec![(id, PartitionId(0), DirectoryId::LOST)],
            };
            cluster.call(Request::AssignDirectories(request)).expect("told");
            let partition = cluster.partition(&name, 0);
            assert_eq!(
                (
                    partition.leader,
                    partition.leader_epoch,
                    partition.leader_recovery
                ),
                (Some(BrokerId(1)), LeaderEpoch(epoch), recovery)
            );
        }
    }
}

/// Breaks in production: a new leader takes live producers for those of the old cluster, and accepts their duplicates.
#[test]
fn partitions_added_to_a_restored_topic_begin_at_its_epoch() {
    let mut cluster = cluster(2);
    cluster.create_one(restored("t", FOLDER)).expect("created");
    assert_eq!(cluster.grow(vec![more("t", 2)])[0].result, Ok(()));
    let partition = cluster.partition("t", 1);
    assert_eq!(partition.leader_epoch, LeaderEpoch(70));
    assert_eq!(partition.leader_recovery, LeaderRecovery::Recovered);
}

fn and_config(mut topic: NewTopic, name: &str, value: &str) -> NewTopic {
    topic.configs.push((name.to_owned(), Some(value.to_owned())));
    topic
}

/// All brokers keep deleted topics.
fn keeping_cluster() -> Cluster {
    let mut cluster = Cluster::new(0, "ringlog.remote.url=file:///old");
    for id in 1..=2 {
        let mut broker = with_bucket(id, 1);
        broker.features.push(FeatureRange {
            name: RINGLOG_FEATURE.to_owned(),
            max_supported_version: i16::MAX,
            ..FeatureRange::default()
        });
        cluster.call(Request::RegisterBroker(broker)).expect("registered");
        cluster.unfence(id, cluster.epoch(id));
    }
    cluster
}

/// The names of the kept topics, and of those whose folders are to be emptied.
fn deleted(cluster: &Cluster) -> [String; 2] {
    let kept = Vec::from_iter(KeptTopic::all(&cluster.image).map(|kept| kept.name));
    let ordered = Vec::from_iter(DeletedFolder::all(&cluster.image).map(|order| order.topic));
    [kept, ordered].map(|mut names| {
        names.sort();
        names.join(" ")
    })
}

/// Creates and deletes the tiered topic `t`. Returns it with its folder.
fn kept_topic(cluster: &mut Cluster) -> (KeptTopic, String) {
    let id = cluster.create_one(tiered("t")).expect("created").id;
    cluster.delete(vec![named("t")]);
    let kept = KeptTopic::all(&cluster.image).find(|kept| kept.id == id);
    (
        kept.expect("kept"),
        format!("{CLUSTER}/topics/t-{}", UuidText(id)),
    )
}

/// Breaks in production: a deletion by mistake takes the backup with it.
#[test]
fn only_topics_with_uploads_are_kept() {
    let mut cluster = keeping_cluster();
    let compacted = |name| with_config(new_topic(name, 3, 2), "cleanup.policy", Some("compact"));
    let without_backup = and_config(compacted("n"), "ringlog.remote.backup", "false");
    let drill = and_config(tiered("d"), RESTORED, &format!("drill,1,1,{FOLDER}"));
    cluster.create(vec![
        tiered("t"),
        compacted("c"),
        without_backup,
        drill,
        new_topic("p", 1, 1),
    ]);
    cluster.delete(["t", "c", "n", "d", "p"].map(named).into());
    assert_eq!(deleted(&cluster), ["c t", "n p"]);
    let kept = KeptTopic::all(&cluster.image)
        .find(|kept| kept.is_compacted)
        .expect("kept");
    assert_eq!((kept.partition_count, kept.replication_factor), (3, 2));
    assert_eq!(Vec::from_iter(kept.configs.keys()), ["cleanup.policy"]);
}

/// Breaks in production: the records of a restored topic are deleted, or a purged topic comes back in part.
#[test]
fn either_the_restore_or_the_purge_gets_the_folder() {
    let mut cluster = keeping_cluster();
    let (kept, folder) = kept_topic(&mut cluster);
    cluster.create_one(restored("t", &folder)).expect("restored");
    assert!(cluster.call(Request::PurgeTopic(kept.purge())).is_err());
    assert_eq!(deleted(&cluster), ["", ""]);

    let mut cluster = keeping_cluster();
    let (kept, folder) = kept_topic(&mut cluster);
    assert!(disable(&mut cluster).is_err());
    for _request_and_repetition in 0..2 {
        cluster.call(Request::PurgeTopic(kept.purge())).expect("purged");
    }
    assert!(cluster.create_one(restored("t", &folder)).is_err());
    assert_eq!(deleted(&cluster), ["", "t"]);
}

/// Breaks in production: the expiry of the first deletion erases the topic just after the second one.
#[test]
fn a_second_deletion_keeps_the_folder_anew() {
    let mut cluster = keeping_cluster();
    let (first, folder) = kept_topic(&mut cluster);
    let again = and_config(restored("t", &folder), REMOTE_STORAGE_ENABLE, "true");
    cluster.create_one(again).expect("restored");
    cluster.delete(vec![named("t")]);
    let second = KeptTopic::all(&cluster.image).next().expect("kept");
    assert_eq!(second.id, first.id);
    let earlier = PurgeTopic {
        deleted_ms: second.deleted_ms - 1,
        ..second.purge()
    };
    assert!(cluster.call(Request::PurgeTopic(earlier)).is_err());
    cluster.call(Request::PurgeTopic(second.purge())).expect("purged");
    let order = DeletedFolder::all(&cluster.image).next().expect("an order");
    assert_eq!(order.restored.map(|restored| restored.prefix), Some(folder));
}

/// Breaks in production: a topic that was restored during a rollback loses its objects after the next upgrade.
#[test]
fn an_entry_whose_folder_is_in_use_orders_nothing() {
    let mut cluster = keeping_cluster();
    let (kept, folder) = kept_topic(&mut cluster);
    cluster.create_one(restored("t", &folder)).expect("restored");
    cluster.replay(&[kept.record()]);
    cluster.call(Request::PurgeTopic(kept.purge())).expect("decided");
    assert_eq!(deleted(&cluster), ["", ""]);
}

/// Breaks in production: a change of configs erases a backup early, or makes the brokers forget to erase it.
#[test]
fn users_cannot_change_the_entry_of_a_kept_topic() {
    let mut cluster = keeping_cluster();
    let name = format!(
        "{}{}",
        config::KEPT_PREFIX,
        UuidText(kept_topic(&mut cluster).0.id)
    );
    assert!(cluster.alter(4, "", &[(&name, 0, Some("{}"))]).is_err());
    assert!(cluster.alter(4, "", &[(&name, 1, None)]).is_err());
    assert_eq!(deleted(&cluster), ["t", ""]);
}
