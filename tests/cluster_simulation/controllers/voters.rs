//! The commands that change the voters: `add-voter`, `remove-voter` and `rebuild-quorum`.

use std::cell::Cell;
use std::io;
use std::path::Path;
use std::rc::Rc;

use client::text;
use kafka_protocol::messages::add_raft_voter_request::Listener;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::describe_quorum_response::{PartitionData as Quorum, ReplicaState};
use kafka_protocol::messages::{
    AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest, TopicName,
};
use metadata::quorum::{ReplicaKey, Voter, VoterSet};
use metadata::store::kraft::Survivor;
use reactor::sim::seeds::Violation;
use types::{BrokerId, Offset};
use uuid::Uuid;

use super::disk::{self, CLUSTER_ID, DATA};
use super::stage::{BROKERS, Stage, endpoint};
use crate::access::{Access, pause};
use crate::steps;

/// Repeats `add-voter` until the node is a voter.
pub fn add(stage: &mut Stage<'_>, id: i32) -> Result<(), Violation> {
    steps::run(stage.cluster, "a voter is added", async move |access| {
        loop {
            let (broker, quorum) = describe(&access).await;
            if directory_of(id, &quorum.current_voters).is_some() {
                return;
            }
            if let Some(directory) = directory_of(id, &quorum.observers) {
                let listener = Listener::default()
                    .with_name(text("CONTROLLER"))
                    .with_host(text(&endpoint(id).host))
                    .with_port(endpoint(id).port);
                let request = AddRaftVoterRequest::default()
                    .with_cluster_id(None)
                    .with_voter_id(id)
                    .with_voter_directory_id(directory)
                    .with_listeners(vec![listener]);
                let _the_quorum_shows_it = access.ask(broker, &request).await;
            }
        }
    })
}

/// Repeats `remove-voter` until the node is no voter.
pub fn remove(stage: &mut Stage<'_>, id: i32) -> Result<(), Violation> {
    steps::run(stage.cluster, "a voter is removed", async move |access| {
        loop {
            let (broker, quorum) = describe(&access).await;
            let Some(directory) = directory_of(id, &quorum.current_voters) else {
                return;
            };
            let request = RemoveRaftVoterRequest::default()
                .with_cluster_id(None)
                .with_voter_id(id)
                .with_voter_directory_id(directory);
            let _the_quorum_shows_it = access.ask(broker, &request).await;
        }
    })
}

/// Waits until the leader has committed all its records, and each voter has them.
pub async fn await_all(access: &Access) {
    loop {
        let (_, quorum) = describe(access).await;
        let mut voters = quorum.current_voters.iter();
        if voters.all(|voter| voter.log_end_offset == quorum.high_watermark) {
            return;
        }
    }
}

/// The active controller and its epoch.
pub fn leader(stage: &mut Stage<'_>) -> Result<(i32, i32), Violation> {
    steps::run(stage.cluster, "a broker knows the controller", async |access| {
        let (_, quorum) = describe(&access).await;
        (quorum.leader_id.0, quorum.leader_epoch)
    })
}

/// Waits for a broker that describes the quorum. Also returns its index.
async fn describe(access: &Access) -> (usize, Quorum) {
    let topic = TopicData::default()
        .with_topic_name(TopicName(text("__cluster_metadata")))
        .with_partitions(vec![PartitionData::default()]);
    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
    loop {
        pause().await;
        let broker = access.any_broker();
        let topics = access.ask(broker, &request).await.map(|answer| answer.topics);
        let mut partitions = topics.into_iter().flatten().flat_map(|topic| topic.partitions);
        if let Some(quorum) = partitions.find(|quorum| quorum.error_code == 0) {
            return (broker, quorum);
        }
    }
}

fn directory_of(id: i32, replicas: &[ReplicaState]) -> Option<Uuid> {
    let found = replicas.iter().find(|replica| replica.replica_id.0 == id);
    found.map(|replica| replica.replica_directory_id)
}

/// Makes the broker with the greatest `end_offset` the only voter, and returns it. All brokers must be stopped.
pub fn rebuild(stage: &Stage<'_>) -> i32 {
    let open = || Survivor::open(Path::new(DATA), CLUSTER_ID).map_err(io::Error::other);
    let end_offset = |id: &i32| {
        let found = Rc::new(Cell::new(Offset::ZERO));
        let slot = found.clone();
        stage.on_machine(*id, move || open().map(|survivor| slot.set(survivor.end_offset)));
        found.get()
    };
    let id = BROKERS.into_iter().max_by_key(end_offset).expect("a broker");
    let own = Voter {
        key: ReplicaKey::new(BrokerId(id), disk::directory_id(&stage.disk(id))),
        endpoint: endpoint(id),
    };
    stage.on_machine(id, move || {
        let survivor = open()?;
        let lost = survivor.voters.iter().flat_map(VoterSet::ids).collect();
        survivor.rebuild(own, &lost).map_err(io::Error::other)
    });
    id
}
