//! `ringlog cluster balance`, and the command that sets the mode.

use balancer::BalanceRequest;
use client::{Cluster, Resource};
use config::BalanceMode;

use super::{ask, json};
use crate::configs::Set;
use crate::{Answer, Error, request};

request! {
    pub struct Status: "cluster balance" -> balancer::Status {
        no_preview: bool => "no-preview",
    }
}

impl Status {
    /// In the mode `on`, a preview would only repeat the planned steps.
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<balancer::Status>, Error> {
        let mut status = ask::status(cluster, &BalanceRequest::Status { with_preview: false }).await?;
        if !self.no_preview && status.settings.mode != BalanceMode::On {
            status = ask::status(cluster, &BalanceRequest::Status { with_preview: true }).await?;
        }
        let warnings = status.warnings.clone();
        Ok(Answer::new(json::status(&status), status).warning(warnings))
    }
}

/// The brokers check the word.
pub fn set_mode(mode: &str) -> Set {
    Set {
        configs: vec![("ringlog.balance".to_owned(), mode.to_owned())],
        resource: Resource::Broker(None),
        dry_run: false,
    }
}
