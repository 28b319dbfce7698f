//! The difference between two images, so that callers need not compare them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use uuid::Uuid;

use super::{ClusterImage, ConfigMap, ConfigResource, TopicImage};
use types::{BrokerId, PartitionId};

/// Changes from one image to a later one. New values are in the later image; deleted topics are in here.
///
/// A topic that was created and deleted in between is not listed.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Delta {
    /// Topics created or changed.
    pub topics: BTreeMap<Uuid, TopicDelta>,
    /// Topics that the earlier image had and the later one lacks, in their last state.
    pub topics_deleted: BTreeMap<Uuid, Arc<TopicImage>>,
    /// Resources whose configs were set or removed, including those of deleted topics.
    pub configs: BTreeSet<ConfigResource>,
    /// Brokers registered, changed or unregistered.
    pub brokers: BTreeSet<BrokerId>,
    /// Features whose level changed.
    pub features: BTreeSet<String>,
    /// The list of deleted topics' folders changed. It lies among the configs of all brokers, but configures nothing.
    pub deleted_folders: bool,
    /// A link or its notes changed. They lie among the configs of all brokers, too.
    pub mirror_links: bool,
    /// The balancer's marks, decommissions or noted throttles changed. They lie among the configs of all brokers, too.
    pub balance_state: bool,
    pub producer_ids: bool,
    /// Access control entries changed.
    pub acls: bool,
    /// Credentials, tokens or quotas changed.
    pub security: bool,
}

/// Changes of one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicDelta {
    pub name: Arc<str>,
    pub created: bool,
    pub partitions_added: BTreeSet<PartitionId>,
    /// Partitions that both images have, in different states.
    pub partitions_changed: BTreeSet<PartitionId>,
}

impl Delta {
    pub fn is_empty(&self) -> bool {
        *self == Delta::default()
    }

    /// The difference to an image with a different history, such as a snapshot's. Compares everything.
    pub fn between(before: &ClusterImage, after: &ClusterImage) -> Delta {
        let mut delta = Delta::default();
        for topic in before.topics().filter(|topic| after.topic(topic.id).is_none()) {
            delta.topic_deleted(topic.id, topic.clone());
        }
        for topic in after.topics() {
            let known = before.topic(topic.id);
            if known.is_none() {
                delta.topic_created(topic.id, &topic.name);
            }
            for (id, partition) in &topic.partitions {
                match known.and_then(|known| known.partitions.get(id)) {
                    None => delta.partition_added(topic.id, &topic.name, *id),
                    Some(same) if same == partition => {}
                    Some(_) => delta.partition_changed(topic.id, &topic.name, *id),
                }
            }
        }
        let configs = |image: &ClusterImage| -> BTreeMap<ConfigResource, Arc<ConfigMap>> {
            let configs = image.configs();
            configs
                .map(|(resource, map)| (resource.clone(), map.clone()))
                .collect()
        };
        let (old, new) = (configs(before), configs(after));
        let resources = old.keys().chain(new.keys());
        let changed = resources.filter(|resource| old.get(resource) != new.get(resource));
        delta.configs.extend(changed.cloned());
        delta.balance_state = delta.configs.contains(&ConfigResource::all_brokers());
        let ids = before.nodes().keys().chain(after.nodes().keys());
        delta
            .brokers
            .extend(ids.filter(|id| before.node(**id) != after.node(**id)));
        let names = before.features().keys().chain(after.features().keys());
        let levels = names.filter(|name| before.features().get(*name) != after.features().get(*name));
        delta.features.extend(levels.cloned());
        delta.producer_ids = before.next_producer_id() != after.next_producer_id();
        delta.acls = before.acls().iter().ne(after.acls().iter());
        // Other security records have no image to compare, and applying them again costs little.
        delta.security = true;
        delta
    }

    /// Topics that are new.
    pub fn topics_created(&self) -> impl Iterator<Item = (Uuid, &TopicDelta)> {
        self.topics
            .iter()
            .filter(|(_, topic)| topic.created)
            .map(|(id, topic)| (*id, topic))
    }

    /// Appends the changes of `later`, so that `self` covers both.
    pub fn merge(&mut self, later: Delta) {
        for (id, topic) in later.topics_deleted {
            self.topic_deleted(id, topic);
        }
        for (id, topic) in later.topics {
            let mine = self.topic(id, &topic.name);
            mine.created |= topic.created;
            mine.partitions_added.extend(topic.partitions_added);
            let changed = topic.partitions_changed.difference(&mine.partitions_added);
            mine.partitions_changed.extend(changed);
        }
        self.configs.extend(later.configs);
        self.brokers.extend(later.brokers);
        self.features.extend(later.features);
        self.deleted_folders |= later.deleted_folders;
        self.mirror_links |= later.mirror_links;
        self.balance_state |= later.balance_state;
        self.producer_ids |= later.producer_ids;
        self.acls |= later.acls;
        self.security |= later.security;
    }

    pub(super) fn topic_created(&mut self, id: Uuid, name: &Arc<str>) {
        self.topic(id, name).created = true;
    }

    pub(super) fn topic_deleted(&mut self, id: Uuid, topic: Arc<TopicImage>) {
        let was_created = self.topics.remove(&id).is_some_and(|topic| topic.created);
        if !was_created {
            self.topics_deleted.insert(id, topic);
        }
    }

    pub(super) fn partition_added(&mut self, id: Uuid, name: &Arc<str>, partition: PartitionId) {
        self.topic(id, name).partitions_added.insert(partition);
    }

    pub(super) fn partition_changed(&mut self, id: Uuid, name: &Arc<str>, partition: PartitionId) {
        let topic = self.topic(id, name);
        if !topic.partitions_added.contains(&partition) {
            topic.partitions_changed.insert(partition);
        }
    }

    fn topic(&mut self, id: Uuid, name: &Arc<str>) -> &mut TopicDelta {
        self.topics.entry(id).or_insert_with(|| TopicDelta {
            name: Arc::clone(name),
            created: false,
            partitions_added: BTreeSet::new(),
            partitions_changed: BTreeSet::new(),
        })
    }
}
