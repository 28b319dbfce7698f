//! `ringlog quota list`.

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::DescribeClientQuotasRequest;
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use serde_json::{Value, json};

use super::entity::{Entity, EntityArgs, Kind};
use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

/// Kafka's codes of a filter.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    target: Target,
}

pub struct Quota {
    entity: Entity,
    key: String,
    value: f64,
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let quotas = self.target.run(async |cluster| Ok(self.ask(&cluster).await?))?;
        let text = || match quotas.is_empty() {
            true => "no quotas".to_owned(),
            false => table(&quotas).to_string(),
        };
        output::emit(self.target.json, || json(&quotas), text);
        Ok(())
    }

    pub async fn ask(&self, cluster: &Cluster) -> Result<Vec<Quota>, AskError> {
        describe(cluster, &self.entity.entity()).await
    }
}

/// The columns do not tell the default entity from one with the name `<default>`. The key `entity` does.
pub fn json(quotas: &[Quota]) -> Value {
    let mut rows = table(quotas).to_json();
    for (row, quota) in rows.as_array_mut().into_iter().flatten().zip(quotas) {
        row["entity"] = json!(quota.entity.0);
    }
    rows
}

fn table(quotas: &[Quota]) -> Table {
    let mut table = Table::new(["USER", "CLIENT ID", "IP", "QUOTA", "VALUE"]);
    for Quota { entity, key, value } in quotas {
        table.row([
            json!(entity.name(Kind::User)),
            json!(entity.name(Kind::ClientId)),
            json!(entity.name(Kind::Ip)),
            json!(key),
            number(*value),
        ]);
    }
    table
}

/// Whole numbers without a fraction.
fn number(value: f64) -> Value {
    if value.fract() == 0.0 && value.abs() < 1e15 {
        json!(value as i64)
    } else {
        json!(value)
    }
}

/// The quotas of `wanted`, or all if it is empty.
async fn describe(cluster: &Cluster, wanted: &Entity) -> Result<Vec<Quota>, AskError> {
    let components = wanted.0.iter().map(|(kind, name)| {
        ComponentData::default()
            .with_entity_type(text(kind))
            .with_match_type(if name.is_some() { EXACT } else { DEFAULT })
            .with_match(name.as_deref().map(text))
    });
    let request = DescribeClientQuotasRequest::default()
        .with_components(components.collect())
        .with_strict(!wanted.0.is_empty());
    let answer = retry(cluster.timeout(), async || cluster.ask_any(&request).await).await?;
    refused("quotas", answer.error_code, answer.error_message.as_ref())?;
    let mut quotas = Vec::new();
    for entry in answer.entries.unwrap_or_default() {
        let parts = entry.entity.into_iter().map(|part| {
            let name = part.entity_name.map(|name| name.to_string());
            (part.entity_type.to_string(), name)
        });
        let entity = Entity(parts.collect());
        quotas.extend(entry.values.into_iter().map(|value| Quota {
            entity: entity.clone(),
            key: value.key.to_string(),
            value: value.value,
        }));
    }
    quotas.sort_by(|a, b| (&a.entity, &a.key).cmp(&(&b.entity, &b.key)));
    Ok(quotas)
}
