//! AlterClientQuotas: sets and removes the quotas of users, client ids and addresses (KIP-546).

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::request::{Call, Outcome};
use kafka_protocol::messages::alter_client_quotas_request::EntryData as AlteredEntry;
use kafka_protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use kafka_protocol::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};
use metadata::client_quota::IP;
use metadata::controller::{AlterClientQuotas, ApiError, QuotaAlteration};
use shard::Shard;
use types::{AclOperation, ErrorCode, ResourceType};

pub static API: Api = Api::new(49, "AlterClientQuotas", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::AlterConfigs, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: AlterClientQuotasRequest = call.decode()?;
    let entries: Vec<QuotaAlteration> = request.entries.iter().map(alteration).collect();
    let mut results: Vec<Result<(), ApiError>> = Vec::with_capacity(entries.len());
    let is_allowed = call.context.authorize_for_cluster().map_err(ApiError::of);
    for entry in &entries {
        results.push(match &is_allowed {
            Ok(()) => check(entry).await,
            Err(error) => Err(error.clone()),
        });
    }
    let valid = entries
        .into_iter()
        .zip(&results)
        .filter(|(_, result)| result.is_ok());
    let alter = AlterClientQuotas {
        entries: valid.map(|(entry, _)| entry).collect(),
        validate_only: request.validate_only,
    };
    let decided = match call.control(&shard, alter).await {
        Ok(decided) => decided,
        Err(error) => vec![Err(error); results.len()],
    };
    for (result, decided) in results.iter_mut().filter(|result| result.is_ok()).zip(decided) {
        *result = decided;
    }
    let entries = request.entries.into_iter().zip(results).map(|(entry, result)| {
        let (code, message) = code_and_message(result);
        let entity = entry.entity.into_iter().map(|part| {
            EntityData::default()
                .with_entity_type(part.entity_type)
                .with_entity_name(part.entity_name)
        });
        EntryData::default()
            .with_error_code(code)
            .with_error_message(message)
            .with_entity(entity.collect())
    });
    call.reply(&AlterClientQuotasResponse::default().with_entries(entries.collect()))
}

fn alteration(entry: &AlteredEntry) -> QuotaAlteration {
    let entity = entry.entity.iter().map(|part| {
        let name = part.entity_name.as_ref().map(ToString::to_string);
        (part.entity_type.to_string(), name)
    });
    let changes = entry
        .ops
        .iter()
        .map(|change| (change.key.to_string(), (!change.remove).then_some(change.value)));
    QuotaAlteration {
        entity: entity.collect(),
        changes: changes.collect(),
    }
}

/// Checks what the controller cannot: it resolves no names, and its messages have no infinite numbers.
async fn check(entry: &QuotaAlteration) -> Result<(), ApiError> {
    let invalid = |message: String| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    for (key, value) in &entry.changes {
        if value.is_some_and(|value| !value.is_finite()) {
            return invalid(format!("Quota {key} must be a finite number"));
        }
    }
    let is_set = entry.changes.iter().any(|(_, value)| value.is_some());
    let hosts = entry
        .entity
        .iter()
        .filter(|(entity_type, _)| is_set && entity_type == IP);
    for host in hosts.filter_map(|(_, name)| name.as_deref()) {
        if !host.is_empty() && reactor::resolve(host, 0).await.is_err() {
            return invalid(format!("{host} is not a valid IP or resolvable host."));
        }
    }
    Ok(())
}
