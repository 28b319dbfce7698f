//! The operator's requests, each of which is sent once, and a group that commits.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::{ElectLeadersRequest, GroupId, OffsetCommitRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use mirror::{MirrorRequest, MirrorResponse, TopicStatus};

use super::log::{Isolation, Log};
use crate::access::{Access, Coordinated, Leaders, TOPIC};
use crate::cluster::Cluster;
use crate::groups;
use crate::model::Model;
use crate::requests;
use crate::transactional_producer::{self, PARTITIONS};

/// The name of the link in each cluster.
pub const LINK: &str = "link";
const GROUP: &str = "readers";
const COMMIT_EVERY: Duration = Duration::from_millis(200);
/// The last version of OffsetCommit before the epochs of members.
const COMMIT_VERSION: i16 = 8;
const TIMEOUT: Duration = Duration::from_secs(5);
const UNCLEAN: i8 = 1;

/// An operator's connections to one cluster.
pub struct Peer {
    pub access: Access,
    bootstrap: String,
}

impl Peer {
    pub fn new(cluster: &Cluster) -> Peer {
        Peer {
            // With a model of its own, because the leader epochs of a topic start anew when it is replaced.
            access: Access::new(Model::new(PARTITIONS), cluster.addresses()),
            bootstrap: bootstrap(cluster),
        }
    }

    pub async fn logs(&self) -> Result<Vec<Log>, String> {
        Log::read_all(&self.access, Isolation::ReadUncommitted).await
    }

    pub async fn admin(&self) -> Result<client::Cluster, String> {
        requests::connect(&self.bootstrap, TIMEOUT).await
    }

    pub async fn command(&self, request: &MirrorRequest) -> Result<MirrorResponse, String> {
        let cluster = self.admin().await?;
        // Boxed, because the compiler limits the depth of types.
        let response = Box::pin(cluster.mirror(request)).await;
        response.map_err(|error| error.to_string())
    }

    pub async fn status(&self) -> Result<TopicStatus, String> {
        let request = MirrorRequest::Status {
            link: Some(LINK.to_owned()),
            topics: Vec::new(),
            with_partitions: true,
        };
        let links =
            client::link_statuses(self.command(&request).await?).map_err(|error| error.to_string())?;
        let mut topics = links.iter().flat_map(|link| &link.topics);
        let topic = topics.find(|topic| topic.name == TOPIC).cloned();
        topic.ok_or_else(|| format!("the topic is no mirror: {links:?}"))
    }

    /// The index of a partition's leader.
    pub async fn leader(&self, partition: usize) -> Result<usize, String> {
        let leaders = self.access.leaders(&Leaders::default()).await;
        let leader = leaders.and_then(|leaders| leaders.of(partition));
        leader
            .map(|(leader, _)| leader)
            .ok_or_else(|| format!("partition {partition} has no leader"))
    }

    /// Succeeds when `survivor` leads all partitions.
    pub async fn elect_uncleanly(&self, survivor: usize) -> Result<(), String> {
        let partitions = TopicPartitions::default()
            .with_topic(topic_name())
            .with_partitions((0..PARTITIONS as i32).collect());
        let request = ElectLeadersRequest::default()
            .with_election_type(UNCLEAN)
            .with_topic_partitions(Some(vec![partitions]))
            .with_timeout_ms(1_500);
        let answer = self.access.ask(survivor, &request).await;
        for partition in 0..PARTITIONS {
            if self.leader(partition).await != Ok(survivor) {
                return Err(format!(
                    "broker {} does not lead partition {partition}: {answer:?}",
                    survivor + 1
                ));
            }
        }
        Ok(())
    }

    /// The stable offsets of both groups, each with its group and its partition.
    pub async fn group_offsets(&self) -> Result<Vec<(&'static str, usize, i64)>, String> {
        let mut offsets = Vec::new();
        for group in [GROUP, transactional_producer::GROUP] {
            for partition in 0..PARTITIONS {
                let offset = groups::committed_offset(&self.access, group, partition as i32, true).await;
                let offset =
                    offset.ok_or_else(|| format!("group {group} has no stable offset in {partition}"))?;
                offsets.push((group, partition, offset));
            }
        }
        Ok(offsets)
    }
}

pub fn bootstrap(cluster: &Cluster) -> String {
    let addresses: Vec<String> = cluster.addresses().iter().map(SocketAddr::to_string).collect();
    addresses.join(",")
}

pub fn resume(truncates: bool) -> MirrorRequest {
    MirrorRequest::Resume {
        link: LINK.to_owned(),
        topics: Vec::new(),
        truncates,
    }
}

/// Commits the ends of the acknowledged records, until the process is killed. So the group is ahead of a mirror that lags.
pub async fn commit(access: Rc<Access>) {
    loop {
        let partitions = (0..PARTITIONS).map(|partition| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(partition as i32)
                .with_committed_offset(access.model.with(|state| state.acknowledged_end(partition)))
        });
        let topic = OffsetCommitRequestTopic::default()
            .with_name(topic_name())
            .with_partitions(partitions.collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(StrBytes::from_static_str(GROUP)))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        let _may_fail = access
            .ask_coordinator(Coordinated::Group(GROUP), COMMIT_VERSION, &request)
            .await;
        reactor::sleep(COMMIT_EVERY).await;
    }
}

fn topic_name() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}
