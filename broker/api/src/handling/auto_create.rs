//! Creates topics that clients ask for.

use std::rc::Rc;

use metadata::controller::AutoCreateTopics;
use metadata::controller::InternalTopic;
use shard::Shard;
use types::ErrorCode;

use super::control_error;
use crate::request::Call;

/// Creates the missing topics and waits until all shards serve them. Creates internal topics always, others
/// only if `auto.create.topics.enable` is true and the client may create them. Returns the invalid and the
/// denied names with their error code for a Metadata response. Other errors, such as too few brokers, may be temporary. As in Kafka, the client then
/// gets "unknown topic" and retries.
pub async fn create(shard: &Rc<Shard>, call: &Call, names: Vec<String>) -> Vec<(String, ErrorCode)> {
    let (mut wanted, mut denied) = (Vec::new(), Vec::new());
    for name in names {
        if InternalTopic::serves_clients(&name) {
            wanted.push(name); // the broker itself needs it, whoever asks first
        } else if shard.node.config.topics.auto_create {
            match call.context.authorize_creation(&name) {
                Ok(()) => wanted.push(name),
                Err(code) => denied.push((name, code)),
            }
        }
    }
    if wanted.is_empty() {
        return denied;
    }
    let create = AutoCreateTopics {
        names: wanted.clone(),
    };
    match call.control(shard, create).await {
        Ok(results) => {
            let refused = results
                .into_iter()
                .filter_map(|result| Some((result.name, result.result.err()?)));
            denied.extend(refused.map(|(name, error)| {
                shard.log_failed_creation(&name, &error);
                (name, control_error::metadata_code(&error))
            }));
        }
        Err(error) => wanted
            .iter()
            .for_each(|name| shard.log_failed_creation(name, &error)),
    }
    denied
}
