//! The image and its queries.

use std::collections::BTreeMap;
use std::sync::Arc;

use rpds::RedBlackTreeMapSync;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset, PartitionId, ProducerId, ScramHash};
use uuid::Uuid;

use super::kept::KeptRecords;
use super::replica_index::ReplicaIndex;
use super::{BrokerImage, ConfigMap, ConfigResource, PartitionImage, TopicImage};
use crate::acl::AclEntries;
use crate::client_quota::ClientQuotas;
use crate::delegation_token::DelegationTokens;
use crate::record::{ClientQuotaRecord, Record, UserScramCredentialRecord};

/// The last record of the metadata log that an image contains: its offset, and the epoch of its controller.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MetadataPosition {
    pub offset: Offset,
    pub epoch: ControllerEpoch,
}

impl MetadataPosition {
    /// Before the first record.
    pub const START: MetadataPosition = MetadataPosition {
        offset: Offset(-1),
        epoch: ControllerEpoch(0),
    };
}

/// The cluster's metadata at an offset of the log. Immutable; a clone costs a handful of reference counts. A
/// changed copy shares everything that did not change: a change of a partition costs the same few nodes,
/// however many partitions its topic or the cluster has (`tests/image_cost` counts them).
///
/// Ordered trees instead of hash maps: the same records give the same iteration order in every process and
/// simulated run, and no topic name that a client chooses can slow down a lookup. A lookup among 100,000
/// topics takes 17 comparisons. The data path pays that once per topic and image, because shards keep the
/// result.
///
/// Invariants: every topic is indexed by its name and its id; `partition_count` is the sum over all topics; `brokers` has
/// the `nodes` that are no dedicated controllers.
#[derive(Clone, Debug)]
pub struct ClusterImage {
    pub(super) cluster_id: Arc<str>,
    pub(super) position: MetadataPosition,
    pub(super) topics: RedBlackTreeMapSync<Uuid, Arc<TopicImage>>,
    pub(super) topic_ids: RedBlackTreeMapSync<Arc<str>, Uuid>,
    /// Names that contain '.' or '_', indexed by their form with underscores in place of dots.
    pub(super) collisions: RedBlackTreeMapSync<String, Vec<Arc<str>>>,
    pub(super) partition_count: usize,
    pub(super) replicas: ReplicaIndex,
    pub(super) configs: RedBlackTreeMapSync<ConfigResource, Arc<ConfigMap>>,
    /// The value of [`config::WANTED_REPLICAS`] by topic, so that no image needs a pass over all configs.
    pub(super) wanted_replicas: RedBlackTreeMapSync<Arc<str>, usize>,
    pub(super) features: Arc<BTreeMap<String, i16>>,
    pub(super) nodes: Arc<BTreeMap<BrokerId, Arc<BrokerImage>>>,
    pub(super) brokers: Arc<BTreeMap<BrokerId, Arc<BrokerImage>>>,
    pub(super) next_producer_id: ProducerId,
    pub(super) client_quotas: ClientQuotas,
    pub(super) acls: Arc<AclEntries>,
    pub(super) delegation_tokens: Arc<DelegationTokens>,
    pub(super) kept: KeptRecords,
}

impl ClusterImage {
    /// The cluster before its first record.
    pub fn empty(cluster_id: &str) -> Self {
        ClusterImage {
            cluster_id: cluster_id.into(),
            position: MetadataPosition::START,
            topics: RedBlackTreeMapSync::new_sync(),
            topic_ids: RedBlackTreeMapSync::new_sync(),
            collisions: RedBlackTreeMapSync::new_sync(),
            partition_count: 0,
            replicas: ReplicaIndex::default(),
            configs: RedBlackTreeMapSync::new_sync(),
            wanted_replicas: RedBlackTreeMapSync::new_sync(),
            features: Arc::default(),
            nodes: Arc::default(),
            brokers: Arc::default(),
            next_producer_id: ProducerId(0),
            client_quotas: ClientQuotas::default(),
            acls: Arc::default(),
            delegation_tokens: Arc::default(),
            kept: KeptRecords::default(),
        }
    }

    /// Marks the image with its position in the log.
    pub fn at(mut self, position: MetadataPosition) -> Self {
        debug_assert!(
            position >= self.position,
            "images grow: {position:?} after {:?}",
            self.position
        );
        self.position = position;
        self
    }

    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    pub fn position(&self) -> MetadataPosition {
        self.position
    }

    #[inline]
    pub fn topic(&self, id: Uuid) -> Option<&Arc<TopicImage>> {
        self.topics.get(&id)
    }

