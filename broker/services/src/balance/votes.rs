//! Changes the quorum's voters before a decommission, as `ringlog cluster add-voter` and `remove-voter` do.
//!
//! The successor is added first, so an interruption never leaves fewer voters. Each failure is retriable: the rules then decide anew, from
//! the voters of that moment. A controller that removes itself resigns, so the client repeats the request at its successor.

use std::collections::BTreeSet;
use std::time::Duration;

use balancer::VoteHandover;
use client::refused;
use config::Endpoint;
use kafka_protocol::messages::add_raft_voter_request::Listener;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::describe_quorum_response::{self, ReplicaState};
use kafka_protocol::messages::{
    AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest, TopicName,
};
use kafka_protocol::protocol::Request;
use metadata::image::ClusterImage;
use metadata::service::CONTROL_LISTENER;
use net::text;
use node::cluster::connection_pool::ask_voter;
use types::{BrokerId, ControllerEpoch, ErrorCode, Refusal};
use uuid::Uuid;

use super::actions::audit;
use super::audit_event::BalancerEvent;
use super::host::Host;

/// Longer than a control listener waits for the leader's answer to a change.
const TIMEOUT: Duration = Duration::from_secs(8);

/// `voters` are those from which the rules have decided.
pub async fn hand_over(
    host: &Host,
    epoch: ControllerEpoch,
    image: &ClusterImage,
    voters: &[i32],
    handovers: &[VoteHandover],
) -> Result<(), Refusal> {
    if handovers.is_empty() {
        return Ok(());
    }
    let quorum = Quorum { host, epoch, image };
    quorum.change(voters, handovers).await.map_err(|cause| {
        let message = format!("The hand-over of the vote has not ended ({cause}). Repeat the decommission.");
        Refusal::new(ErrorCode::RequestTimedOut, message)
    })
}

struct Quorum<'a> {
    host: &'a Host,
    epoch: ControllerEpoch,
    image: &'a ClusterImage,
}

impl Quorum<'_> {
    async fn change(&self, expected: &[i32], handovers: &[VoteHandover]) -> Result<(), String> {
        let log = self.describe().await?;
        let voters = BTreeSet::from_iter(log.current_voters.iter().map(|voter| voter.replica_id.0));
        if voters != BTreeSet::from_iter(expected.iter().copied()) {
            return Err("the voters have just changed".to_owned());
        }
        for handover in handovers {
            if let Some(to) = handover.to {
                self.add(to, directory_of(to, &log.observers)?).await?;
                audit(self.host, vec![BalancerEvent::VoterAdded(to)]);
            }
            let from = handover.from;
            self.remove(from, directory_of(from, &log.current_voters)?)
                .await?;
            audit(self.host, vec![BalancerEvent::VoterRemoved(from)]);
        }
        Ok(())
    }

    async fn describe(&self) -> Result<describe_quorum_response::PartitionData, String> {
        let topic = TopicData::default()
            .with_topic_name(TopicName(text("__cluster_metadata")))
            .with_partitions(vec![PartitionData::default()]);
        let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
        let answer = self.ask(self.host.node.id.0, &request).await?;
        let log = answer
            .topics
            .into_iter()
            .flat_map(|topic| topic.partitions)
            .next();
        log.filter(|log| log.error_code == 0)
            .ok_or_else(|| "the quorum has no leader".to_owned())
    }

    /// The request goes through the new voter, which proves that it answers at the address that the metadata log gets.
    async fn add(&self, id: i32, directory: Uuid) -> Result<(), String> {
        let endpoint = self.endpoint_of(id)?;
        let listener = Listener::default()
            .with_name(text(CONTROL_LISTENER))
            .with_host(text(endpoint.host))
            .with_port(endpoint.port);
        let request = AddRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_timeout_ms(TIMEOUT.as_millis() as i32)
            .with_voter_id(id)
            .with_voter_directory_id(directory)
            .with_listeners(vec![listener]);
        let answer = self.ask(id, &request).await?;
        refused(
            format!("broker {id}"),
            answer.error_code,
            answer.error_message.as_ref(),
        )
        .map_err(|error| error.to_string())
    }

    async fn remove(&self, id: i32, directory: Uuid) -> Result<(), String> {
        let request = RemoveRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_voter_id(id)
            .with_voter_directory_id(directory);
        let answer = self.ask(self.host.node.id.0, &request).await?;
        refused(
            format!("broker {id}"),
            answer.error_code,
            answer.error_message.as_ref(),
        )
        .map_err(|error| error.to_string())
    }

    /// Any member's control listener forwards the request to the leader.
    async fn ask<R: Request>(&self, member: i32, request: &R) -> Result<R::Response, String> {
        // The next controller may be deciding on the repeated request already.
        if self.host.controller_epoch() != Some(self.epoch) {
            return Err("the controller has changed".to_owned());
        }
        let (endpoint, connector) = (self.endpoint_of(member)?, &self.host.node.control_connector);
        let answer = Box::pin(ask_voter(&endpoint, connector, TIMEOUT, request)).await;
        answer.map_err(|error| format!("broker {member} does not answer at {endpoint}: {error}"))
    }

    fn endpoint_of(&self, id: i32) -> Result<Endpoint, String> {
        let broker = self.image.broker(BrokerId(id));
        let control = broker.and_then(|broker| broker.endpoint(CONTROL_LISTENER));
        let control = control.ok_or_else(|| format!("broker {id} has registered no control listener"))?;
        Ok(Endpoint {
            host: control.host.clone(),
            port: control.port,
        })
    }
}

fn directory_of(id: i32, replicas: &[ReplicaState]) -> Result<Uuid, String> {
    let found = replicas.iter().find(|replica| replica.replica_id.0 == id);
    found
        .map(|replica| replica.replica_directory_id)
        .ok_or_else(|| format!("broker {id} does not follow the quorum"))
}
