//! Checks changes of a broker's listeners, and of its [`cordon`].
//!
//! Only the broker itself can check them: the controller does not know its other settings.

use api::handling::control_error::code_and_message;
use api::handling::reply::text;
use config::{ConfigError, ConfigView, Overrides, Resource, Write, changes_listeners};
use metadata::controller::ApiError;
use metadata::image::{ConfigResource, ResourceKind};
use security::listeners::try_out;
use shard::{Shard, topic_config};
use types::ErrorCode;

use super::altered::Altered;
use super::cordon;

/// Splits resources into those that the controller may change, and the results for the others. `judge` returns the
/// changes that a resource asks for.
pub async fn checked<T>(
    shard: &Shard,
    resources: Vec<T>,
    key: impl Fn(&T) -> (i8, &str),
    judge: impl Fn(&ConfigView<'_>, &Overrides, &T) -> Result<Vec<Write>, ConfigError>,
) -> (Vec<T>, Vec<Altered>) {
    let (mut accepted, mut refused) = (Vec::new(), Vec::new());
    for resource in resources {
        let (resource_type, name) = key(&resource);
        let checked = check(shard, resource_type, name, |view, current| {
            judge(view, current, &resource)
        });
        match checked.await {
            Ok(()) => accepted.push(resource),
            Err(error) => {
                let (code, message) = code_and_message(Err(error));
                refused.push(Altered {
                    resource_type,
                    name: text(name),
                    code,
                    message,
                });
            }
        }
    }
    (accepted, refused)
}

async fn check(
    shard: &Shard,
    resource_type: i8,
    name: &str,
    judge: impl FnOnce(&ConfigView<'_>, &Overrides) -> Result<Vec<Write>, ConfigError>,
) -> Result<(), ApiError> {
    if ResourceKind::from_id(resource_type) != Some(ResourceKind::Broker) || name.is_empty() {
        return Ok(());
    }
    let image = shard.image();
    let view = topic_config::view(&shard.node, &image);
    let current = topic_config::overrides(&image, &ConfigResource::new(ResourceKind::Broker, name));
    let own = shard.node.id;
    let is_own = name == own.0.to_string();
    let writes = match judge(&view, current) {
        Ok(writes) => writes,
        Err(error) if is_own => return Err(ApiError::config(&error, Resource::Broker)),
        Err(_) => return Ok(()),
    };
    let has_listeners = writes.iter().any(|write| changes_listeners(&write.name));
    let new_cordon = cordon::extended(current, &writes);
    if !is_own && (has_listeners || new_cordon.is_some()) {
        let text = format!("Unexpected broker id, expected {own}, but received {name}");
        return Err(ApiError::new(ErrorCode::InvalidRequest, text));
    }
    if let Some(value) = new_cordon {
        cordon::check(&view, &image, value)?;
    }
    if !has_listeners {
        return Ok(());
    }
    let mut new = current.clone();
    for Write { name, value } in writes {
        match value {
            Some(value) => drop(new.insert(name, value)),
            None => drop(new.remove(&name)),
        }
    }
    let listeners = view.check_listeners(&new);
    let listeners = listeners.map_err(|error| ApiError::config(&error, Resource::Broker))?;
    // The client learns at once that an address is taken, or that a key cannot be used.
    let open = view
        .client_listeners()
        .unwrap_or_else(|_| shard.node.config.listeners.clone());
    let tried = try_out(listeners, &open).await;
    tried.map_err(|error| ApiError::new(ErrorCode::InvalidRequest, error.to_string()))
}
