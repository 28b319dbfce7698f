//! AlterConfigs and IncrementalAlterConfigs: checks the resources. [`config`] checks the values.

use std::collections::{BTreeMap, BTreeSet};

use super::decider::{Context, Controller, Decision};
use super::error::ApiError;
use super::request::{AlterConfigs, IncrementalAlterConfigs, IncrementalOperation};
use super::response::{AlteredResource, Response};
use super::{balance, mirrors, tiering, topic_name};
use crate::image::{ClusterImage, ConfigResource, ResourceKind};
use crate::record::{ConfigRecord, Record};
use config::{Change, Overrides, Resource, Write};
use types::{BrokerId, ErrorCode, LeanCollect};

/// Kafka's limit: the largest length that fits a string's 16-bit length field.
pub(super) const VALUE_BYTES_MAX: usize = i16::MAX as usize;

impl Controller {
    pub(super) fn alter_configs(
        &self,
        context: &mut Context<'_>,
        request: AlterConfigs,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let keys = request.resources.iter();
        let twice = named_twice(keys.map(|resource| (resource.resource_type, resource.name.as_str())));
        let mut records = Vec::new();
        let mut results = Vec::with_capacity(request.resources.len());
        for resource in request.resources {
            let key = (resource.resource_type, resource.name.clone());
            let result =
                self.alter_resource(&key, &twice, image, &mut records, |controller, kind, current| {
                    let pairs = resource.configs.iter();
                    let pairs: Vec<_> = pairs
                        .map(|(name, value)| (name.as_str(), value.as_deref()))
                        .collect();
                    controller
                        .with_config_view(image, |view| view.replace(kind, current, &pairs))
                        .map_err(|error| ApiError::config(&error, kind))
                });
            results.push(altered(key, result));
        }
        if request.validate_only {
            records.clear();
        }
        tiering::raise_level(image, &mut records);
        let notes = balance::follow_throttles(context.wall_clock, &[], &records, image);
        records.extend(notes);
        self.follow_configs(context, image, &mut records)?;
        Ok(Decision {
            response: Response::AlterConfigs(results),
            records,
        })
    }

    pub(super) fn incremental_alter_configs(
        &self,
        context: &mut Context<'_>,
        request: IncrementalAlterConfigs,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let mut throttled = Vec::new();
        let keys = request.resources.iter();
        let twice = named_twice(keys.map(|resource| (resource.resource_type, resource.name.as_str())));
        let mut records = Vec::new();
        let mut results = Vec::with_capacity(request.resources.len());
        for resource in request.resources {
            let key = (resource.resource_type, resource.name.clone());
            let result =
                self.alter_resource(&key, &twice, image, &mut records, |controller, kind, current| {
                    let changes = changes(&resource.operations)?;
                    controller
                        .with_config_view(image, |view| view.alter(kind, current, &changes))
                        .map_err(|error| ApiError::config(&error, kind))
                });
            if result.is_ok() && !request.validate_only && balance::sets_throttled_replicas(&resource) {
                throttled.push(resource.name);
            }
            results.push(altered(key, result));
        }
        if request.validate_only {
            records.clear();
        }
        tiering::raise_level(image, &mut records);
        let notes = balance::follow_throttles(context.wall_clock, &throttled, &records, image);
        records.extend(notes);
        self.follow_configs(context, image, &mut records)?;
        Ok(Decision {
            response: Response::IncrementalAlterConfigs(results),
            records,
        })
    }

