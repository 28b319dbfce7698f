//! Records of the whole cluster: configs, features, producer ids, and the bookkeeping of the log.

use types::{BrokerEpoch, BrokerId, ProducerId};

use super::record::messages;

messages! {
    /// One config of one resource; a null value removes it.
    pub struct ConfigRecord {
        /// Values of `ConfigResource.Type`: 2 topic, 4 broker, 16 client metrics, 32 group.
        resource_type: i8,
        resource_name: String,
        name: String,
        value: Option<String>,
    }

    /// The cluster's level of a feature; 0 removes the feature.
    pub struct FeatureLevelRecord {
        name: String,
        feature_level: i16,
    }

    /// Every producer id below `next_producer_id` is allocated to a broker.
    pub struct ProducerIdsRecord {
        broker_id: BrokerId,
        broker_epoch: BrokerEpoch = BrokerEpoch(-1),
        next_producer_id: ProducerId,
    }

    /// Changes nothing; only advances the end of the log (KIP-835).
    pub struct NoOpRecord {}

    /// The following records, up to the end record, take effect together or not at all (KIP-868).
    pub struct BeginTransactionRecord {}
    tagged {
        0 name: Option<String>,
    }

    /// The records since the begin record take effect now.
    pub struct EndTransactionRecord {}

    /// The records since the begin record never take effect.
    pub struct AbortTransactionRecord {}
    tagged {
        0 reason: Option<String>,
    }

    /// Found in logs of clusters that were migrated from ZooKeeper; has no effect.
    pub struct ZkMigrationStateRecord {
        zk_migration_state: i8,
    }
}
