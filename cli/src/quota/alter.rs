//! `ringlog quota set` and `remove`.

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use config::Unit;
use kafka_protocol::messages::AlterClientQuotasRequest;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use serde_json::{Value, json};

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

/// New values for some quotas of one entity. `None` removes the quota.
pub struct Change {
    pub entity: Entity,
    values: Vec<(String, Option<f64>)>,
}

impl Set {
    pub fn run(self) -> Result<(), CliError> {
        let change = self.change();
        change.run(&self.target)?;
        for doubt in change.entity.doubts() {
            output::warn(&doubt);
        }
        Ok(())
    }

    pub fn change(&self) -> Change {
        let values = self.quotas.iter().map(|(key, value)| (key.clone(), Some(*value)));
        Change {
            entity: self.entity.entity(),
            values: values.collect(),
        }
    }
}

impl Remove {
    pub fn run(self) -> Result<(), CliError> {
        self.change().run(&self.target)
    }

    pub fn change(&self) -> Change {
        Change {
            entity: self.entity.entity(),
            values: self.quotas.iter().map(|key| (key.clone(), None)).collect(),
        }
    }
}

impl Change {
    fn run(&self, target: &Target) -> Result<(), CliError> {
        let changed = target.run(async |cluster| Ok(self.make(&cluster).await?))?;
        let text = || format!("{}: {} changed", self.entity, self.values.len());
        output::emit(target.json, || changed, text);
        Ok(())
    }

    pub async fn make(&self, cluster: &Cluster) -> Result<Value, AskError> {
        let changes = self.values.iter().map(|(key, value)| {
            OpData::default()
                .with_key(text(key))
                .with_value(value.unwrap_or_default())
                .with_remove(value.is_none())
        });
        alter(cluster, &self.entity, changes.collect()).await?;
        Ok(json!({"entity": self.entity.0, "changed": self.values.len()}))
    }
}

pub async fn alter(cluster: &Cluster, entity: &Entity, changes: Vec<OpData>) -> Result<(), AskError> {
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
