//! The start settings by which the controller decides. A dedicated controller follows the brokers' registrations.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use config::{ControllerConfig, MIN_INSYNC_REPLICAS, Overrides};
use reactor::sync::lock;
use types::{BrokerId, LeanSort};

use super::internal_topics::InternalTopic;
use crate::broker_settings::registered;
use crate::image::{BrokerImage, ClusterImage};

/// The settings in effect among the nodes of one image.
#[derive(Debug)]
pub(super) struct Settings {
    pub(super) config: ControllerConfig,
    pub(super) internal_topics: Vec<InternalTopic>,
    /// The `broker.session.timeout.ms` that each node has registered. The node serves that long after a heartbeat.
    pub(super) session_timeouts: BTreeMap<BrokerId, Duration>,
    /// The longest `broker.heartbeat.interval.ms` of the nodes that are not fenced.
    pub(super) heartbeat_interval: Duration,
    /// Whether every broker's leaders use the default of `min.insync.replicas`: none has the property, or an earlier release.
    pub(super) all_default_min_insync: bool,
    nodes: Arc<BTreeMap<BrokerId, Arc<BrokerImage>>>,
}

/// Derives the [`Settings`] again whenever a node changes.
#[derive(Debug)]
pub(super) struct SettingsCache {
    own: ControllerConfig,
    is_dedicated: bool,
    last: Mutex<Option<Arc<Settings>>>,
}

impl SettingsCache {
    pub(super) fn new(config: &config::BrokerConfig) -> SettingsCache {
        SettingsCache {
            own: config.controller.clone(),
            is_dedicated: config.is_dedicated_controller(),
            last: Mutex::default(),
        }
    }

    pub(super) fn of(&self, image: &ClusterImage) -> Arc<Settings> {
        let mut last = lock(&self.last);
        last.take_if(|last| !Arc::ptr_eq(&last.nodes, image.shared_nodes()));
        last.get_or_insert_with(|| Arc::new(self.derive(image))).clone()
    }

    fn derive(&self, image: &ClusterImage) -> Settings {
        let nodes = image.nodes().values();
        let nodes = Vec::from_iter(nodes.filter_map(|node| Some((&**node, registered(node)?))));
        let config = match self.is_dedicated {
            true => self.own.following(&of_most_brokers(&nodes)),
            false => self.own.clone(),
        };
        let mut session_timeouts = BTreeMap::new();
        let mut heartbeat_interval = Duration::from_millis(self.own.cluster.heartbeat_interval_ms);
        for (node, values) in &nodes {
            let duration = |name: &str| {
                Some(Duration::from_millis(
                    values.get(name)?.parse::<u32>().ok()?.into(),
                ))
            };
            session_timeouts.extend(duration("broker.session.timeout.ms").map(|timeout| (node.id, timeout)));
            if let Some(interval) = duration("broker.heartbeat.interval.ms").filter(|_| !node.fenced) {
                heartbeat_interval = heartbeat_interval.max(interval);
            }
        }
        let with_default = nodes.iter().filter(|(node, values)| {
            !node.is_dedicated_controller() && values.get(MIN_INSYNC_REPLICAS).is_some_and(String::is_empty)
        });
        Settings {
            all_default_min_insync: with_default.count() == image.brokers().len(),
            internal_topics: InternalTopic::all(&config),
            config,
            session_timeouts,
            heartbeat_interval,
            nodes: image.shared_nodes().clone(),
        }
    }
}

/// The values that prevent a loss of records. One broker with such a value outweighs all others.
const CAUTIOUS: [(&str, &str); 3] = [
    ("unclean.leader.election.enable", "false"),
    ("delete.topic.enable", "false"),
    ("ringlog.delete.protection", "true"),
];

/// For each setting, the value of most brokers. In a tie the newest registration decides, because a rolling restart leads to its value.
///
/// Fenced brokers count, too. Timeline otherwise: one broker has an outdated file. It returns first after an outage, and alone decides
/// how many replicas new topics get.
fn of_most_brokers(nodes: &[(&BrokerImage, Overrides)]) -> Overrides {
    let mut brokers = Vec::from_iter(nodes.iter().filter(|(node, _)| !node.is_dedicated_controller()));
    brokers.lean_sort_by_key(|(broker, _)| broker.epoch);
    let mut chosen = Overrides::new();
    for name in brokers.iter().flat_map(|(_, values)| values.keys()) {
        if chosen.contains_key(name) {
            continue;
        }
        let values = Vec::from_iter(brokers.iter().filter_map(|(_, values)| values.get(name)));
        let count = |value: &&&String| values.iter().filter(|other| other == value).count();
        let cautious = values.iter().find(|value| CAUTIOUS.contains(&(name, value)));
        if let Some(value) = cautious.or(values.iter().max_by_key(count)) {
            chosen.insert(name.clone(), (*value).clone());
        }
    }
    chosen
}
