//! `ringlog quota set` and `remove`.

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use config::Unit;
use kafka_protocol::messages::AlterClientQuotasRequest;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use serde_json::json;

use super::entity::{Entity, EntityArgs};
use crate::arguments::parse_pair;
use crate::target::Target;
use crate::{CliError, output, units};

#[derive(Debug, Args)]
pub struct Set {
    /// Bytes per second (also 10MB or 1GiB), percent of one core, or partitions or connections per second.
    #[arg(value_name = "QUOTA=VALUE", required = true, value_parser = parse_quota)]
    quotas: Vec<(String, f64)>,
    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Remove {
    #[arg(value_name = "QUOTA", required = true)]
    quotas: Vec<String>,
    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    target: Target,
}

fn parse_quota(pair: &str) -> Result<(String, f64), String> {
    let (key, value) = parse_pair(pair)?;
    if key.ends_with("_byte_rate")
        && let Some(bytes) = units::convert(&value, Unit::BytesPerSecond)?
    {
        return Ok((key, bytes as f64));
    }
    let number = value.parse();
    number.map_or_else(
        |_| Err(format!("{value:?} is not a number")),
        |value| Ok((key, value)),
    )
}

impl Set {
    pub fn run(self) -> Result<(), CliError> {
        let changes = self.quotas.iter().map(|(key, value)| (key, Some(*value)));
        let entity = self.entity.entity();
        change(&self.target, &entity, changes)?;
        for doubt in entity.doubts() {
            output::warn(&doubt);
        }
        Ok(())
    }
}

impl Remove {
    pub fn run(self) -> Result<(), CliError> {
        let changes = self.quotas.iter().map(|key| (key, None));
        change(&self.target, &self.entity.entity(), changes)
    }
}

fn change<'a>(
    target: &Target,
    entity: &Entity,
    changes: impl Iterator<Item = (&'a String, Option<f64>)>,
) -> Result<(), CliError> {
    let changes = changes.map(|(key, value)| {
        OpData::default()
            .with_key(text(key))
            .with_value(value.unwrap_or_default())
            .with_remove(value.is_none())
    });
    let changes: Vec<OpData> = changes.collect();
    let count = changes.len();
    target.run(async |cluster| Ok(alter(&cluster, entity, changes).await?))?;
    output::emit(
        target.json,
        || json!({"entity": entity.0, "changed": count}),
        || format!("{entity}: {count} changed"),
    );
    Ok(())
}

async fn alter(cluster: &Cluster, entity: &Entity, changes: Vec<OpData>) -> Result<(), AskError> {
    let parts = entity.0.iter().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(text(kind))
            .with_entity_name(name.as_deref().map(text))
    });
    let entry = EntryData::default()
        .with_entity(parts.collect())
        .with_ops(changes);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    retry(cluster.timeout(), async || {
        let answer = cluster.ask_controller(&request).await?;
        let Some(found) = answer.entries.first() else {
            let lacks = entity.to_string();
            return Err(AskError::Incomplete {
                what: "AlterClientQuotas",
                lacks,
            });
        };
        refused(entity.to_string(), found.error_code, found.error_message.as_ref())
    })
    .await
}
