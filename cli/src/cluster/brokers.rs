//! `ringlog cluster brokers`.

use clap::Args;
use client::{refused, retry};
use config::host_and_port;
use kafka_protocol::messages::DescribeClusterRequest;
use serde_json::json;

use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Brokers {
    #[command(flatten)]
    target: Target,
}

impl Brokers {
    pub fn run(self) -> Result<(), CliError> {
        let (answer, metadata, control) = self.target.run(async |cluster| {
            // the flag for fenced brokers exists from v2 of the request
            let version = cluster
                .any()
                .await?
                .version_of::<DescribeClusterRequest>()
                .map_err(client::AskError::from)?;
            let request = DescribeClusterRequest::default()
                .with_endpoint_type(1)
                .with_include_fenced_brokers(version >= 2);
            let answer = retry(cluster.timeout(), async || {
                let answer = cluster.ask_any(&request).await?;
                refused("cluster", answer.error_code, answer.error_message.as_ref())?;
                Ok(answer)
            });
            let answer = answer.await?;
            let control = cluster.control_state().await?;
            Ok((answer, cluster.metadata(None).await?, control))
        })?;
        let partitions: Vec<_> = metadata
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .collect();
        // Prefer the controller from the control state. The response names the broker that sent it, so that
        // clients send their requests there.
        let controller = control.map_or(Some(answer.controller_id.0), |control| control.controller);
        let mut table = Table::new([
            "BROKER",
            "ADDRESS",
            "RACK",
            "LEADS",
            "REPLICAS",
            "FENCED",
            "CONTROLLER",
        ]);
        for broker in &answer.brokers {
            let id = broker.broker_id;
            table.row([
                json!(id.0),
                json!(host_and_port(&broker.host, broker.port)),
                json!(broker.rack.as_ref().map(|rack| rack.to_string())),
                json!(
                    partitions
                        .iter()
                        .filter(|partition| partition.leader_id == id)
                        .count()
                ),
                json!(
                    partitions
                        .iter()
                        .filter(|partition| partition.replica_nodes.contains(&id))
                        .count()
                ),
                json!(broker.is_fenced),
                json!(Some(id.0) == controller),
            ]);
        }
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }
}