    /// Updates the partitions after a config change that affects elections: which replicas are eligible, and
    /// whether leaderless partitions may have unclean elections.
    ///
    /// With a lower `min.insync.replicas` the high watermark advances again, so eligible replicas may fall
    /// behind (KIP-966).
    pub(super) fn follow_configs(
        &self,
        context: &mut Context<'_>,
        image: &ClusterImage,
        records: &mut Vec<Record>,
    ) -> Result<(), ApiError> {
        let sets = |record: &Record, name| matches!(record, Record::Config(config) if config.name == name);
        if records
            .iter()
            .any(|record| sets(record, "unclean.leader.election.enable"))
        {
            context.liveness.unclean_elections().hurry(context.now);
        }
        // With `auto.leader.rebalance.enable=false`, the timer is never due.
        let leader_balance = context.liveness.leader_balance();
        let sets_racks = |record| sets(record, "ringlog.leader.racks");
        if leader_balance.due().is_some() && records.iter().any(sets_racks) {
            leader_balance.hurry(context.now);
        }
        if records.iter().any(|record| sets(record, "min.insync.replicas")) {
            let next = image.apply(records.iter());
            let (next, _) =
                next.map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))?;
            records.extend(self.review_eligible_replicas(&next));
        }
        Ok(())
    }

    /// Checks everything but the values: the resource occurs once, may have configs, and exists.
    fn alter_resource(
        &self,
        key: &(i8, String),
        twice: &BTreeSet<(i8, String)>,
        image: &ClusterImage,
        records: &mut Vec<Record>,
        judge: impl FnOnce(&Controller, Resource, &Overrides) -> Result<Vec<Write>, ApiError>,
    ) -> Result<(), ApiError> {
        if twice.contains(key) {
            return Err(invalid("Each resource must appear at most once."));
        }
        let (resource_type, name) = key;
        let unknown = || invalid(format!("Unknown resource type {resource_type}"));
        let kind = ResourceKind::from_id(*resource_type).ok_or_else(unknown)?;
        let judged_as = match kind {
            ResourceKind::Topic => {
                if name.is_empty() {
                    return Err(invalid("Default topic resources are not allowed."));
                }
                topic_name::validate(name)?;
                Resource::Topic
            }
            ResourceKind::Broker if name.is_empty() => Resource::BrokerDefault,
            ResourceKind::Broker => {
                check_is_broker_id(name)?;
                Resource::Broker
            }
            ResourceKind::Group if name.is_empty() => {
                return Err(invalid("Default group resources are not allowed."));
            }
            ResourceKind::Group => Resource::Group,
            ResourceKind::BrokerLogger => {
                return Err(invalid(
                    "Only IncrementalAlterConfigs changes log levels, at the broker that it names.",
                ));
            }
            ResourceKind::ClientMetrics if name.is_empty() => {
                return Err(invalid("A subscription to client metrics needs a name."));
            }
            ResourceKind::ClientMetrics => Resource::ClientMetrics,
        };
        let resource = ConfigResource::new(kind, name);
        let none = Overrides::new();
        let current = image.config(&resource).map_or(&none, |configs| &**configs);
        let writes = judge(self, judged_as, current)?;
        writes
            .iter()
            .filter_map(|write| write.value.as_deref())
            .try_for_each(check_length)?;
        check_exists(judged_as, name, image)?;
        if judged_as == Resource::Topic {
            mirrors::check_writes(name, &writes, image)?;
            self.check_schemas_writes(name, &writes, image)?;
            for Write { name, value } in &writes {
                tiering::check_brokers(name, value.as_deref().unwrap_or_default(), image)?;
            }
        }
        self.check_kept_records(&resource, &writes, image)?;
        records.extend(
            writes
                .into_iter()
                .map(|write| record(&resource, &write.name, write.value)),
        );
        Ok(())
    }
}

/// Checks the form of a broker id; its existence is checked after the values. Kafka's brokers accept changes
/// only of their own configs, since the controller does not know all of them. Here the controller checks all
/// configs, also those of a broker that is down.
fn check_is_broker_id(name: &str) -> Result<(), ApiError> {
    match name.parse::<i32>() {
        // A config set under another spelling of the id, such as 01, would never be found.
        Ok(id) if id.to_string() == name => Ok(()),
        _ => Err(invalid(format!("Node id must be an integer, but it is: {name}"))),
    }
}

fn changes(operations: &[IncrementalOperation]) -> Result<Vec<(&str, Change<'_>)>, ApiError> {
    operations
        .iter()
        .map(|operation| {
            let code = operation.operation;
            let change = Change::from_code(code, operation.value.as_deref())
                .ok_or_else(|| invalid(format!("Unknown operations type {code}")))?;
            Ok((operation.name.as_str(), change))
        })
        .collect()
}

fn check_exists(resource: Resource, name: &str, image: &ClusterImage) -> Result<(), ApiError> {
    match resource {
        Resource::Topic if image.topic_id(name).is_none() => Err(ApiError::new(
            ErrorCode::UnknownTopicOrPartition,
            format!("The topic '{name}' does not exist."),
        )),
        Resource::Broker => {
            let id = name.parse().ok().map(BrokerId);
            match id.and_then(|id| image.broker(id)) {
                Some(_) => Ok(()),
                None => Err(ApiError::new(
                    ErrorCode::BrokerIdNotRegistered,
                    format!("No broker with id {name} found."),
                )),
            }
        }
        Resource::Topic | Resource::BrokerDefault | Resource::Group | Resource::ClientMetrics => Ok(()),
    }
}

pub(super) fn check_length(value: impl AsRef<str>) -> Result<(), ApiError> {
    if value.as_ref().len() <= VALUE_BYTES_MAX {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::InvalidConfig,
        format!(
            "The configuration value cannot be added because it exceeds the maximum value size of \
             {VALUE_BYTES_MAX} bytes."
        ),
    ))
}

pub(super) fn record(resource: &ConfigResource, name: &str, value: Option<String>) -> Record {
    ConfigRecord {
        resource_type: resource.kind.id(),
        resource_name: resource.name.to_string(),
        name: name.to_owned(),
        value,
        ..ConfigRecord::default()
    }
    .into()
}

fn named_twice<'a>(resources: impl Iterator<Item = (i8, &'a str)>) -> BTreeSet<(i8, String)> {
    let mut counts: BTreeMap<(i8, &str), usize> = BTreeMap::new();
    for resource in resources {
        *counts.entry(resource).or_default() += 1;
    }
    let twice = counts.into_iter().filter(|(_, count)| *count > 1);
    twice
        .map(|((resource_type, name), _)| (resource_type, name.to_owned()))
        .lean_collect()
}

fn altered((resource_type, name): (i8, String), result: Result<(), ApiError>) -> AlteredResource {
    AlteredResource {
        resource_type,
        name,
        result,
    }
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
