//! `ringlog cluster brokers`.

use balancer::Status;
use clap::Args;
use client::Broker;
use operations::balance::{Place, try_glance};
use serde_json::json;

use super::info::PARTIAL_COUNTS;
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
        let (brokers, status, warnings) = self.target.run(async |cluster| {
            let (brokers, stale) = (cluster.describe_brokers().await?, cluster.stale_metadata().await);
            // Only a controller has the status, and a user without the ACL would leave a denial in the broker's log.
            let status = match stale.is_none() && cluster.may_describe().await? {
                true => try_glance(&cluster).await,
                false => Ok(None),
            };
            let unknown = status
                .as_ref()
                .err()
                .map(|cause| format!("the decommissions are unknown: {cause}"));
            let partial = cluster
                .may_lack_topics()
                .await?
                .then(|| PARTIAL_COUNTS.to_owned());
            Ok((brokers, status.ok().flatten(), [stale, unknown, partial]))
        })?;
        let table = table(&brokers, &status.unwrap_or_default(), self.target.json);
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        warnings
            .iter()
            .flatten()
            .for_each(|warning| output::warn(warning));
        Ok(())
    }
}

/// Text has the last column only if some broker is decommissioned.
fn table(brokers: &[Broker], status: &Status, json: bool) -> Table {
    let decommission = |broker: &Broker| {
        let order = Place::whole(broker.id).order(status)?;
        Some(if order.replica_count == 0 {
            "empty"
        } else {
            "emptying"
        })
    };
    let mut columns = vec![
        "BROKER",
        "ADDRESS",
        "RACK",
        "LEADS",
        "REPLICAS",
        "FENCED",
        "CONTROLLER",
    ];
    if json || brokers.iter().any(|broker| decommission(broker).is_some()) {
        columns.push("DECOMMISSION");
    }
    let mut table = Table::new(columns);
    for broker in brokers {
        table.row([
            json!(broker.id),
            json!(broker.address),
            json!(broker.rack),
            json!(broker.leader_count),
            json!(broker.replica_count),
            json!(broker.is_fenced),
            json!(broker.is_controller),
            json!(decommission(broker)),
        ]);
    }
    table
}
