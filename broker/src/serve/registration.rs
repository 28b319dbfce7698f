//! The data with which this broker registers at the controller.

use metadata::broker_settings;
use metadata::controller::{FEATURE_RANGES, PreviousShutdown, REMOTE_VERSION_FEATURE};
use metadata::image::{INCARNATIONS_FEATURE, SHARDS_FEATURE};
use metadata::record::{BrokerEndpoint, FeatureRange};
use metadata::service::{CONTROL_LISTENER, Registration};
use node::Node;
use node::cluster::transition;
use node::listeners::Advertised;
use node::log_dirs::{Directories, Incarnations};
use types::LeanSort;

/// The addresses for clients. The first is that of the listener between brokers, so that the others accept this broker there.
pub fn endpoints(node: &Node) -> Vec<BrokerEndpoint> {
    let advertised = node.listeners.advertised();
    let endpoints = advertised.iter().map(|Advertised { listener, protocol }| {
        debug_assert!(listener.name != CONTROL_LISTENER);
        BrokerEndpoint {
            name: listener.name.clone(),
            host: listener.endpoint.host.clone(),
            port: listener.endpoint.port,
            security_protocol: protocol.code(),
            ..BrokerEndpoint::default()
        }
    });
    let mut endpoints: Vec<BrokerEndpoint> = endpoints.collect();
    endpoints.lean_sort_by_key(|endpoint| endpoint.name != node.config.replication.listener);
    endpoints
}

/// `incarnations` is `None` for a single broker, whose metadata log returns to the past with its directory.
pub fn of(
    node: &Node,
    shard_count: usize,
    directories: &Directories,
    incarnations: Option<Incarnations>,
) -> Registration {
    let complete = incarnations.as_ref().filter(|recorded| !recorded.is_incomplete);
    let incarnations_feature = complete.map(|_| FeatureRange {
        name: INCARNATIONS_FEATURE.to_owned(),
        max_supported_version: 1,
        ..FeatureRange::default()
    });
    let settings_feature = incarnations
        .is_some()
        .then(|| broker_settings::feature(&node.config, &node.cluster_id));
    let shards_feature = FeatureRange {
        name: SHARDS_FEATURE.to_owned(),
        max_supported_version: match node.config.is_dedicated_controller() {
            true => 0,
            false => i16::try_from(shard_count).unwrap_or(i16::MAX),
        },
        ..FeatureRange::default()
    };
    Registration {
        endpoints: endpoints(node),
        features: FEATURE_RANGES
            .into_iter()
            .filter(|(name, ..)| *name != REMOTE_VERSION_FEATURE || node.config.remote.is_some())
            .map(
                |(name, min_supported_version, max_supported_version)| FeatureRange {
                    name: name.to_owned(),
                    min_supported_version,
                    max_supported_version,
                    ..FeatureRange::default()
                },
            )
            .chain(transition::features(&node.config))
            .chain(incarnations_feature)
            .chain(settings_feature)
            .chain([shards_feature])
            .collect(),
        rack: node.config.rack.clone(),
        log_dirs: directories.online_ids(),
        cordoned_log_dirs: node.log_dirs.configured_cordon(),
        previous_shutdown: if directories.were_clean() {
            PreviousShutdown::Clean
        } else {
            PreviousShutdown::Unclean
        },
        clean_epochs: directories.clean_epochs(),
        incarnations: incarnations.unwrap_or_default().by_directory,
    }
}
