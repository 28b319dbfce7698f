//! A cluster with a link, and its commands, for the tests of mirrors.

use config::{MIRROR, MIRROR_STATE_PREFIX, MirrorLink, MirrorPhase, MirrorStop, MirrorTopic, RESTORED};
use types::{ErrorCode, LeaderEpoch, ProducerId, TopicIdPartition};

use super::*;

mod fences;
mod links;
mod promotions;
mod rollbacks;
mod source_acls;
mod source_topics;
mod user_requests;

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
        wanted_replication_factor: 3,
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
