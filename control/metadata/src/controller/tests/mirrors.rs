//! Links and mirrors: each command, and the limits that they put on users.

use config::{
    ConfigView, Detail, MIRROR, MIRROR_STATE_PREFIX, MirrorLink, MirrorPhase, MirrorStop, MirrorTopic,
    Overrides, RESTORED,
};
use types::{ErrorCode, LeaderEpoch, ProducerId, TopicIdPartition};

use super::*;
use crate::acl::AclBinding;
use crate::image::PartitionImage;

const LINK: &str = "old";
const SOURCE_TOPIC_ID: Uuid = Uuid::from_u128(77);
const GAP: MirrorStop = MirrorStop::Gap {
    end: Offset(5),
    source_start: Offset(9),
};

pub(super) fn feature() -> FeatureRange {
    FeatureRange {
        name: MIRROR_VERSION_FEATURE.to_owned(),
        max_supported_version: 1,
        ..FeatureRange::default()
    }
}

fn settings() -> MirrorLink {
    MirrorLink {
        name: LINK.to_owned(),
        source: "kafka:9092".to_owned(),
        source_cluster_id: "source".to_owned(),
        excluded_topics: vec!["local-.*".to_owned()],
        ..MirrorLink::default()
    }
}

fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    let owned = pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    owned.collect()
}

