//! DescribeClientQuotas: lists the quotas of users, client ids and addresses (KIP-546).

use std::collections::BTreeMap;
use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use kafka_protocol::messages::describe_client_quotas_response::{EntityData, EntryData, ValueData};
use kafka_protocol::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};
use metadata::client_quota::{CLIENT_ID, IP, USER};
use metadata::image::ClusterImage;
use shard::Shard;
use types::{AclOperation, ErrorCode, LeanCollect, ResourceType};

pub static API: Api = Api::new(48, "DescribeClientQuotas", (0, 1), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::DescribeConfigs, ResourceType::Cluster)]);

const ENTITY_TYPES: [&str; 3] = [USER, CLIENT_ID, IP];

/// Names by entity type. `None` is the default entity of the type.
type Entity<'a> = BTreeMap<&'a str, Option<&'a str>>;

/// The filter for one entity type.
#[derive(Debug)]
enum Wanted<'a> {
    This(Option<&'a str>),
    Any,
}

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeClientQuotasRequest = call.decode()?;
    let permitted = call.context.authorize_for_cluster();
    let permitted = permitted.map_err(|code| (code, String::new()));
    let response = match permitted.and_then(|()| filter_of(&request.components)) {
        Ok(filter) => {
            let entries = describe(&shard.image(), &filter, request.strict);
            DescribeClientQuotasResponse::default().with_entries(Some(entries))
        }
        Err((code, message)) => DescribeClientQuotasResponse::default()
            .with_error_code(code.code())
            .with_error_message(Some(text(message)))
            .with_entries(None),
    };
    call.reply(&response)
}

fn filter_of(components: &[ComponentData]) -> Result<BTreeMap<&str, Wanted<'_>>, (ErrorCode, String)> {
    let invalid = |message: String| Err((ErrorCode::InvalidRequest, message));
    let mut filter = BTreeMap::new();
    for component in components {
        let entity_type: &str = &component.entity_type;
        if entity_type.is_empty() {
            return invalid("Invalid empty entity type.".to_owned());
        }
        if !ENTITY_TYPES.contains(&entity_type) {
            let message = format!("Unsupported entity type {entity_type}");
            return Err((ErrorCode::UnsupportedVersion, message));
        }
        let wanted = match (component.match_type, component._match.as_deref()) {
            (0, Some(name)) => Wanted::This(Some(name)),
            (1, None) => Wanted::This(None),
            (2, None) => Wanted::Any,
            (0..=2, _) => {
                return invalid(format!(
                    "The match type {} and the match string of {entity_type} contradict each other.",
                    component.match_type
                ));
            }
            (other, _) => return invalid(format!("Unknown match type {other}")),
        };
        if filter.insert(entity_type, wanted).is_some() {
            return invalid(format!(
                "Entity type {entity_type} cannot appear more than once in the filter."
            ));
        }
    }
    if filter.contains_key(IP) && filter.len() > 1 {
        return invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user or \
             clientId filter component."
                .to_owned(),
        );
    }
    Ok(filter)
}

fn describe(image: &ClusterImage, filter: &BTreeMap<&str, Wanted<'_>>, strict: bool) -> Vec<EntryData> {
    let mut found: BTreeMap<Entity<'_>, Vec<ValueData>> = BTreeMap::new();
    for quota in image.client_quota_records() {
        let parts = quota.entity.iter();
        let entity: Entity<'_> = parts
            .map(|part| (part.entity_type.as_str(), part.entity_name.as_deref()))
            .lean_collect();
        let is_wanted = filter.iter().all(|(entity_type, wanted)| match wanted {
            Wanted::Any => entity.contains_key(entity_type),
            Wanted::This(name) => entity.get(entity_type) == Some(name),
        });
        if is_wanted && (!strict || entity.len() == filter.len()) {
            let value = ValueData::default()
                .with_key(text(quota.key.as_str()))
                .with_value(quota.value);
            found.entry(entity).or_default().push(value);
        }
    }
    let entries = found.into_iter().map(|(entity, values)| {
        let parts = entity.into_iter().map(|(entity_type, name)| {
            EntityData::default()
                .with_entity_type(text(entity_type))
                .with_entity_name(name.map(text))
        });
        EntryData::default()
            .with_entity(parts.collect())
            .with_values(values)
    });
    entries.collect()
}

#[cfg(test)]
mod tests {
    use metadata::record::{ClientQuotaRecord, QuotaEntity, Record};

    use super::*;

    fn quota(entity: &[(&str, Option<&str>)], key: &str, value: f64) -> Record {
        let entity = entity.iter().map(|(entity_type, name)| QuotaEntity {
            entity_type: (*entity_type).to_owned(),
            entity_name: name.map(str::to_owned),
            ..QuotaEntity::default()
        });
        let record = ClientQuotaRecord {
            entity: entity.collect(),
            key: key.to_owned(),
            value,
            ..ClientQuotaRecord::default()
        };
        record.into()
    }

    fn component(entity_type: &str, match_type: i8, name: Option<&str>) -> ComponentData {
        ComponentData::default()
            .with_entity_type(text(entity_type))
            .with_match_type(match_type)
            .with_match(name.map(text))
    }

    /// Breaks in production: `kafka-configs --describe --entity-type users` shows quotas of other users, or
    /// omits some.
    #[test]
    fn filters_match_as_in_kafka() {
        let (image, _) = ClusterImage::empty("c")
            .apply(&[
                quota(&[("user", Some("alice"))], "producer_byte_rate", 1.0),
                quota(&[("user", Some("alice"))], "request_percentage", 50.0),
                quota(&[("user", None)], "producer_byte_rate", 2.0),
                quota(
                    &[("user", Some("alice")), ("client-id", Some("app"))],
                    "consumer_byte_rate",
                    3.0,
                ),
                quota(&[("ip", None)], "connection_creation_rate", 4.0),
            ])
            .unwrap();
        let found = |components: &[ComponentData], strict| {
            let filter = filter_of(components).unwrap();
            let entries = describe(&image, &filter, strict);
            let values = entries.iter().map(|entry| {
                let values = entry.values.iter();
                values.map(|value| value.value as i32).collect::<Vec<_>>()
            });
            values.collect::<Vec<_>>()
        };
        let alice = component("user", 0, Some("alice"));
        assert_eq!(found(std::slice::from_ref(&alice), true), [[1, 50]]);
        assert_eq!(found(std::slice::from_ref(&alice), false), [vec![3], vec![1, 50]]);
        assert_eq!(found(&[component("user", 1, None)], true), [[2]]);
        assert_eq!(found(&[component("user", 2, None)], true).len(), 2);
        assert_eq!(found(&[component("client-id", 2, None), alice], true), [[3]]);
        assert_eq!(found(&[component("ip", 2, None)], true), [[4]]);
        assert_eq!(found(&[], false).len(), 4);
    }

    #[test]
    fn invalid_filters_are_rejected() {
        let refused = |components: &[ComponentData]| filter_of(components).map(|_| ()).unwrap_err().0;
        let user = component("user", 2, None);
        for wrong in [
            vec![component("", 2, None)],
            vec![component("user", 0, None)],
            vec![component("user", 1, Some("alice"))],
            vec![component("user", 7, None)],
            vec![user.clone(), user.clone()],
            vec![user, component("ip", 2, None)],
        ] {
            assert_eq!(refused(&wrong), ErrorCode::InvalidRequest, "{wrong:?}");
        }
        assert_eq!(
            refused(&[component("planet", 2, None)]),
            ErrorCode::UnsupportedVersion
        );
    }
}
