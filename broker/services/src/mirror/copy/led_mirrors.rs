//! The mirror partitions that a shard leads.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use config::{BALANCE_STATE_PREFIX, MIRROR, MirrorStop, MirrorTopic};
use metadata::controller::{RecordedStop, mirror_links, mirror_mark, mirror_stop};
use metadata::image::{ClusterImage, ConfigMap, ConfigResource, ResourceKind};
use shard::Shard;
use shard::replication::mirror::Removed;
use types::{LeaderEpoch, PartitionId, TopicIdPartition};
use uuid::Uuid;

use super::entry::{CopyRole, Entry};
use super::link::Link;
use super::worker::Worker;
use super::{log, requests, summary};

/// Follows the cluster image. A change of a config costs a scan of each topic that has a mark. A change of a role costs
/// a scan of its partition.
pub(super) struct LedMirrors {
    pub worker: Rc<Worker>,
    /// The configs of all brokers, which hold the links and the stops.
    cluster_configs: RefCell<Option<Arc<ConfigMap>>>,
    links: RefCell<BTreeMap<Uuid, Rc<Link>>>,
    /// By the local topic id. Empty while there is no link.
    pub topics: RefCell<BTreeMap<Uuid, Topic>>,
    pub has_summary_task: Cell<bool>,
}

pub(super) struct Topic {
    pub name: Arc<str>,
    configs: Arc<ConfigMap>,
    /// `None`: the topic is promoted, or its link is gone.
    pub mirror: Option<(Rc<Link>, MirrorTopic)>,
    pub copied_bytes: Rc<Cell<u64>>,
    pub entries: BTreeMap<PartitionId, Rc<Entry>>,
}

/// The epoch in which the image lets this shard lead a partition.
pub(super) fn led_epoch(shard: &Shard, image: &ClusterImage, key: &TopicIdPartition) -> Option<LeaderEpoch> {
    let partition = image.partition(key.topic_id, key.partition)?;
    let leads = partition.leader == Some(shard.node.id) && shard.owner(key) == shard.id();
    (leads && !shard.is_recovering(partition)).then_some(partition.leader_epoch)
}

impl LedMirrors {
    pub fn new(worker: Rc<Worker>) -> LedMirrors {
        LedMirrors {
            worker,
            cluster_configs: RefCell::default(),
            links: RefCell::default(),
            topics: RefCell::default(),
            has_summary_task: Cell::new(false),
        }
    }

    pub fn entry(&self, key: &TopicIdPartition) -> Option<Rc<Entry>> {
        self.topics
            .borrow()
            .get(&key.topic_id)?
            .entries
            .get(&key.partition)
            .cloned()
    }

    pub fn follow_configs(self: &Rc<Self>) {
        let image = self.worker.shard.image();
        let have_links_changed = self.follow_links(&image);
        let (mut before, mut topics) = (self.topics.take(), BTreeMap::new());
        let has_links = !self.links.borrow().is_empty();
        for (resource, configs) in image.configs().take_while(|_| has_links) {
            if resource.kind != ResourceKind::Topic || !configs.contains_key(MIRROR) {
                continue;
            }
            let Some(found) = image.topic_by_name(&resource.name) else {
                continue;
            };
            let known = before.remove(&found.id);
            let is_current = |known: &Topic| !have_links_changed && Arc::ptr_eq(&known.configs, configs);
            let needs_scan = !known.as_ref().is_some_and(is_current);
            let mut topic = known.unwrap_or_else(|| Topic {
                name: found.name.clone(),
                configs: configs.clone(),
                mirror: None,
                copied_bytes: Rc::default(),
                entries: BTreeMap::new(),
            });
            if needs_scan {
                let mark = mirror_mark(&image, &found.name).filter(|mark| mark.phase.is_read_only());
                topic.mirror =
                    mark.and_then(|mark| Some((self.links.borrow().get(&mark.link_id)?.clone(), mark)));
                topic.configs = configs.clone();
                for index in found.partitions.keys() {
                    topic.follow(&self.worker, &image, TopicIdPartition::new(found.id, *index));
                }
            }
            topics.insert(found.id, topic);
        }
        self.topics.replace(topics);
        summary::start_if_needed(self);
    }