    #[inline]
    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(self.topic_ids.get(name)?)
    }

    pub fn topic_id(&self, name: &str) -> Option<Uuid> {
        self.topic_ids.get(name).copied()
    }

    /// All topics by ascending name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topic_ids.values().filter_map(|id| self.topics.get(id))
    }

    pub fn topic_count(&self) -> usize {
        self.topics.size()
    }

    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    #[inline]
    pub fn partition(&self, topic_id: Uuid, partition: PartitionId) -> Option<&Arc<PartitionImage>> {
        self.topics.get(&topic_id)?.partitions.get(&partition)
    }

    /// Partitions that have a replica on `broker`.
    pub fn partitions_of(
        &self,
        broker: BrokerId,
    ) -> impl Iterator<Item = (&Arc<TopicImage>, PartitionId, &Arc<PartitionImage>)> {
        let replicas = self.replicas.of_broker(broker);
        replicas.filter_map(|(topic, id)| self.found(topic, id))
    }

    /// Number of replicas that `broker` has in a directory.
    pub fn replica_count(&self, broker: BrokerId, directory: DirectoryId) -> usize {
        self.replicas.in_directory(broker, directory)
    }

    /// Partitions without a leader.
    pub fn leaderless_partitions(
        &self,
    ) -> impl Iterator<Item = (&Arc<TopicImage>, PartitionId, &Arc<PartitionImage>)> {
        let leaderless = self.replicas.leaderless();
        leaderless.filter_map(|(topic, id)| self.found(topic, id))
    }

    fn found(
        &self,
        topic: Uuid,
        id: PartitionId,
    ) -> Option<(&Arc<TopicImage>, PartitionId, &Arc<PartitionImage>)> {
        let topic = self.topics.get(&topic)?;
        Some((topic, id, topic.partitions.get(&id)?))
    }

    /// A topic whose name differs from `name` only in dots and underscores, or equals it.
    pub fn colliding_topic(&self, name: &str) -> Option<&str> {
        let others = self.collisions.get(&collision_key(name)?)?;
        others.first().map(|other| &**other)
    }

    /// The configs set on the resource itself; `None` if there are none.
    pub fn config(&self, resource: &ConfigResource) -> Option<&Arc<ConfigMap>> {
        self.configs.get(resource)
    }

    /// The topic's [`config::WANTED_REPLICAS`].
    pub fn wanted_replicas(&self, topic: &str) -> Option<usize> {
        self.wanted_replicas.get(topic).copied()
    }

    /// The topics that have [`config::WANTED_REPLICAS`].
    pub fn growing_topics(&self) -> impl Iterator<Item = &str> {
        self.wanted_replicas.keys().map(|name| &**name)
    }

    /// All resources with configs, by kind and name.
    pub fn configs(&self) -> impl Iterator<Item = (&ConfigResource, &Arc<ConfigMap>)> {
        self.configs.iter()
    }

    /// Finalized feature levels by name.
    pub fn features(&self) -> &BTreeMap<String, i16> {
        &self.features
    }

    pub fn node(&self, id: BrokerId) -> Option<&Arc<BrokerImage>> {
        self.nodes.get(&id)
    }

    /// The brokers and the dedicated controllers, for rules about processes: registrations, sessions and versions. Rules about
    /// partitions and clients use [`ClusterImage::brokers`], and so never see a dedicated controller.
    pub fn nodes(&self) -> &BTreeMap<BrokerId, Arc<BrokerImage>> {
        &self.nodes
    }

    /// Images share this map until a node changes.
    pub(crate) fn shared_nodes(&self) -> &Arc<BTreeMap<BrokerId, Arc<BrokerImage>>> {
        &self.nodes
    }

    pub fn has_dedicated_controllers(&self) -> bool {
        self.nodes.len() > self.brokers.len()
    }

    pub fn is_dedicated_controller(&self, id: BrokerId) -> bool {
        self.nodes.contains_key(&id) && !self.brokers.contains_key(&id)
    }

    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerImage>> {
        self.brokers.get(&id)
    }

    /// All registered brokers by ascending id, including fenced ones.
    pub fn brokers(&self) -> &BTreeMap<BrokerId, Arc<BrokerImage>> {
        &self.brokers
    }

    /// Brokers that may lead and follow partitions.
    pub fn active_brokers(&self) -> impl Iterator<Item = &Arc<BrokerImage>> {
        self.brokers.values().filter(|broker| broker.is_active())
    }

    /// The cluster's access control entries. They have an effect only if `authorizer.class.name` is set.
    pub fn acls(&self) -> &Arc<AclEntries> {
        &self.acls
    }

    /// The delegation tokens. They have an effect only if `delegation.token.secret.key` is set.
    pub fn delegation_tokens(&self) -> &Arc<DelegationTokens> {
        &self.delegation_tokens
    }

    /// The index by which quotas are enforced.
    pub fn client_quotas(&self) -> &ClientQuotas {
        &self.client_quotas
    }

    /// The records of the cluster's client quotas. Those of one entity are consecutive.
    pub fn client_quota_records(&self) -> impl Iterator<Item = &ClientQuotaRecord> {
        self.kept.iter().filter_map(|record| match record {
            Record::ClientQuota(quota) => Some(quota),
            _ => None,
        })
    }

    /// The cluster's SCRAM credentials by ascending user.
    pub fn scram_credentials(&self) -> impl Iterator<Item = &UserScramCredentialRecord> {
        self.kept.scram_credentials()
    }

    pub fn scram_credential(&self, user: &str, hash: ScramHash) -> Option<&UserScramCredentialRecord> {
        self.kept.scram_credential(user, hash)
    }

    /// The lowest producer id that is not allocated to a broker.
    pub fn next_producer_id(&self) -> ProducerId {
        self.next_producer_id
    }
}

/// Kafka forbids two topics that differ only in '.' and '_', because metrics of older versions could not
/// distinguish them. `None` for a name with neither: it cannot collide.
pub(super) fn collision_key(name: &str) -> Option<String> {
    name.contains(['.', '_']).then(|| name.replace('.', "_"))
}
