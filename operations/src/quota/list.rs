//! `ringlog quota list`.

use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::DescribeClientQuotasRequest;
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use serde_json::{Value, json};

use super::entity::{CLIENT_ID, Entity, IP, USER};
use crate::{Answer, Error, FLATTEN, Table, request};

/// Kafka's codes of a filter.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;

request! {
    #[derive(Default)]
    pub struct List: "quota list" -> Vec<Quota> {
        entity: Entity => FLATTEN,
    }
}

pub struct Quota {
    pub entity: Entity,
    pub key: String,
    pub value: f64,
}

impl List {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<Quota>>, Error> {
        let quotas = describe(cluster, &self.entity).await?;
        Ok(Answer::new(json(&quotas), quotas))
    }
}

/// The columns do not tell the default entity from one with the name `<default>`. The key `entity` does.
fn json(quotas: &[Quota]) -> Value {
    let mut rows = table(quotas).to_json();
    for (row, quota) in rows.as_array_mut().into_iter().flatten().zip(quotas) {
        row["entity"] = json!(quota.entity.0);
    }
    rows
}

pub fn table(quotas: &[Quota]) -> Table {
    let mut table = Table::new(["USER", "CLIENT ID", "IP", "QUOTA", "VALUE"]);
    for Quota { entity, key, value } in quotas {
        table.row([
            json!(entity.name(USER)),
            json!(entity.name(CLIENT_ID)),
            json!(entity.name(IP)),
            json!(key),
            number(*value),
        ]);
    }
    table
}

/// Whole numbers without a fraction.
pub fn number(value: f64) -> Value {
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
