//! AlterClientQuotas: the rules and messages of Kafka's `ClientQuotaControlManager`.

use std::collections::{BTreeMap, BTreeSet};

use super::decider::Decision;
use super::error::ApiError;
use super::request::{AlterClientQuotas, QuotaAlteration};
use super::response::Response;
use crate::client_quota::{CLIENT_ID, CONNECTION_CREATION_RATE, IP, QuotaKey, USER};
use crate::image::ClusterImage;
use crate::record::{ClientQuotaRecord, QuotaEntity, Record};
use types::{ErrorCode, LeanCollect};

/// Names by entity type.
type Entity = BTreeMap<String, Option<String>>;

pub(super) fn alter_client_quotas(request: AlterClientQuotas, image: &ClusterImage) -> Decision {
    let mut current: BTreeMap<(Entity, &str), f64> = BTreeMap::new();
    for quota in image.client_quota_records() {
        let entity = quota.entity.iter();
        let entity = entity.map(|part| (part.entity_type.clone(), part.entity_name.clone()));
        current.insert((entity.lean_collect(), &quota.key), quota.value);
    }
    let entities = request.entries.iter().map(entity_of);
    let entities: Vec<Result<Entity, ApiError>> = entities.collect();
    let (mut seen, mut twice) = (BTreeSet::new(), BTreeSet::new());
    twice.extend(entities.iter().flatten().filter(|entity| !seen.insert(*entity)));
    let mut records = Vec::new();
    let mut results = Vec::with_capacity(entities.len());
    for (entity, alteration) in entities.iter().zip(&request.entries) {
        let result = entity.clone().and_then(|entity| {
            if twice.contains(&entity) {
                return Err(invalid(format!("Ignoring duplicate entity {}", shown(&entity))));
            }
            check_changes(&entity, alteration)?;
            for (key, value) in &alteration.changes {
                if current.get(&(entity.clone(), key.as_str())) != value.as_ref() {
                    records.push(record(&entity, key, *value));
                }
            }
            Ok(())
        });
        results.push(result);
    }
    if request.validate_only {
        records.clear();
    }
    Decision {
        response: Response::AlterClientQuotas(results),
        records,
    }
}

fn entity_of(alteration: &QuotaAlteration) -> Result<Entity, ApiError> {
    let mut entity = Entity::new();
    for (entity_type, name) in &alteration.entity {
        if ![USER, CLIENT_ID, IP].contains(&entity_type.as_str()) {
            return Err(invalid(format!(
                "Unhandled client quota entity type: {entity_type}"
            )));
        }
        if name.as_ref().is_some_and(String::is_empty) {
            return Err(invalid(format!("Empty {entity_type} not supported")));
        }
        if entity.insert(entity_type.clone(), name.clone()).is_some() {
            return Err(invalid(format!(
                "Invalid client quota entity, duplicate entity entry {entity_type}"
            )));
        }
    }
    if entity.is_empty() {
        return Err(invalid("Invalid empty client quota entity"));
    }
    if entity.contains_key(IP) && entity.len() > 1 {
        return Err(invalid(
            "Invalid quota entity combination, IP entity should not be combined with User or ClientId",
        ));
    }
    Ok(entity)
}

fn check_changes(entity: &Entity, alteration: &QuotaAlteration) -> Result<(), ApiError> {
    let mut seen = BTreeSet::new();
    for (key, value) in &alteration.changes {
        if !seen.insert(key) {
            return Err(invalid(format!(
                "Duplicate quota key {key} not updating quota for this entity {}",
                shown(entity)
            )));
        }
        // As in Kafka, the removal of a key that the entity cannot have changes nothing.
        let Some(value) = value else { continue };
        let (is_whole, max, type_name) = match QuotaKey::parse(key) {
            Some(quota) if !entity.contains_key(IP) => (quota.is_whole(), i64::MAX as f64, "a LONG"),
            None if entity.contains_key(IP) && key == CONNECTION_CREATION_RATE => {
                (true, f64::from(i32::MAX), "an INT")
            }
            _ => return Err(invalid(format!("Invalid configuration key {key}"))),
        };
        if *value <= 0.0 || !value.is_finite() {
            return Err(invalid(format!("Quota {key} must be greater than 0")));
        }
        if is_whole && *value > max {
            return Err(invalid(format!(
                "Proposed value for {key} is too large for {type_name}."
            )));
        }
        if is_whole && value.fract() > 1e-6 {
            return Err(invalid(format!("{key} cannot be a fractional value.")));
        }
    }
    Ok(())
}

fn record(entity: &Entity, key: &str, value: Option<f64>) -> Record {
    let entity = entity.iter().map(|(entity_type, name)| QuotaEntity {
        entity_type: entity_type.clone(),
        entity_name: name.clone(),
        ..QuotaEntity::default()
    });
    let record = ClientQuotaRecord {
        entity: entity.collect(),
        key: key.to_owned(),
        value: value.unwrap_or_default(),
        remove: value.is_none(),
        ..ClientQuotaRecord::default()
    };
    record.into()
}

fn shown(entity: &Entity) -> String {
    let parts = entity
        .iter()
        .map(|(entity_type, name)| format!("{entity_type}={}", name.as_deref().unwrap_or("<default>")));
    parts.collect::<Vec<_>>().join(", ")
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
