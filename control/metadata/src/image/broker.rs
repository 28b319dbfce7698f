//! A registered node: a broker, or a dedicated controller.

use uuid::Uuid;

use super::impairment::Impairment;
use crate::record::{BrokerEndpoint, BrokerRegistrationChangeRecord, FeatureRange, RegisterBrokerRecord};
use types::{BrokerEpoch, BrokerId, DirectoryId};

/// The highest level that a node registers for this feature is the number of its shards that take partitions. That is 0 for a
/// dedicated controller. No cluster finalizes a level of it.
pub const SHARDS_FEATURE: &str = "ringlog.shards";

/// A process registers this feature if all its log directories have its incarnation id. Kafka, releases up to 0.4.0 and a process
/// on a full disk do not, so a directory without their ids is no sign of a copy.
pub const INCARNATIONS_FEATURE: &str = "ringlog.incarnations";

/// `None` for Kafka, and for releases that know no dedicated controllers.
pub fn registered_shards(features: &[FeatureRange]) -> Option<usize> {
    let feature = features.iter().find(|feature| feature.name == SHARDS_FEATURE)?;
    usize::try_from(feature.max_supported_version).ok()
}

#[derive(Clone, Debug, PartialEq)]
pub struct BrokerImage {
    pub id: BrokerId,
    pub epoch: BrokerEpoch,
    /// New for every start of the process: distinguishes a restarted broker from a repeated request.
    pub incarnation_id: Uuid,
    pub endpoints: Vec<BrokerEndpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    /// Fenced brokers lead no partitions: they have just started, or their session has ended.
    pub fenced: bool,
    pub in_controlled_shutdown: bool,
    pub log_dirs: Vec<DirectoryId>,
    /// Directories that take no new partitions; `None` if the broker has named none.
    pub cordoned_log_dirs: Option<Vec<DirectoryId>>,
    pub impairment: Option<Impairment>,
    /// Empty without [`Impairment::DiskFull`].
    pub full_log_dirs: Vec<DirectoryId>,
}

impl BrokerImage {
    /// Whether the broker may lead partitions and join their ISR.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    pub fn is_dedicated_controller(&self) -> bool {
        registered_shards(&self.features) == Some(0)
    }

    /// The noun for this node in messages.
    pub fn role(&self) -> &'static str {
        match self.is_dedicated_controller() {
            true => "controller",
            false => "broker",
        }
    }

    /// Whether all log directories of the registered process have its incarnation id.
    pub fn is_named_by_log_dirs(&self) -> bool {
        self.features
            .iter()
            .any(|feature| feature.name == INCARNATIONS_FEATURE)
    }

    /// Whether the registration has exactly these cordoned directories, in any order.
    pub fn has_cordon(&self, directories: &[DirectoryId]) -> bool {
        let registered = self.cordoned_log_dirs.as_deref().unwrap_or_default();
        registered.iter().all(|id| directories.contains(id))
            && directories.iter().all(|id| registered.contains(id))
    }

    /// The endpoint of a listener. Names are case-sensitive, as in Kafka.
    pub fn endpoint(&self, listener: &str) -> Option<&BrokerEndpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.name == listener)
    }

    pub(super) fn from_record(record: &RegisterBrokerRecord) -> Self {
        BrokerImage {
            id: record.broker_id,
            epoch: record.broker_epoch,
            incarnation_id: record.incarnation_id,
            endpoints: record.end_points.clone(),
            features: record.features.clone(),
            rack: record.rack.clone(),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            log_dirs: record.log_dirs.clone(),
            cordoned_log_dirs: record.cordoned_log_dirs.clone(),
            impairment: Impairment::from_code(record.impairment),
            full_log_dirs: record.full_log_dirs.clone(),
        }
    }

    pub(super) fn to_record(&self) -> RegisterBrokerRecord {
        RegisterBrokerRecord {
            broker_id: self.id,
            is_migrating_zk_broker: false,
            incarnation_id: self.incarnation_id,
            broker_epoch: self.epoch,
            end_points: self.endpoints.clone(),
            features: self.features.clone(),
            rack: self.rack.clone(),
            fenced: self.fenced,
            in_controlled_shutdown: self.in_controlled_shutdown,
            log_dirs: self.log_dirs.clone(),
            cordoned_log_dirs: self.cordoned_log_dirs.clone(),
            impairment: self.impairment.map_or(0, Impairment::code),
            full_log_dirs: self.full_log_dirs.clone(),
            unknown_tags: Vec::new(),
        }
    }

    pub(super) fn changed(&self, change: &BrokerRegistrationChangeRecord) -> Self {
        let switch = |now: bool, change: i8| match change {
            0 => now,
            change => change > 0,
        };
        let mut next = self.clone();
        next.fenced = switch(self.fenced, change.fenced);
        next.in_controlled_shutdown = switch(self.in_controlled_shutdown, change.in_controlled_shutdown);
        if !change.log_dirs.is_empty() {
            next.log_dirs.clone_from(&change.log_dirs);
        }
        if change.cordoned_log_dirs.is_some() {
            next.cordoned_log_dirs.clone_from(&change.cordoned_log_dirs);
        }
        if change.impairment != 0 {
            next.impairment = Impairment::from_code(change.impairment);
            next.full_log_dirs.clone_from(&change.full_log_dirs);
        }
        next
    }
}
