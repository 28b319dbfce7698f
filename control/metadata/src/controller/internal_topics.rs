//! Topics that brokers use internally. They are created on first use, with settings from the broker's
//! properties.

use super::request::NewTopic;
use crate::image::ConfigMap;
use config::ControllerConfig;

/// Settings of an internal topic.
#[derive(Clone, Debug, PartialEq)]
pub struct InternalTopic {
    pub name: &'static str,
    pub partition_count: i32,
    /// A cluster of fewer brokers gets one replica per broker, so that a single node works. The topic then grows with the cluster.
    pub replication_factor: i16,
    /// Always fewer than the replicas, if there are several.
    pub min_insync_replicas: Option<i16>,
    pub configs: ConfigMap,
}

impl InternalTopic {
    /// Holds the committed offsets and the members of groups.
    pub const OFFSETS: &'static str = "__consumer_offsets";
    /// Holds the transactional ids of producers, and their last transactions.
    pub const TRANSACTIONS: &'static str = "__transaction_state";

    /// Holds the progress of share groups.
    pub const SHARE_STATE: &'static str = "__share_group_state";

    /// Holds what clients did, if `ringlog.audit.topic.events` asks for it.
    pub const AUDIT: &'static str = "__ringlog_audit";

    /// Holds the state of the schema registry, if that is on. Clients see an ordinary topic, because mirrors produce to it.
    pub const SCHEMAS: &'static str = "_schemas";

    pub fn is_one(name: &str) -> bool {
        name == InternalTopic::AUDIT || InternalTopic::serves_clients(name)
    }

    /// Whether clients create the topic by using the broker, also if `auto.create.topics.enable` is false.
    pub fn serves_clients(name: &str) -> bool {
        [
            InternalTopic::OFFSETS,
            InternalTopic::TRANSACTIONS,
            InternalTopic::SHARE_STATE,
        ]
        .contains(&name)
    }

    /// The replicas in a cluster of so many brokers, whether they run or not.
    fn replication_factor_among(&self, broker_count: usize) -> i16 {
        let broker_count = i16::try_from(broker_count).unwrap_or(i16::MAX);
        self.replication_factor.min(broker_count).max(1)
    }

    /// `min.insync.replicas` in a cluster of so many brokers. With all replicas, each restart of a broker would stop all transactions.
    pub(super) fn min_insync_among(&self, broker_count: usize) -> Option<i16> {
        let most = self.replication_factor_among(broker_count) - 1;
        self.min_insync_replicas.map(|minimum| minimum.min(most).max(1))
    }

    /// The topic as it is created in a cluster of `broker_count` brokers.
    pub fn among(&self, broker_count: usize) -> NewTopic {
        let replication_factor = self.replication_factor_among(broker_count);
        let min_insync = self
            .min_insync_among(broker_count)
            .map(|minimum| ("min.insync.replicas".to_owned(), Some(minimum.to_string())));
        let configs = self.configs.iter();
        NewTopic {
            name: self.name.to_owned(),
            partition_count: self.partition_count,
            replication_factor,
            assignments: Vec::new(),
            configs: configs
                .map(|(name, value)| (name.clone(), Some(value.clone())))
                .chain(min_insync)
                .collect(),
        }
    }

    /// The topic of the schema registry. It has the replicas of the groups' topic. An unclean election would give ids again.
    pub fn schemas(config: &ControllerConfig) -> InternalTopic {
        let configs = [
            ("cleanup.policy", "compact"),
            ("compression.type", "producer"),
            ("unclean.leader.election.enable", "false"),
        ];
        InternalTopic {
            name: InternalTopic::SCHEMAS,
            partition_count: 1,
            replication_factor: i16::try_from(config.offsets_topic.replication_factor).unwrap_or(i16::MAX),
            min_insync_replicas: Some(2),
            configs: configs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
        }
    }

    pub fn all(config: &ControllerConfig) -> Vec<InternalTopic> {
        let offsets = &config.offsets_topic;
        let configs = [
            ("cleanup.policy", "compact".to_owned()),
            ("compression.type", "producer".to_owned()),
            ("segment.bytes", offsets.segment_bytes.to_string()),
        ];
        let offsets = InternalTopic {
            name: InternalTopic::OFFSETS,
            partition_count: i32::try_from(offsets.partition_count).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(offsets.replication_factor).unwrap_or(i16::MAX),
            min_insync_replicas: None,
            configs: configs.map(|(name, value)| (name.to_owned(), value)).into(),
        };
        let transactions = &config.transactions_topic;
        let configs = [
            ("cleanup.policy", "compact".to_owned()),
            ("compression.type", "uncompressed".to_owned()),
            ("segment.bytes", transactions.segment_bytes.to_string()),
            ("unclean.leader.election.enable", "false".to_owned()),
        ];
        let transactions = InternalTopic {
            name: InternalTopic::TRANSACTIONS,
            partition_count: i32::try_from(transactions.partition_count).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(transactions.replication_factor).unwrap_or(i16::MAX),
            min_insync_replicas: transactions
                .min_insync_replicas
                .and_then(|count| i16::try_from(count).ok()),
            configs: configs.map(|(name, value)| (name.to_owned(), value)).into(),
        };
        let share_state = &config.share_state_topic;
        let configs = [
            ("cleanup.policy", "compact".to_owned()),
            ("compression.type", "uncompressed".to_owned()),
            // With less than the minimum of topics, the topic could never be created.
            (
                "segment.bytes",
                share_state.segment_bytes.max(1 << 20).to_string(),
            ),
            ("unclean.leader.election.enable", "false".to_owned()),
        ];
        let share_state = InternalTopic {
            name: InternalTopic::SHARE_STATE,
            partition_count: i32::try_from(share_state.partition_count).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(share_state.replication_factor).unwrap_or(i16::MAX),
            min_insync_replicas: share_state
                .min_insync_replicas
                .and_then(|count| i16::try_from(count).ok()),
            configs: configs.map(|(name, value)| (name.to_owned(), value)).into(),
        };
        let configs = [
            ("cleanup.policy", "delete"),
            ("message.timestamp.type", "CreateTime"),
            // 90 days: some rules for payments ask for three months at hand.
            ("retention.ms", "7776000000"),
            ("retention.bytes", "-1"),
            ("ringlog.delete.protection", "true"),
        ];
        let audit = InternalTopic {
            name: InternalTopic::AUDIT,
            // So that most brokers lead one, and write their events without the others.
            partition_count: 12,
            replication_factor: 3,
            min_insync_replicas: None,
            configs: configs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
        };
        let mut all = vec![offsets, transactions, share_state, audit];
        all.extend(config.has_registry.then(|| InternalTopic::schemas(config)));
        all
    }
}
