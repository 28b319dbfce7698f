//! `ringlog cluster unregister`.

use clap::Args;
use client::{change, refused};
use kafka_protocol::messages::{BrokerId, UnregisterBrokerRequest};
use operations::balance::replica_counts;
use operations::number::counted;
use serde_json::json;
use types::ErrorCode;

use crate::confirm::Confirm;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Unregister {
    /// The broker to unregister. Its replicas stay assigned to it: `ringlog cluster decommission` moves them.
    #[arg(value_name = "BROKER")]
    broker: i32,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Unregister {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| {
            // The warning must not keep an operator from unregistering a broker of a cluster in trouble.
            let counts = replica_counts(&cluster).await.unwrap_or_default();
            if let Some((broker, count)) = counts.get_key_value(&self.broker) {
                output::warn(&format!(
                    "broker {broker} has {}, and unregistering it moves none; \
                     `ringlog cluster decommission {broker}` moves them, also later",
                    counted(*count, "replica")
                ));
            }
            self.confirm
                .ask(&cluster, &format!("Unregister broker {}", self.broker))?;
            let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(self.broker));
            let unregistered = change(cluster.timeout(), ErrorCode::BrokerIdNotRegistered, async || {
                let answer = cluster.ask_controller(&request).await?;
                let what = format!("broker {}", self.broker);
                refused(what, answer.error_code, answer.error_message.as_ref())
            });
            unregistered.await?;
            Ok(())
        })?;
        output::emit(
            self.target.json,
            || json!({"broker": self.broker, "unregistered": true}),
            || format!("broker {} is unregistered", self.broker),
        );
        Ok(())
    }
}