fn names(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

fn source(name: &str, partition_count: i32) -> SourceTopic {
    SourceTopic {
        name: name.to_owned(),
        source_topic_id: SOURCE_TOPIC_ID,
        partition_count,
        replication_factor: 3,
        source_epoch: LeaderEpoch(40),
        configs: Some(pairs(&[("retention.ms", "-1")])),
        local_configs: pairs(&[("min.insync.replicas", "2")]),
        adopts: None,
    }
}

/// Three brokers that know mirrors.
fn upgraded(properties: &str) -> Cluster {
    let mut cluster = Cluster::new(0, properties);
    for id in 1..=3 {
        let request = RegisterBroker {
            features: vec![feature()],
            ..registration(id, 1, PreviousShutdown::Clean)
        };
        cluster
            .call(Request::RegisterBroker(request))
            .expect("registered");
        cluster.unfence(id, cluster.epoch(id));
    }
    cluster
}

/// A cluster with the link, and with mirrors of two partitions.
fn linked(topics: &[&str]) -> Cluster {
    let mut cluster = upgraded("");
    cluster.create_link(settings()).expect("created");
    for topic in topics {
        cluster.sync(source(topic, 2)).expect("created");
    }
    cluster
}

fn code<T>(result: Result<T, ApiError>) -> Option<ErrorCode> {
    result.err().map(|error| error.code)
}

impl Cluster {
    /// The first error of the command or of one of its topics.
    pub(super) fn mirror(&mut self, change: MirrorChange) -> Result<(), ApiError> {
        let command = MirrorCommand {
            link: LINK.to_owned(),
            link_id: mirror_link(&self.image, LINK).map_or(Uuid::nil(), |link| link.id),
            change,
        };
        match self.call(Request::Mirror(command))? {
            Response::Mirror(results) => results.into_iter().try_for_each(|topic| topic.result),
            other => panic!("{other:?}"),
        }
    }

    /// Sends the change twice. The second time, it must succeed without a record.
    fn mirror_twice(&mut self, change: MirrorChange) {
        self.mirror(change.clone()).expect("accepted");
        let offset = self.next_offset;
        self.mirror(change).expect("accepted again");
        assert_eq!(self.next_offset, offset);
    }

    fn create_link(&mut self, link: MirrorLink) -> Result<(), ApiError> {
        self.mirror(MirrorChange::CreateLink(Box::new(link)))
    }

    fn link(&self) -> MirrorLink {
        mirror_link(&self.image, LINK).expect("a link")
    }

    fn sync(&mut self, topic: SourceTopic) -> Result<(), ApiError> {
        self.mirror(MirrorChange::SyncTopics(vec![topic]))
    }

    /// Makes an existing topic the mirror of a new link, whatever features the brokers have.
    pub(super) fn adopt(&mut self, topic: &str) {
        self.replay(&[Record::from(FeatureLevelRecord {
            name: MIRROR_VERSION_FEATURE.to_owned(),
            feature_level: 1,
            ..FeatureLevelRecord::default()
        })]);
        let link = MirrorLink {
            is_failback: true,
            ..settings()
        };
        self.create_link(link).expect("created");
        let adopted = SourceTopic {
            adopts: Some(self.id(topic)),
            ..source(topic, self.leader_epochs(topic).len() as i32)
        };
        self.sync(adopted).expect("adopted");
    }

    pub(super) fn id(&self, topic: &str) -> Uuid {
        self.image.topic_id(topic).expect("topic")
    }

    pub(super) fn mark(&self, topic: &str) -> MirrorTopic {
        mirror_mark(&self.image, topic).expect("a mark")
    }

    fn leader_epochs(&self, topic: &str) -> Vec<i32> {
        let partitions = self
            .image
            .topic_by_name(topic)
            .expect("topic")
            .partitions
            .values();
        partitions.map(|partition| partition.leader_epoch.0).collect()
    }

    /// Each partition ends at its number, in its present epoch.
    pub(super) fn evidence(&self, topic: &str) -> Completion {
        let ends = self.leader_epochs(topic).into_iter().zip(0..);
        Completion {
            topic_id: self.id(topic),
            generation: self.mark(topic).generation,
            ends: ends
                .map(|(epoch, end)| Some((LeaderEpoch(epoch), Offset(end))))
                .collect(),
        }
    }

    fn promote(&mut self, topic: &str) {
        self.mirror(MirrorChange::BeginPromotion(names(&[topic])))
            .expect("begun");
        self.mirror(MirrorChange::Complete(vec![self.evidence(topic)]))
            .expect("promoted");
    }

    fn led(&self, topic: &str, partition: i32) -> LedPartition {
        let state = self.partition(topic, partition);
        LedPartition {
            topic_id: self.id(topic),
            partition: PartitionId(partition),
            leader: state.leader.expect("led"),
            leader_epoch: state.leader_epoch,
        }
    }

    fn recorded_stop(&self, topic: &str, partition: i32) -> Option<(MirrorStop, bool)> {
        let key = TopicIdPartition::new(self.id(topic), PartitionId(partition));
        mirror_stop(&self.image, LINK, key).map(|recorded| (recorded.stop, recorded.may_truncate))
    }

    fn note_keys(&self) -> Vec<&str> {
        mirror_notes(&self.image, LINK, "").map(|(key, _)| key).collect()
    }

    fn set_mirror_level(&mut self, level: i16) -> Result<Response, ApiError> {
        self.call(Request::UpdateFeatures(UpdateFeatures {
            updates: vec![FeatureUpdate {
                name: MIRROR_VERSION_FEATURE.to_owned(),
                level,
                upgrade_type: if level == 0 { 2 } else { 1 },
            }],
            validate_only: false,
        }))
    }

    fn replace_all(&mut self, resource_type: i8, name: &str) {
        let resource = AlterConfigsResource {
            resource_type,
            name: name.to_owned(),
            configs: Vec::new(),
        };
        let request = AlterConfigs {
            resources: vec![resource],
            validate_only: false,
        };
        let response = self.call(Request::AlterConfigs(request));
        assert!(
            matches!(&response, Ok(Response::AlterConfigs(results)) if results[0].result.is_ok()),
            "{response:?}"
        );
    }
}

/// Breaks in production: a broker that does not know the mark leads a mirror, and accepts writes.
#[test]
fn the_level_keeps_older_brokers_out() {
    let mut cluster = upgraded("");
    assert!(cluster.set_mirror_level(1).is_err());
    cluster.register(4, 1, PreviousShutdown::Clean);
    assert_eq!(
        code(cluster.create_link(settings())),
        Some(ErrorCode::UnsupportedVersion)
    );
    assert!(!serves_mirrors(&cluster.image));

    let mut cluster = linked(&[]);
    assert!(serves_mirrors(&cluster.image));
    let older = registration(4, 1, PreviousShutdown::Clean);
    assert_eq!(
        code(cluster.call(Request::RegisterBroker(older))),
        Some(ErrorCode::UnsupportedVersion)
    );
}

/// Breaks in production: a rollback makes a mirror writable, or finds configs that its release does not know.
#[test]
fn the_level_ends_only_without_links_and_leaves_nothing() {
    let mut cluster = linked(&["t"]);
    assert_eq!(
        code(cluster.mirror(MirrorChange::DeleteLink)),
        Some(ErrorCode::PolicyViolation)
    );
    cluster.promote("t");
    assert!(cluster.set_mirror_level(0).is_err());
    cluster.mirror_twice(MirrorChange::DeleteLink);
    assert_eq!(
        (mirror_links(&cluster.image).count(), cluster.note_keys().len()),
        (0, 0)
    );
    assert!(!cluster.mark("t").phase.is_read_only());

    cluster.set_mirror_level(0).expect("lowered");
    assert_eq!(cluster.config(ResourceKind::Topic, "t", MIRROR), None);
    assert_eq!(cluster.image.config(&ConfigResource::all_brokers()), None);
    cluster.register(4, 1, PreviousShutdown::Clean);
}

/// Breaks in production: a new producer gets the id of one of the source's, and its records are dropped as duplicates.
#[test]
fn the_first_link_leaves_the_producer_ids_of_kafka() {
    let mut cluster = upgraded("");
    let request = AllocateProducerIds {
        broker_id: BrokerId(1),
        broker_epoch: cluster.epoch(1),
    };
    cluster
        .call(Request::AllocateProducerIds(request))
        .expect("allocated");
    assert_eq!(least_unshared_producer_id(&cluster.image), ProducerId(0));
    cluster.create_link(settings()).expect("created");
    let next = cluster.image.next_producer_id();
    assert!(next.0 >= 1 << 40);
    assert_eq!(least_unshared_producer_id(&cluster.image), ProducerId(1 << 40));

    cluster.mirror(MirrorChange::DeleteLink).expect("deleted");
    cluster.create_link(settings()).expect("created");
    cluster.sync(source("t", 1)).expect("created");
    assert_eq!(cluster.image.next_producer_id(), next);
    assert_eq!(cluster.mark("t").own_producer_ids_below, ProducerId(1000));
}

/// Breaks in production: a producer from before a restore has the id of one of the source's, and its records are dropped as duplicates.
#[test]
fn a_promotion_counts_the_producer_ids_of_a_restore() {
    for (restored, own) in [(5_000, 5_000), (1_i64 << 45, 1_i64 << 40)] {
        let mut cluster = linked(&["t", "restored"]);
        let value = format!(
            "1,70,{restored},{CLUSTER}/topics/r-{}",
            types::UuidText(SOURCE_TOPIC_ID)
        );
        let resource = ConfigResource::topic("restored");
        cluster.replay(&[crate::controller::configs::record(
            &resource,
            RESTORED,
            Some(value),
        )]);
        cluster.promote("t");
        assert_eq!(cluster.mark("t").own_producer_ids_below, ProducerId(own));
    }
}

/// Breaks in production: two commands overwrite each other's settings, or a task of a deleted link changes its successor.
#[test]
fn links_are_checked_and_fenced() {
    let mut cluster = upgraded("");
    let own = MirrorLink {
        source_cluster_id: CLUSTER.to_owned(),
        ..settings()
    };
    assert_eq!(code(cluster.create_link(own)), Some(ErrorCode::InvalidRequest));
    cluster.mirror_twice(MirrorChange::CreateLink(Box::new(settings())));
    let other = MirrorLink {
        skips_acls: true,
        ..settings()
    };
    assert_eq!(
        code(cluster.create_link(other.clone())),
        Some(ErrorCode::DuplicateResource)
    );

    let first = cluster.link();
    let alter = |link: MirrorLink| MirrorChange::AlterLink {
        expected: Box::new(first.clone()),
        link: Box::new(link),
    };
    assert_eq!(
        code(cluster.mirror(alter(MirrorLink::default()))),
        Some(ErrorCode::InvalidRequest)
    );
    cluster.mirror_twice(alter(other));
    assert_eq!((cluster.link().id, cluster.link().skips_acls), (first.id, true));
    assert_eq!(
        code(cluster.mirror(alter(settings()))),
        Some(ErrorCode::InvalidUpdateVersion)
    );

    cluster.mirror(MirrorChange::DeleteLink).expect("deleted");
    cluster.create_link(settings()).expect("created");
    let late = MirrorCommand {
        link: LINK.to_owned(),
        link_id: first.id,
        change: MirrorChange::BeginFailover(Vec::new()),
    };
    assert_eq!(
        code(cluster.call(Request::Mirror(late))),
        Some(ErrorCode::ResourceNotFound)
    );
}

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

/// Breaks in production: a topic becomes writable although its evidence is outdated, and records are lost.
#[test]
fn a_promotion_needs_current_evidence_for_all_its_topics() {
    let mut cluster = linked(&["a", "b"]);
    let complete = |cluster: &mut Cluster, b: Completion| {
        code(cluster.mirror(MirrorChange::Complete(vec![cluster.evidence("a"), b])))
    };
    let b = cluster.evidence("b");
    assert_eq!(complete(&mut cluster, b), Some(ErrorCode::InvalidUpdateVersion));
    cluster.mirror_twice(MirrorChange::BeginPromotion(Vec::new()));
    assert!(cluster.link().is_closed);
    assert_eq!(
        code(cluster.sync(source("new", 1))),
        Some(ErrorCode::PolicyViolation)
    );

    let b = cluster.evidence("b");
    cluster.mirror_twice(MirrorChange::CancelPromotion(Vec::new()));
    assert!(!cluster.link().is_closed);
    cluster
        .mirror(MirrorChange::BeginPromotion(Vec::new()))
        .expect("begun");
    assert_eq!(complete(&mut cluster, b), Some(ErrorCode::InvalidUpdateVersion));

    let b = cluster.evidence("b");
    cluster.sync(source("b", 3)).expect("grown");
    assert_eq!(complete(&mut cluster, b), Some(ErrorCode::InvalidUpdateVersion));

    let mut b = cluster.evidence("b");
    b.ends[1] = None;
    assert_eq!(complete(&mut cluster, b), Some(ErrorCode::FencedLeaderEpoch));

    cluster
        .mirror(MirrorChange::Stop(vec![(cluster.led("b", 1), GAP)]))
        .expect("stopped");
    let b = cluster.evidence("b");
    assert_eq!(
        complete(&mut cluster, b.clone()),
        Some(ErrorCode::InvalidUpdateVersion)
    );
    cluster
        .mirror(MirrorChange::Truncated(cluster.led("b", 1)))
        .expect("truncated");
    assert_eq!(complete(&mut cluster, b), Some(ErrorCode::FencedLeaderEpoch));
    assert_eq!(cluster.mark("a").phase, MirrorPhase::Promoting);

    cluster.mirror_twice(MirrorChange::Complete(vec![
        cluster.evidence("a"),
        cluster.evidence("b"),
    ]));
    let promoted = MirrorPhase::Promoted {
        leader_epoch: LeaderEpoch(1042),
        is_failover: false,
    };
    assert_eq!(cluster.mark("b").phase, promoted);
    assert_eq!(
        promotion_ends(&cluster.image, LINK, cluster.id("b")),
        Some([0, 1, 2].map(Offset).to_vec())
    );
    assert_eq!(cluster.grow(vec![more("b", 4)])[0].result, Ok(()));
    assert_eq!(cluster.leader_epochs("b"), [1042; 4]);
    assert!(
        cluster
            .mirror(MirrorChange::CancelPromotion(names(&["b"])))
            .is_err()
    );
    cluster.sync(source("b", 9)).expect("no change");
    assert_eq!(cluster.leader_epochs("b").len(), 4);
}

/// Breaks in production: after a change of the controller, the topics of one application become writable one by one.
#[test]
fn the_topics_of_one_promotion_share_a_generation() {
    let mut cluster = linked(&["a", "b", "c"]);
    let generations = |cluster: &Cluster| ["a", "b", "c"].map(|topic| cluster.mark(topic).generation);
    cluster.mirror_twice(MirrorChange::BeginPromotion(names(&["a"])));
    assert_eq!(
        (generations(&cluster), cluster.link().is_closed),
        ([1, 0, 0], false)
    );
    cluster.mirror_twice(MirrorChange::BeginPromotion(Vec::new()));
    assert_eq!(generations(&cluster), [2, 2, 2]);
    cluster.mirror_twice(MirrorChange::BeginPromotion(names(&["b", "b"])));
    assert_eq!(generations(&cluster), [2, 3, 2]);
    let unknown = cluster.mirror(MirrorChange::BeginPromotion(names(&["d"])));
    assert_eq!(code(unknown), Some(ErrorCode::UnknownTopicOrPartition));
}

/// Breaks in production: a failover waits for a partition without a leader, or is too large for the controller.
#[test]
fn a_failover_of_10_000_partitions_is_one_change() {
    let mut cluster = linked(&[]);
    cluster.sync(source("t", 10_000)).expect("created");
    let stops = (0..10_000)
        .map(|partition| (cluster.led("t", partition), GAP))
        .collect();
    cluster.mirror(MirrorChange::Stop(stops)).expect("stopped");
    cluster.mirror_twice(MirrorChange::BeginFailover(Vec::new()));
    assert_eq!(cluster.leader_epochs("t"), [1041; 10_000]);
    assert!(cluster.mirror(MirrorChange::CancelPromotion(Vec::new())).is_err());
    assert!(cluster.link().is_closed);

    let mut evidence = cluster.evidence("t");
    evidence.ends.fill(Some((LeaderEpoch(1041), Offset(i64::MAX))));
    evidence.ends[9_999] = None;
    cluster.mirror_twice(MirrorChange::Complete(vec![evidence]));
    assert!(matches!(
        cluster.mark("t").phase,
        MirrorPhase::Promoted {
            is_failover: true,
            ..
        }
    ));
    let ends = promotion_ends(&cluster.image, LINK, cluster.id("t")).expect("ends");
    assert_eq!(ends[9_998..], [Offset(i64::MAX), Offset::NONE]);
    assert_eq!(cluster.recorded_stop("t", 0), None);
    assert!(mirror_notes(&cluster.image, LINK, "").all(|(_, value)| value.len() <= NOTE_BYTES_MAX));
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
    let stale = MirrorStop::Stale { end: Offset(5) };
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

fn binding(topic: &str) -> AclBinding {
    AclBinding {
        resource_type: 2,
        resource_name: topic.to_owned(),
        pattern_type: 3,
        principal: "User:alice".to_owned(),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    }
}

/// Breaks in production: an operator closes a topic on the source after it has moved, and its clients lose their access here.
#[test]
fn the_acls_of_a_promoted_topic_no_longer_follow() {
    let mut cluster = linked(&["a", "b", "c"]);
    cluster.mirror_twice(MirrorChange::SyncAcls(["a", "c"].map(binding).to_vec()));
    cluster.promote("a");
    cluster.promote("b");
    cluster.mirror_twice(MirrorChange::SyncAcls(vec![binding("b")]));
    assert_eq!(
        ["a", "b", "c"].map(|name| cluster.image.acls().has(&binding(name))),
        [true, false, false]
    );
}

/// Breaks in production: a link removes the operator's own ACLs, or keeps one that the source has revoked.
#[test]
fn a_link_removes_only_its_own_acls() {
    let mut cluster = linked(&[]);
    let bindings = vec![binding("own")];
    cluster
        .call(Request::CreateAcls(CreateAcls { bindings }))
        .expect("created");
    cluster.mirror_twice(MirrorChange::SyncAcls(
        ["own", "a", "a", "b"].map(binding).to_vec(),
    ));
    assert_eq!(cluster.image.acls().len(), 3);
    let with_invalid = MirrorChange::SyncAcls(["", "b"].map(binding).to_vec());
    assert_eq!(
        code(cluster.mirror(with_invalid)),
        Some(ErrorCode::InvalidRequest)
    );
    assert_eq!(
        ["own", "a", "b"].map(|name| cluster.image.acls().has(&binding(name))),
        [true, false, true]
    );
}

/// Breaks in production: notes fill the metadata, or each of them makes all brokers resolve the configs of all topics.
#[test]
fn notes_are_bounded_and_leave_with_their_topic() {
    let mut cluster = linked(&["t"]);
    let note = |key: &str, bytes: usize| (key.to_owned(), Some("x".repeat(bytes)));
    let report = format!("failover.{}", cluster.id("t"));
    cluster.mirror_twice(MirrorChange::SetNotes(vec![
        note(&report, 1),
        note("moved.g", 1),
        ("absent".to_owned(), None),
    ]));
    assert_eq!(
        mirror_notes(&cluster.image, LINK, "moved.").collect::<Vec<_>>(),
        [("g", "x")]
    );
    let many = (0..1_000)
        .map(|number| note(&number.to_string(), NOTE_BYTES_MAX))
        .collect();
    for notes in [
        vec![note("stop.a", 1)],
        vec![note("", 1)],
        vec![note("a", NOTE_BYTES_MAX + 1)],
        many,
    ] {
        assert!(cluster.mirror(MirrorChange::SetNotes(notes)).is_err());
    }
    cluster
        .mirror(MirrorChange::Stop(vec![(cluster.led("t", 0), GAP)]))
        .expect("stopped");
    cluster.delete(vec![named("t")]);
    assert_eq!(cluster.note_keys(), ["moved.g"]);

    let record = Record::from(ConfigRecord {
        resource_type: ResourceKind::Broker.id(),
        name: format!("{MIRROR_STATE_PREFIX}note.{LINK}/moved.g"),
        value: None,
        ..ConfigRecord::default()
    });
    let (after, delta) = cluster.image.apply(&[record]).expect("fits");
    assert_eq!(mirror_notes(&after, LINK, "").count(), 0);
    assert!(delta.configs.is_empty() && !delta.is_empty());
}

/// Breaks in production: a user makes a mirror writable, shortens its retention, or makes the brokers connect to any address.
#[test]
fn users_change_only_the_local_configs() {
    let mut cluster = linked(&["t"]);
    let (mark, link) = (cluster.mark("t"), cluster.link());
    let forged = with_config(new_topic("u", 1, 1), MIRROR, Some(&mark.to_json()));
    assert_eq!(code(cluster.create_one(forged)), Some(ErrorCode::InvalidConfig));
    assert_eq!(
        code(cluster.alter(2, "t", &[(MIRROR, 1, None)])),
        Some(ErrorCode::InvalidConfig)
    );
    assert_eq!(
        code(cluster.alter(2, "t", &[("retention.ms", 0, Some("1"))])),
        Some(ErrorCode::PolicyViolation)
    );
    assert_eq!(
        code(cluster.grow(vec![more("t", 3)]).remove(0).result),
        Some(ErrorCode::PolicyViolation)
    );
    let entry = format!("{MIRROR_STATE_PREFIX}link.{LINK}");
    for (operation, value) in [(0, Some("{}")), (1, None)] {
        assert!(
            cluster
                .alter(4, "", &[(entry.as_str(), operation, value)])
                .is_err()
        );
    }
    cluster
        .alter(2, "t", &[("min.insync.replicas", 0, Some("1"))])
        .expect("altered");

    cluster.replace_all(2, "t");
    cluster.replace_all(4, "");
    assert_eq!((cluster.mark("t"), cluster.link()), (mark, link));
    let configs =
        ["retention.ms", "min.insync.replicas"].map(|name| cluster.config(ResourceKind::Topic, "t", name));
    assert_eq!(configs, [Some("-1"), None]);

    cluster.promote("t");
    cluster.replace_all(2, "t");
    assert_eq!(cluster.config(ResourceKind::Topic, "t", "retention.ms"), None);
    assert!(!cluster.mark("t").phase.is_read_only());
}

/// Breaks in production: tools copy a mark or a link to another cluster, or the way back cannot read the mark.
#[test]
fn describe_configs_shows_the_mark_and_no_link() {
    let cluster = linked(&["t"]);
    let overrides = |resource: ConfigResource| &**cluster.image.config(&resource).expect("configs");
    let none = Overrides::new();
    let view = ConfigView::new(
        &cluster.controller.config,
        overrides(ConfigResource::all_brokers()),
        &none,
    );
    assert!(view.describe_all_brokers(Detail::default()).is_empty());
    let of_broker = view.describe_broker(Detail::default());
    assert!(
        of_broker
            .iter()
            .all(|row| !row.name.starts_with(MIRROR_STATE_PREFIX))
    );
    let own = overrides(ConfigResource::topic("t"));
    let rows = view.describe_topic(own, Detail::default());
    let row = rows.into_iter().find(|row| row.name == MIRROR).expect("a row");
    assert_eq!(
        (row.read_only, row.value),
        (true, Some(cluster.mark("t").to_json()))
    );
    assert_eq!(view.topic(own).mirror, Some(cluster.mark("t")));
}

/// Breaks in production: an early client creates an empty topic where the link needs the name for a mirror.
#[test]
fn an_open_link_reserves_its_names() {
    let mut cluster = linked(&["t"]);
    let creates = |cluster: &mut Cluster, name: &str| {
        let request = AutoCreateTopics {
            names: names(&[name]),
        };
        let response = cluster.call(Request::AutoCreateTopics(request));
        matches!(response, Ok(Response::AutoCreateTopics(results)) if results[0].result.is_ok())
    };
    assert!(!creates(&mut cluster, "early"));
    for name in ["t", "local-a", "_schemas", "__consumer_offsets"] {
        assert!(creates(&mut cluster, name), "{name}");
    }
    cluster.create_one(new_topic("explicit", 1, 1)).expect("created");
    cluster
        .mirror(MirrorChange::BeginPromotion(Vec::new()))
        .expect("begun");
    assert!(creates(&mut cluster, "early"));
}
