//! ApiVersions: the APIs that this broker serves, computed from the table.

use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use bytes::Bytes;
use kafka_protocol::messages::api_versions_response::{ApiVersion, FinalizedFeatureKey, SupportedFeatureKey};
use metadata::controller::{
    FEATURE_RANGES, MIRROR_VERSION_FEATURE, REMOTE_VERSION_FEATURE, SERVED_FEATURES, serves_mirrors,
    serves_tiering,
};
use metadata::image::ClusterImage;
use net::connection::{ConnectionContext, Reply, Request};
use net::message;
use net::messages::{ApiVersionsRequest, ApiVersionsResponse};
use net::registry::{CLIENT_SOFTWARE, REGISTRY_READ, REGISTRY_REST, VERSION};
use net::service_admin::{self, SERVICE_ADMIN};
use shard::Shard;
use types::ErrorCode;

use crate::table;

pub static API: Api = Api::new(18, "ApiVersions", (0, 5), |shard, call| {
    Box::pin(answer(shard, call))
});

const SOFTWARE_SINCE: i16 = 3;
const FEATURES_SINCE: i16 = 3;
/// Java's clients 3.3 to 3.7 reject a response in which a supported feature begins at level 0 (KAFKA-17011).
const LEVEL_ZERO_SINCE: i16 = 4;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: ApiVersionsRequest = call.decode()?;
    call.reply(&respond(
        &shard,
        &call.context.connection,
        &request,
        call.version(),
    ))
}

/// Answers ApiVersions, and notes the client's software with its connection.
pub fn respond(
    shard: &Shard,
    connection: &ConnectionContext,
    request: &ApiVersionsRequest,
    version: i16,
) -> ApiVersionsResponse {
    let mut response = ApiVersionsResponse::default();
    let code = check(shard, request, version);
    response.error_code = code.code();
    if code.is_ok() {
        let served_here = table::rows().filter(|api| api.is_served_by(&shard.node));
        response.api_keys = served_here.map(served).collect();
        if version >= SOFTWARE_SINCE {
            connection.note_software(&request.client_software_name, &request.client_software_version);
        }
        if *request.client_software_name == *CLIENT_SOFTWARE {
            let own = [
                (REGISTRY_REST, VERSION),
                (REGISTRY_READ, VERSION),
                (SERVICE_ADMIN, service_admin::VERSION),
            ];
            let own = own.map(|(key, version)| {
                let api = ApiVersion::default().with_api_key(key);
                api.with_min_version(version).with_max_version(version)
            });
            response.api_keys.extend(own);
        }
        if version >= FEATURES_SINCE {
            add_features(&shard.image(), version, &mut response);
        }
    }
    response
}

fn add_features(image: &ClusterImage, version: i16, response: &mut ApiVersionsResponse) {
    // `group.version` and the like would advertise APIs that this broker lacks, and clients would use them.
    let supported = FEATURE_RANGES.iter().filter(|(name, ..)| {
        SERVED_FEATURES.contains(name)
            || *name == REMOTE_VERSION_FEATURE && serves_tiering(image)
            || *name == MIRROR_VERSION_FEATURE && serves_mirrors(image)
    });
    let supported = supported.filter(|(_, min, _)| *min > 0 || version >= LEVEL_ZERO_SINCE);
    let supported = supported.map(|(name, min, max)| {
        SupportedFeatureKey::default()
            .with_name(text(*name))
            .with_min_version(*min)
            .with_max_version(*max)
    });
    response.supported_features = supported.collect();
    let finalized = image.features().iter().map(|(name, level)| {
        FinalizedFeatureKey::default()
            .with_name(text(name.as_str()))
            .with_max_version_level(*level)
            .with_min_version_level(*level)
    });
    response.finalized_features = finalized.collect();
    response.finalized_features_epoch = image.position().offset.0;
}

/// As in Kafka: rejects client names that cannot be a metric label. From version 5 on, also rejects clients
/// that expect another broker (KIP-1242).
fn check(shard: &Shard, request: &ApiVersionsRequest, version: i16) -> ErrorCode {
    if version >= SOFTWARE_SINCE
        && !(is_label(&request.client_software_name) && is_label(&request.client_software_version))
    {
        return ErrorCode::InvalidRequest;
    }
    let other_cluster = request
        .cluster_id
        .as_deref()
        .is_some_and(|cluster| cluster != shard.node.cluster_id);
    let other_node = request.node_id >= 0 && request.node_id != shard.node.id.0;
    if other_cluster || other_node {
        ErrorCode::RebootstrapRequired
    } else {
        ErrorCode::None
    }
}

/// `[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?`
fn is_label(name: &str) -> bool {
    let edge = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    edge(name.chars().next())
        && edge(name.chars().next_back())
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '.')
}

fn served(api: &Api) -> ApiVersion {
    ApiVersion::default()
        .with_api_key(api.key)
        .with_min_version(api.min_version)
        .with_max_version(api.max_version)
}

/// The response to an unknown version of ApiVersions. It has version 0 and one entry, from which the client
/// learns a version to ask with.
pub fn unsupported(request: &Request) -> Reply {
    let response = kafka_protocol::messages::ApiVersionsResponse::default()
        .with_error_code(ErrorCode::UnsupportedVersion.code())
        .with_api_keys(vec![served(&API)]);
    let response = ApiVersionsResponse(response);
    let frame: Result<Bytes, _> = message::encode_response(0, request.header.correlation_id, &response);
    frame.map_or_else(|error| Reply::refuse(error.to_string()), Reply::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: Java's clients 3.3 to 3.7 cannot connect.
    #[test]
    fn version_3_lists_no_feature_from_level_0() {
        let supported = |version| {
            let mut response = ApiVersionsResponse::default();
            add_features(&ClusterImage::empty("cluster"), version, &mut response);
            let features = response.supported_features.iter();
            Vec::from_iter(features.map(|feature| (feature.name.to_string(), feature.min_version)))
        };
        assert!(matches!(&supported(3)[..], [(name, 1..)] if name == "metadata.version"));
        assert!(supported(4).contains(&("group.version".to_owned(), 0)));
    }

    /// Breaks in production: a client with an ordinary name cannot connect.
    #[test]
    fn client_names_are_valid_as_in_kafka() {
        for good in ["librdkafka", "apache-kafka-java", "2.16.0", "a", "kgo"] {
            assert!(is_label(good), "{good}");
        }
        for bad in ["", "-a", "a-", "a b", "ä", "a_b"] {
            assert!(!is_label(bad), "{bad}");
        }
    }
}
