//! `ringlog cluster quorum`.

use clap::Args;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::describe_quorum_response::PartitionData as PartitionLog;

#[cfg(test)]
use kafka_protocol::messages::{BrokerId, describe_quorum_response::ReplicaState};
use kafka_protocol::messages::{DescribeQuorumRequest, DescribeQuorumResponse, TopicName};
use net::client::ClientError;
use serde_json::{Value, json};

use crate::CliError;
use crate::output::{self, Table, time};
use crate::target::Target;
use client::{AskError, Cluster, refused, text};

const METADATA_TOPIC: &str = "__cluster_metadata";
/// The timestamp of a replica that has never sent a fetch.
const NEVER: i64 = -1;
/// Healthy replicas fetch from the leader several times a second.
const SILENT_MS: i64 = 2_000;

#[derive(Debug, Args)]
pub struct Quorum {
    #[command(flatten)]
    target: Target,
}

impl Quorum {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.run(async |cluster| ask(&cluster).await)?;
        let partition = log_of(&answer)?;
        // Without a leader, a voter reports what it knows, together with an error.
        let trouble = refused("quorum", partition.error_code, partition.error_message.as_ref());
        if partition.current_voters.is_empty() {
            trouble?;
            return Ok(());
        }
        let table = table(partition);
        output::emit(
            self.target.json,
            || table.to_json(),
            || match &trouble {
                Ok(()) => table.to_string(),
                Err(trouble) => format!("{table}\n\n{trouble}"),
            },
        );
        if let (Err(trouble), true) = (&trouble, self.target.json) {
            output::warn(&trouble.to_string());
        }
        Ok(())
    }
}

async fn ask(cluster: &Cluster) -> Result<DescribeQuorumResponse, CliError> {
    let topic = TopicData::default()
        .with_topic_name(TopicName(text(METADATA_TOPIC)))
        .with_partitions(vec![PartitionData::default().with_partition_index(0)]);
    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
    match cluster.ask_any(&request).await {
        Err(AskError::Connection(ClientError::NotServed { .. })) => Err(CliError::Usage(
            "this cluster's metadata is not kept by a quorum of its brokers".to_owned(),
        )),
        answer => Ok(answer?),
    }
}

fn log_of(answer: &DescribeQuorumResponse) -> Result<&PartitionLog, CliError> {
    refused("quorum", answer.error_code, answer.error_message.as_ref())?;
    let partition = answer.topics.first().and_then(|topic| topic.partitions.first());
    let lacks = || AskError::Incomplete {
        what: "DescribeQuorum",
        lacks: METADATA_TOPIC.to_owned(),
    };
    Ok(partition.ok_or_else(lacks)?)
}

fn table(log: &PartitionLog) -> Table {
    let replicas = || log.current_voters.iter().chain(&log.observers);
    let leader = log
        .current_voters
        .iter()
        .find(|voter| voter.replica_id == log.leader_id);
    let end = leader.map_or(log.high_watermark, |leader| leader.log_end_offset);
    // The broker that answers reports its own last fetch as now, by its own clock.
    let now = replicas()
        .map(|replica| replica.last_fetch_timestamp)
        .max()
        .unwrap_or(NEVER);
    let mut table = Table::new([
        "NODE",
        "ROLE",
        "EPOCH",
        "LOG END OFFSET",
        "LAG",
        "ANSWERS",
        "LAST HEARD",
    ]);
    for (at, replica) in replicas().enumerate() {
        let role = match at < log.current_voters.len() {
            true if replica.replica_id == log.leader_id => "leader",
            true => "voter",
            false => "observer",
        };
        let offset = replica.log_end_offset;
        let lag = match offset {
            i64::MIN..0 => Value::Null, // it has never sent a fetch
            offset => json!(end.saturating_sub(offset).max(0)),
        };
        let heard_at = replica.last_fetch_timestamp;
        table.row([
            json!(replica.replica_id.0),
            json!(role),
            json!(log.leader_epoch),
            json!(offset),
            lag,
            json!(heard_at > NEVER && now - heard_at <= SILENT_MS),
            match heard_at {
                i64::MIN..=NEVER => Value::Null,
                at => json!(time::format(at)),
            },
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replica(id: i32, end: i64, heard_at: i64) -> ReplicaState {
        ReplicaState::default()
            .with_replica_id(BrokerId(id))
            .with_log_end_offset(end)
            .with_last_fetch_timestamp(heard_at)
    }

    /// Breaks in production: an operator restarts a healthy voter.
    #[test]
    fn silent_voters_are_listed_with_their_last_fetch() {
        let log = PartitionLog::default()
            .with_leader_id(BrokerId(1))
            .with_leader_epoch(7)
            .with_current_voters(vec![
                replica(1, 50, 100_000),
                replica(2, 48, 99_800),
                replica(3, -1, -1),
            ])
            .with_observers(vec![replica(4, 20, 60_000)]);
        assert_eq!(
            table(&log).to_string(),
            "NODE  ROLE      EPOCH  LOG END OFFSET  LAG  ANSWERS  LAST HEARD\n   \
             1  leader        7              50    0  true     1970-01-01T00:01:40.000Z\n   \
             2  voter         7              48    2  true     1970-01-01T00:01:39.800Z\n   \
             3  voter         7              -1    -  false    -\n   \
             4  observer      7              20   30  false    1970-01-01T00:01:00.000Z"
        );
    }
}