    /// `keys` are partitions of any topic whose role may have changed.
    pub fn follow_roles(self: &Rc<Self>, keys: &BTreeSet<TopicIdPartition>) {
        let image = self.worker.shard.image();
        // A role and a mark must come from one image.
        let is_outdated = |key: &TopicIdPartition| {
            self.topics.borrow().get(&key.topic_id).is_some_and(|topic| {
                let configs = image.config(&ConfigResource::topic(&topic.name));
                configs.is_none_or(|configs| !Arc::ptr_eq(configs, &topic.configs))
            })
        };
        if self.are_links_outdated(&image) || keys.iter().any(is_outdated) {
            self.follow_configs();
        }
        for key in keys {
            if let Some(topic) = self.topics.borrow_mut().get_mut(&key.topic_id) {
                topic.follow(&self.worker, &image, *key);
            }
        }
    }

    fn are_links_outdated(&self, image: &ClusterImage) -> bool {
        let configs = image.config(&ConfigResource::all_brokers());
        configs.map(Arc::as_ptr) != self.cluster_configs.borrow().as_ref().map(Arc::as_ptr)
    }

    /// Returns whether a link or a stop may have changed.
    fn follow_links(&self, image: &ClusterImage) -> bool {
        if !self.are_links_outdated(image) {
            return false;
        }
        let configs = image.config(&ConfigResource::all_brokers());
        let known = self.cluster_configs.replace(configs.cloned());
        if without_balance_state(known.as_ref()).eq(without_balance_state(configs)) {
            return false;
        }
        let mut before = self.links.take();
        for settings in mirror_links(image) {
            self.worker.shard.replication.role_changes.watch();
            let (id, bytes_per_second) = (settings.id, settings.bytes_per_second);
            let link = match before.get(&id).is_some_and(|known| known.copies_as(&settings)) {
                true => before.remove(&id),
                false => None,
            };
            let link = link.unwrap_or_else(|| Link::start(self.worker.clone(), settings));
            link.set_rate(bytes_per_second);
            self.links.borrow_mut().insert(id, link);
        }
        before.values().for_each(|link| link.close());
        true
    }
}

/// The balancer changes its state with each move. That must not cost a scan of all mirror partitions.
fn without_balance_state(configs: Option<&Arc<ConfigMap>>) -> impl Iterator<Item = (&String, &String)> {
    let entries = configs.into_iter().flat_map(|configs| configs.iter());
    entries.filter(|(name, _)| !name.starts_with(BALANCE_STATE_PREFIX))
}

/// Links and entries refer to each other.
impl Drop for LedMirrors {
    fn drop(&mut self) {
        self.links.get_mut().values().for_each(|link| link.close());
    }
}

impl Topic {
    /// Replaces the partition's entry if its leadership, its stop or its link has changed.
    fn follow(&mut self, worker: &Worker, image: &ClusterImage, key: TopicIdPartition) {
        let led = self.mirror.as_ref().zip(led_epoch(&worker.shard, image, &key));
        let Some(((link, mark), epoch)) = led else {
            return self
                .entries
                .remove(&key.partition)
                .into_iter()
                .for_each(|ended| ended.retire());
        };
        let stop = mirror_stop(image, &link.settings.name, key);
        let role = CopyRole {
            epoch,
            copies: mark.phase.copies(),
            stop,
        };
        let earlier = self.entries.get(&key.partition);
        if earlier.is_some_and(|known| known.role == role && Rc::ptr_eq(&known.link, link)) {
            return;
        }
        if let Some(earlier) = earlier {
            earlier.retire();
        }
        let entry = Entry::new(key, self, link, mark, role);
        match stop {
            _ if !role.copies => {}
            Some(RecordedStop { stop, may_truncate }) => {
                let (truncation, is_harmless) = entry.with(|copy| {
                    copy.handle_recorded_stop(stop);
                    // A copy that is always too slow would otherwise repeat for ever.
                    let is_followed =
                        link.settings.follows_truncation && !matches!(stop, MirrorStop::Stale { .. });
                    let is_harmless = copy.ends_stop_itself(&self.name);
                    (
                        copy.truncation(is_harmless || may_truncate || is_followed),
                        is_harmless,
                    )
                });
                if let Some(truncation) = truncation {
                    let removed = if is_harmless {
                        Removed::Discarded
                    } else {
                        Removed::Saved
                    };
                    requests::truncate(&entry, truncation, removed);
                }
            }
            None => log::load(&entry),
        }
        self.entries.insert(key.partition, entry);
    }
}

impl Drop for Topic {
    fn drop(&mut self) {
        self.entries.values().for_each(|entry| entry.retire());
    }
}
