//! `ringlog cluster store` and `ringlog cluster move-store`.

use std::time::Duration;

use clap::Args;
use client::Cluster;
use serde_json::{Value, json};
use types::{BrokerStore, StoreAction, StoreStatus, printable};

use crate::confirm::Confirm;
use crate::target::Target;
use crate::{CliError, output};

/// A move takes about a second. The rest is for a store that is slow to take much metadata.
const MOVE_TIMEOUT: Duration = Duration::from_secs(60);
const ASK_EVERY: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
pub struct Store {
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct MoveStore {
    /// Only check that every broker is prepared, and can write to the next store.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Store {
    pub fn run(self) -> Result<(), CliError> {
        let status = self
            .target
            .run(async |cluster| Ok(cluster.store(StoreAction::Status).await?))?;
        output::emit(self.target.json, || to_json(&status), || to_text(&status));
        Ok(())
    }
}

impl MoveStore {
    pub fn run(self) -> Result<(), CliError> {
        let status = self.target.run(async |cluster| {
            let mut status = prepared(cluster.store(StoreAction::DryRun).await?)?;
            if self.dry_run {
                return Ok(status);
            }
            if let Some(next) = status.next() {
                let question = format!("Move the metadata from {} to {next}", status.store);
                self.confirm.ask(&cluster, &question)?;
                status = prepared(cluster.store(StoreAction::Move).await?)?;
            }
            settled(&cluster, &status.store).await
        })?;
        let text = || match status.next().filter(|_| self.dry_run) {
            Some(next) => format!(
                "the metadata can move from {} to {}",
                status.store,
                printable::line(next)
            ),
            None => to_text(&status),
        };
        output::emit(self.target.json, || to_json(&status), text);
        Ok(())
    }
}

/// Fails unless the metadata can move, or has moved.
fn prepared(status: StoreStatus) -> Result<StoreStatus, CliError> {
    let has_moved = !status.is_settled() || status.brokers.iter().any(|broker| broker.has_old_setting);
    let why = match status.next() {
        Some(_) if status.obstacles.is_empty() => return Ok(status),
        Some(_) => status.obstacles.join("; "),
        None if has_moved && status.previous.is_some() => return Ok(status),
        None => "no broker has ringlog.store.next. See docs/operate/move-the-store.md".to_owned(),
    };
    Err(CliError::Store(format!(
        "the metadata stays in {}: {why}",
        status.store
    )))
}

/// Waits until the brokers use `store`. The broker that is asked may die meanwhile.
async fn settled(cluster: &Cluster, store: &str) -> Result<StoreStatus, CliError> {
    let deadline = reactor::now() + MOVE_TIMEOUT;
    while reactor::now() < deadline {
        match cluster.store(StoreAction::Status).await {
            Ok(status) if status.store == store && status.is_settled() => return Ok(status),
            Ok(_) | Err(_) => reactor::sleep(ASK_EVERY).await,
        }
    }
    Err(CliError::Unfinished(format!(
        "the brokers continue the move to {store}: `ringlog cluster store` shows them, and `ringlog cluster health` what they wait for"
    )))
}

fn to_json(status: &StoreStatus) -> Value {
    let brokers = status.brokers.iter().map(|broker| {
        json!({
            "id": broker.id,
            "fenced": broker.is_fenced,
            "store": broker.store,
            "next": broker.next,
            "old_setting": broker.has_old_setting,
        })
    });
    json!({
        "store": status.store,
        "previous": status.previous,
        "next": status.next(),
        "settled": status.is_settled(),
        "brokers": Vec::from_iter(brokers),
    })
}

fn to_text(status: &StoreStatus) -> String {
    let mut lines = vec![match &status.previous {
        Some(previous) if status.is_settled() => format!(
            "the metadata is in {}; it has moved from {previous}",
            status.store
        ),
        Some(previous) => format!(
            "the metadata is moving from {previous} to {}, or has no controller there",
            status.store
        ),
        None => format!("the metadata is in {}", status.store),
    }];
    lines.extend(status.brokers.iter().map(line));
    Vec::from_iter(lines.iter().map(|line| printable::line(line).to_string())).join("\n")
}

fn line(broker: &BrokerStore) -> String {
    let state = match (&broker.store, &broker.next) {
        (None, _) if broker.is_fenced => "is fenced, and does not answer".to_owned(),
        (None, _) => "does not answer".to_owned(),
        (Some(store), Some(next)) => format!("uses {store}, and is prepared for {next}"),
        (Some(store), None) if broker.has_old_setting => {
            format!("uses {store}; give ringlog.store the value of ringlog.store.next before the next move")
        }
        (Some(store), None) => format!("uses {store}"),
    };
    format!("broker {} {state}", broker.id)
}
