//! `ringlog quota list`.

use client::{AskError, Cluster};
use serde_json::{Value, json};

use super::entity::{CLIENT_ID, Entity, IP, USER};
use crate::{Answer, Error, FLATTEN, Table, request};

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
    let quotas = cluster.quotas(&wanted.0).await?.into_iter().map(|quota| Quota {
        entity: Entity(quota.entity),
        key: quota.key,
        value: quota.value,
    });
    Ok(quotas.collect())
}
