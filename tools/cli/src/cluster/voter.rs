//! `ringlog cluster add-voter` and `remove-voter`: change the voters of the metadata quorum.

use std::time::Duration;

use clap::Args;
use client::{AskError, Cluster, refused, text};
use config::Endpoint;
use kafka_protocol::messages::add_raft_voter_request::Listener;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::describe_quorum_response::ReplicaState;
use kafka_protocol::messages::{
    AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest, TopicName,
};
use serde_json::json;
use types::UuidText;
use uuid::Uuid;

use crate::target::Target;
use crate::{CliError, output};

const METADATA_TOPIC: &str = "__cluster_metadata";
/// The leader's own timeout for a change, plus time for the network.
const CHANGE_MS: i32 = 10_000;
/// Longer than the leader needs for two changes of the voters.
const CHANGE_PAUSE: Duration = Duration::from_millis(500);

/// The broker must already follow the quorum. The command waits until it has caught up and the change is
/// committed.
#[derive(Debug, Args)]
pub struct AddVoter {
    /// The broker, and the address of its control listener, as in `--store quorum://...`.
    #[arg(value_name = "ID@HOST:PORT", value_parser = parse_voter)]
    voter: (i32, Endpoint),
    #[command(flatten)]
    target: Target,
}

/// The broker stays in the cluster as an observer. To replace a voter, add its successor first. `decommission` does both by itself.
#[derive(Debug, Args)]
pub struct RemoveVoter {
    #[arg(value_name = "ID")]
    voter: i32,
    #[command(flatten)]
    target: Target,
}

fn parse_voter(word: &str) -> Result<(i32, Endpoint), String> {
    let expected = || "expected ID@HOST:PORT".to_owned();
    let (id, address) = word.split_once('@').ok_or_else(expected)?;
    let id: i32 = id.parse().ok().filter(|id| *id >= 0).ok_or_else(expected)?;
    let endpoint = Endpoint::parse(address).map_err(|error| error.to_string())?;
    match endpoint.host.is_empty() || endpoint.port == 0 {
        true => Err(expected()),
        false => Ok((id, endpoint)),
    }
}

impl AddVoter {
    pub fn run(self) -> Result<(), CliError> {
        let (id, endpoint) = &self.voter;
        let directory = self.target.run(async |cluster| {
            let (_, observers) = replicas(&cluster).await?;
            let directory = directory_of(
                *id,
                &observers,
                "does not follow the quorum, or is a voter already",
            )?;
            let listener = Listener::default()
                .with_name(text("CONTROLLER"))
                .with_host(text(&endpoint.host))
                .with_port(endpoint.port);
            let request = AddRaftVoterRequest::default()
                .with_cluster_id(None)
                .with_timeout_ms(CHANGE_MS)
                .with_voter_id(*id)
                .with_voter_directory_id(directory)
                .with_listeners(vec![listener]);
            let answer = cluster.ask_any(&request).await?;
            refused(
                format!("broker {id}"),
                answer.error_code,
                answer.error_message.as_ref(),
            )?;
            Ok(directory)
        })?;
        print_change(&self.target, *id, directory, true);
        Ok(())
    }
}

impl RemoveVoter {
    pub fn run(self) -> Result<(), CliError> {
        let id = self.voter;
        let (directory, left_count) = self.target.run(async |cluster| {
            let voters = replicas(&cluster).await?.0;
            let mut directory = directory_of(id, &voters, "is not a voter")?;
            loop {
                let request = RemoveRaftVoterRequest::default()
                    .with_cluster_id(None)
                    .with_voter_id(id)
                    .with_voter_directory_id(directory);
                let answer = cluster.ask_any(&request).await?;
                let (code, message) = (answer.error_code, answer.error_message.as_ref());
                let Err(error) = refused(format!("broker {id}"), code, message) else {
                    return Ok((directory, voters.len() - 1));
                };
                // The leader may just be returning the vote to a new disk, which changes the voter's directory.
                reactor::sleep(CHANGE_PAUSE).await;
                let voters = replicas(&cluster).await.map(|(voters, _)| voters);
                let current = voters.and_then(|voters| directory_of(id, &voters, ""));
                directory = current
                    .ok()
                    .filter(|current| *current != directory)
                    .ok_or(error)?;
            }
        })?;
        print_change(&self.target, id, directory, false);
        if left_count == 2 {
            output::warn(
                "two voters are left, and the loss of either stops the cluster: add a third with `ringlog cluster add-voter`",
            );
        }
        Ok(())
    }
}

fn print_change(target: &Target, id: i32, directory: Uuid, is_voter: bool) {
    let directory = UuidText(directory).to_string();
    let what = if is_voter {
        "is a voter"
    } else {
        "is no longer a voter"
    };
    output::emit(
        target.json,
        || json!({"node": id, "directory": directory, "voter": is_voter}),
        || format!("broker {id} (directory {directory}) {what}"),
    );
}

fn directory_of(id: i32, replicas: &[ReplicaState], otherwise: &str) -> Result<Uuid, CliError> {
    let found = replicas.iter().find(|replica| replica.replica_id.0 == id);
    found
        .map(|replica| replica.replica_directory_id)
        .ok_or_else(|| CliError::Usage(format!("broker {id} {otherwise}")))
}

/// Voters and observers.
async fn replicas(cluster: &Cluster) -> Result<(Vec<ReplicaState>, Vec<ReplicaState>), CliError> {
    let topic = TopicData::default()
        .with_topic_name(TopicName(text(METADATA_TOPIC)))
        .with_partitions(vec![PartitionData::default().with_partition_index(0)]);
    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
    let answer = cluster.ask_any(&request).await?;
    refused("quorum", answer.error_code, answer.error_message.as_ref())?;
    let partition = answer
        .topics
        .into_iter()
        .flat_map(|topic| topic.partitions)
        .next();
    let partition = partition.ok_or_else(|| AskError::Incomplete {
        what: "DescribeQuorum",
        lacks: METADATA_TOPIC.to_owned(),
    })?;
    refused("quorum", partition.error_code, partition.error_message.as_ref())?;
    Ok((partition.current_voters, partition.observers))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_voter_is_written_as_in_the_store() {
        // If a voter is added with a wrong address, the quorum may lose its majority.
        let (id, endpoint) = parse_voter("3@10.0.0.3:9192").expect("a voter");
        assert_eq!((id, endpoint.host.as_str(), endpoint.port), (3, "10.0.0.3", 9192));
        for wrong in [
            "3",
            "3@",
            "3@:9192",
            "3@host",
            "3@host:0",
            "-1@host:1",
            "x@host:1",
        ] {
            assert!(parse_voter(wrong).is_err(), "{wrong}");
        }
    }
}
