//! Checks of AlterConfigs and IncrementalAlterConfigs.

use super::controller_state;
use super::describe::ConfigSource;
use super::error::ConfigError;
use super::formerly_ignored;
use super::layers::{Layers, Overrides};
use super::mirror_rules;
use super::property::{Applies, Owner, Property, Update};
use super::providers::PROVIDERS;
use super::read::Reader;
use super::remote_rules;
use super::rules;
use super::scope;
use super::table;
use super::value::Kind;
use super::view::ConfigView;

/// The resource whose overrides are changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    Topic,
    /// One broker.
    Broker,
    /// All brokers: the broker resource with the empty name.
    BrokerDefault,
    Group,
    ClientMetrics,
}

impl Resource {
    fn owner(self) -> Owner {
        match self {
            Resource::Topic => Owner::Topic,
            Resource::Group => Owner::Group,
            Resource::ClientMetrics => Owner::ClientMetrics,
            Resource::Broker | Resource::BrokerDefault => Owner::Broker,
        }
    }
}

/// One operation of IncrementalAlterConfigs. `None` is the protocol's null, which only a deletion may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change<'a> {
    Set(Option<&'a str>),
    Delete,
    Append(Option<&'a str>),
    Subtract(Option<&'a str>),
}

impl<'a> Change<'a> {
    /// Decodes the protocol's `configOperation`; `None` for an unknown code.
    pub fn from_code(operation: i8, value: Option<&'a str>) -> Option<Change<'a>> {
        match operation {
            0 => Some(Change::Set(value)),
            1 => Some(Change::Delete),
            2 => Some(Change::Append(value)),
            3 => Some(Change::Subtract(value)),
            _ => None,
        }
    }
}

/// A change for the metadata log; `None` removes the override.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    pub name: String,
    pub value: Option<String>,
}

impl ConfigView<'_> {
    /// Checks the operations of IncrementalAlterConfigs on one resource. All are accepted or none.
    pub fn alter(
        &self,
        resource: Resource,
        current: &Overrides,
        changes: &[(&str, Change<'_>)],
    ) -> Result<Vec<Write>, ConfigError> {
        reject_duplicates(changes.iter().map(|(name, _)| *name))?;
        let mut new = current.clone();
        for (name, change) in changes {
            match change {
                Change::Set(Some(value)) => drop(new.insert((*name).to_owned(), (*value).to_owned())),
                Change::Delete => drop(new.remove(*name)),
                Change::Append(Some(value)) => {
                    let mut elements = list(resource, name, "APPEND", current)?;
                    for element in value.split(',').map(str::trim) {
                        if !elements.iter().any(|known| known == element) {
                            elements.push(element.to_owned());
                        }
                    }
                    new.insert((*name).to_owned(), elements.join(","));
                }
                Change::Subtract(Some(value)) => {
                    let mut elements = list(resource, name, "SUBTRACT", current)?;
                    elements.retain(|element| !value.split(',').any(|removed| removed.trim() == element));
                    new.insert((*name).to_owned(), elements.join(","));
                }
                Change::Set(None) | Change::Append(None) | Change::Subtract(None) => {
                    return Err(ConfigError::NullValue {
                        name: (*name).to_owned(),
                    });
                }
            }
        }
        self.checked_writes(resource, current, &new)
    }

    /// Checks AlterConfigs, which replaces all overrides by `configs`.
    pub fn replace(
        &self,
        resource: Resource,
        current: &Overrides,
        configs: &[(&str, Option<&str>)],
    ) -> Result<Vec<Write>, ConfigError> {
        reject_duplicates(configs.iter().map(|(name, _)| *name))?;
        let mut new = not_null(configs, |name| ConfigError::NullValue { name })?;
        let follows_source = resource == Resource::Topic && mirror_rules::is_read_only(current);
        for (name, value) in current {
            if remote_rules::outlives_replacement(name)
                || controller_state::is_controller_state(name)
                || (follows_source && !mirror_rules::is_local_to_mirror(name))
            {
                new.entry(name.clone()).or_insert_with(|| value.clone());
            }
        }
        self.checked_writes(resource, current, &new)
    }

    /// Checks the configs of a new topic, and returns its overrides.
    pub fn create_topic(&self, configs: &[(&str, Option<&str>)]) -> Result<Overrides, ConfigError> {
        let new = not_null(configs, |name| ConfigError::NullTopicConfig { name })?;
        self.check_changes(Resource::Topic, &Overrides::new(), &new)?;
        Ok(new)
    }

    /// Checks the change of an existing resource.
    fn checked_writes(
        &self,
        resource: Resource,
        current: &Overrides,
        new: &Overrides,
    ) -> Result<Vec<Write>, ConfigError> {
        if resource == Resource::Topic {
            remote_rules::restored_is_unchanged(current, new)?;
            controller_state::wanted_replicas_are_unchanged(current, new)?;
        }
        self.check_changes(resource, current, new)?;
        Ok(difference(current, new))
    }

    /// Checks the new values, and then whether all values fit together. Existing overrides are not checked
    /// alone again: another version may have written them, and they must not prevent their own correction.
    fn check_changes(
        &self,
        resource: Resource,
        current: &Overrides,
        new: &Overrides,
    ) -> Result<(), ConfigError> {
        let changed: Vec<(&str, &str)> = new
            .iter()
            .filter(|(name, value)| current.get(*name) != Some(value))
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        controller_state::is_unchanged(resource, current, new)?;
        match resource {
            Resource::Topic => {
                check_known(Owner::Topic, "topic", &changed)?;
                rules::topic(&Reader::of(Owner::Topic, self.layers, new))?;
                remote_rules::topic(self, current, new)
            }
            Resource::ClientMetrics => {
                check_known(Owner::ClientMetrics, "client metrics", &changed)?;
                self.metrics_subscription(new).map(drop)
            }
            Resource::Group => {
                check_known(Owner::Group, "group", &changed)?;
                rules::group(
                    &Reader::of(Owner::Group, self.layers, new),
                    &Reader::broker(self.layers),
                )
            }
            Resource::Broker | Resource::BrokerDefault => {
                check_broker(resource, &changed)?;
                remote_rules::orders_no_deletion(&changed)?;
                let source = match resource {
                    Resource::BrokerDefault => ConfigSource::DynamicDefaultBroker,
                    _ => ConfigSource::DynamicBroker,
                };
                let layers: Layers<'_> = self.layers.with(source, new);
                let broker = Reader::broker(layers);
                // Earlier releases stored any local limit. That must not block the changes of other properties.
                let writes = difference(current, new);
                if writes
                    .iter()
                    .any(|write| remote_rules::is_broker_limit(&write.name))
                {
                    remote_rules::broker_defaults(&broker.topic_defaults())?;
                }
                rules::while_running(&broker)
            }
        }
    }
}

fn reject_duplicates<'a>(names: impl Iterator<Item = &'a str>) -> Result<(), ConfigError> {
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    match names.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(ConfigError::DuplicateName {
            name: pair[0].to_owned(),
        }),
        None => Ok(()),
    }
}

fn not_null(
    configs: &[(&str, Option<&str>)],
    refusal: impl Fn(String) -> ConfigError,
) -> Result<Overrides, ConfigError> {
    let pair = |(name, value): &(&str, Option<&str>)| match value {
        Some(value) => Ok(((*name).to_owned(), (*value).to_owned())),
        None => Err(refusal((*name).to_owned())),
    };
    configs.iter().map(pair).collect()
}

/// The list that an operation starts from: the override, otherwise (as in Kafka) the row's default.
fn list(
    resource: Resource,
    name: &str,
    operation: &'static str,
    current: &Overrides,
) -> Result<Vec<String>, ConfigError> {
    let row = table::find(resource.owner(), name).filter(|row| row.kind == Kind::List);
    let Some(row) = row else {
        return Err(match resource {
            Resource::Topic | Resource::Group | Resource::ClientMetrics => ConfigError::NotAList {
                operation,
                name: name.to_owned(),
            },
            Resource::Broker | Resource::BrokerDefault => ConfigError::NotAppendable {
                operation: operation.to_ascii_lowercase(),
                name: name.to_owned(),
            },
        });
    };
    let text = current
        .get(name)
        .map(String::as_str)
        .or(row.default)
        .unwrap_or_default();
    Ok(text
        .split(',')
        .map(str::trim)
        .filter(|element| !element.is_empty())
        .map(str::to_owned)
        .collect())
}

fn difference(current: &Overrides, new: &Overrides) -> Vec<Write> {
    let set = new
        .iter()
        .filter(|(name, value)| current.get(*name) != Some(value));
    let ended = current.keys().filter(|name| !new.contains_key(*name));
    set.map(|(name, value)| Write {
        name: name.clone(),
        value: Some(value.clone()),
    })
    .chain(ended.map(|name| Write {
        name: name.clone(),
        value: None,
    }))
    .collect()
}

fn check_known(owner: Owner, word: &'static str, changed: &[(&str, &str)]) -> Result<(), ConfigError> {
    for (name, _) in changed {
        if table::find(owner, name).is_none() {
            return Err(ConfigError::UnknownName {
                owner: word,
                name: (*name).to_owned(),
            });
        }
    }
    check_values(owner, changed)
}

fn check_values(owner: Owner, changed: &[(&str, &str)]) -> Result<(), ConfigError> {
    for (name, value) in changed {
        if let Some(row) = scope::find(owner, name) {
            row.parse_as(name, value)?;
        }
    }
    Ok(())
}

/// Unknown names are stored without checks, as Kafka does for plug-ins.
fn check_broker(resource: Resource, changed: &[(&str, &str)]) -> Result<(), ConfigError> {
    let matching = |wanted: &dyn Fn(&Property) -> bool| -> Vec<String> {
        let rows = changed
            .iter()
            .filter(|(name, _)| table::find(Owner::Broker, name).is_some_and(wanted));
        rows.map(|(name, _)| (*name).to_owned()).collect()
    };
    // Reject secrets: they would be stored in the metadata log as plain text, for features that are not
    // supported. Those of listeners have a prefix.
    let is_fixed = |row: &Property| {
        let is_sasl = row.name.starts_with("sasl.") && row.applies == Applies::Yes;
        row.update == Update::ReadOnly || is_sasl || row.name == PROVIDERS
    };
    let tls = |row: &Property| row.name.starts_with("ssl.") && !is_fixed(row);
    let mut fixed = matching(&|row| is_fixed(row) || (row.is_sensitive() && !tls(row)));
    let scoped = changed
        .iter()
        .filter(|(name, _)| scope::is_scoped(name) && !scope::is_allowed(name));
    fixed.extend(scoped.map(|(name, _)| (*name).to_owned()));
    if !fixed.is_empty() {
        return Err(ConfigError::NotDynamic { names: fixed });
    }
    let tls = matching(&tls);
    if !tls.is_empty() {
        return Err(ConfigError::ListenerPrefixNeeded { names: tls });
    }
    check_values(Owner::Broker, changed)?;
    for (name, value) in changed {
        formerly_ignored::foreign_code(name, value).map_or(Ok(()), Err)?;
    }
    let mut per_broker = matching(&|row| row.update == Update::PerBroker);
    let of_listeners = changed
        .iter()
        .filter(|(name, _)| scope::is_scoped(name) && !scope::is_dynamic(name));
    per_broker.extend(of_listeners.map(|(name, _)| (*name).to_owned()));
    if resource == Resource::BrokerDefault && !per_broker.is_empty() {
        return Err(ConfigError::PerBrokerOnly { names: per_broker });
    }
    let cluster_only = matching(&|row| row.update == Update::ClusterOnly);
    if resource == Resource::Broker && !cluster_only.is_empty() {
        return Err(ConfigError::ClusterOnly { names: cluster_only });
    }
    Ok(())
}

#[cfg(test)]
mod tests;
