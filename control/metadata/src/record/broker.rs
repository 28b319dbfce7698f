//! Records of brokers and controllers.

use uuid::Uuid;

use super::record::messages;
use types::{BrokerEpoch, BrokerId, DirectoryId};

messages! {
    /// The address of a broker or controller.
    #[derive(serde::Serialize, serde::Deserialize)]
    pub struct BrokerEndpoint {
        /// Name of the listener.
        name: String,
        host: String,
        port: u16,
        /// 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
        security_protocol: i16,
    }

    /// Feature levels that a broker or controller supports, both ends included.
    #[derive(serde::Serialize, serde::Deserialize)]
    pub struct FeatureRange {
        name: String,
        min_supported_version: i16,
        max_supported_version: i16,
    }

    /// A broker process has registered.
    pub struct RegisterBrokerRecord {
        broker_id: BrokerId,
        is_migrating_zk_broker: bool [since 2],
        /// Random, new for every start of the process.
        incarnation_id: Uuid,
        broker_epoch: BrokerEpoch,
        end_points: Vec<BrokerEndpoint>,
        features: Vec<FeatureRange>,
        rack: Option<String>,
        fenced: bool = true,
        in_controlled_shutdown: bool [since 1],
    }
    tagged {
        0 log_dirs: Vec<DirectoryId> [since 3],
        1 cordoned_log_dirs: Option<Vec<DirectoryId>> [since 4],
        /// The code of an [`Impairment`](crate::image::Impairment), or 0. Kafka and earlier releases skip these tags.
        10000 impairment: i8,
        10001 full_log_dirs: Vec<DirectoryId>,
    }

    /// A broker is unregistered.
    pub struct UnregisterBrokerRecord {
        broker_id: BrokerId,
        broker_epoch: BrokerEpoch,
    }

    /// A change of a registration. For each field -1 means off, 0 unchanged, and 1 on.
    pub struct BrokerRegistrationChangeRecord {
        broker_id: BrokerId,
        broker_epoch: BrokerEpoch,
    }
    tagged {
        0 fenced: i8,
        1 in_controlled_shutdown: i8 [since 1],
        2 log_dirs: Vec<DirectoryId> [since 2],
        3 cordoned_log_dirs: Option<Vec<DirectoryId>> [since 3],
        /// As in the registration, but -1 ends it, and 0 leaves both fields unchanged.
        10000 impairment: i8,
        10001 full_log_dirs: Vec<DirectoryId>,
    }

    /// The older record for fencing a broker, replaced by [`BrokerRegistrationChangeRecord`].
    pub struct FenceBrokerRecord {
        id: BrokerId,
        epoch: BrokerEpoch,
    }

    /// The older record for unfencing a broker.
    pub struct UnfenceBrokerRecord {
        id: BrokerId,
        epoch: BrokerEpoch,
    }

    /// A controller process has registered.
    pub struct RegisterControllerRecord {
        controller_id: BrokerId,
        incarnation_id: Uuid,
        zk_migration_ready: bool,
        end_points: Vec<BrokerEndpoint>,
        features: Vec<FeatureRange>,
    }

    /// A controller is unregistered (`metadata.version` 33).
    pub struct UnregisterControllerRecord {
        controller_id: BrokerId,
    }
}
