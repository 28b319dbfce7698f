//! `ringlog quota set` and `remove`.

use client::{AskError, Cluster, refused, retry, text};
use config::Unit;
use kafka_protocol::messages::AlterClientQuotasRequest;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use metadata::client_quota::{CONNECTION_CREATION_RATE, QuotaKey};
use serde_json::json;

use super::entity::Entity;
use crate::arguments::parse_pair;
use crate::{Answer, Error, FLATTEN, OPERAND, Parsed, if_shown, request, units};

/// Kafka's names of all quotas.
pub fn quota_names() -> Vec<&'static str> {
    let of_clients = QuotaKey::ALL.map(QuotaKey::name);
    [&of_clients[..], &[CONNECTION_CREATION_RATE]].concat()
}

request! {
    pub struct Set: "quota set" -> usize {
        quotas: Vec<Parsed<(String, f64)>> => OPERAND,
        entity: Entity => FLATTEN,
    }
}

request! {
    pub struct Remove: "quota remove" -> usize {
        quotas: Vec<String> => OPERAND,
        entity: Entity => FLATTEN,
    }
}

pub fn parse_quota(pair: &str) -> Result<(String, f64), String> {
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
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<usize>, Error> {
        let set =
            |quota: &Parsed<(String, f64)>| OpData::default().with_key(text(&quota.0)).with_value(quota.1);
        let answer = change(cluster, &self.entity, self.quotas.iter().map(set).collect()).await?;
        Ok(answer.warning(self.entity.doubts()))
    }
}

impl Remove {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<usize>, Error> {
        let remove = |key: &String| OpData::default().with_key(text(key)).with_remove(true);
        change(cluster, &self.entity, self.quotas.iter().map(remove).collect()).await
    }
}

/// Returns the number of quotas that have changed.
async fn change(cluster: &Cluster, entity: &Entity, changes: Vec<OpData>) -> Result<Answer<usize>, Error> {
    let before = if_shown(cluster.quotas(&entity.0).await)?;
    let differs = |change: &&OpData| {
        before.as_ref().is_none_or(|before| {
            let old = before.iter().find(|quota| quota.key == *change.key);
            old.map(|quota| quota.value) != (!change.remove).then_some(change.value)
        })
    };
    let count = changes.iter().filter(differs).count();
    alter(cluster, entity, changes).await?;
    Ok(Answer::new(json!({"entity": entity.0, "changed": count}), count))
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
