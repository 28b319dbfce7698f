//! Authorization for the configs of a resource.

use api::request::Call;
use metadata::image::ResourceKind;
use types::{CLUSTER_NAME, ErrorCode, ResourceType};

/// Checks that the client may perform the API's operation on the configs of a resource.
pub fn authorize(call: &Call, resource_type: i8, name: &str) -> Result<(), ErrorCode> {
    match ResourceKind::from_id(resource_type) {
        Some(ResourceKind::Topic) => call.context.authorize(ResourceType::Topic, name),
        Some(ResourceKind::Group) => call.context.authorize(ResourceType::Group, name),
        Some(ResourceKind::Broker | ResourceKind::BrokerLogger | ResourceKind::ClientMetrics) => {
            call.context.authorize(ResourceType::Cluster, CLUSTER_NAME)
        }
        None => Ok(()), // There are no such configs, and the client will learn it.
    }
}
