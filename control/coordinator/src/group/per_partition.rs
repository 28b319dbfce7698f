//! A sorted map with the key (group, topic, partition), without empty inner maps.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::LargeMap;

type Topics<T> = BTreeMap<Arc<str>, BTreeMap<i32, T>>;

pub(super) struct PerPartition<T> {
    groups: LargeMap<Topics<T>>,
    /// Each (topic, group) of `groups`, to find the groups of a deleted topic.
    by_topic: BTreeSet<(Arc<str>, Arc<str>)>,
}

impl<T> Default for PerPartition<T> {
    fn default() -> Self {
        PerPartition {
            groups: Default::default(),
            by_topic: BTreeSet::new(),
        }
    }
}

impl<T> PerPartition<T> {
    pub(super) fn of_topic(&self, group: &str, topic: &str) -> Option<&BTreeMap<i32, T>> {
        self.groups.get(group)?.get(topic)
    }

    pub(super) fn get(&self, group: &str, topic: &str, partition: i32) -> Option<&T> {
        self.groups.get(group)?.get(topic)?.get(&partition)
    }

    pub(super) fn get_mut(&mut self, group: &str, topic: &str, partition: i32) -> Option<&mut T> {
        self.groups.get_mut(group)?.get_mut(topic)?.get_mut(&partition)
    }

    pub(super) fn insert(&mut self, group: &str, topic: &str, partition: i32, value: T) -> Option<T> {
        // why look up first: the names nearly always exist, and `entry` would allocate them every time
        if let Some(partitions) = self
            .groups
            .get_mut(group)
            .and_then(|topics| topics.get_mut(topic))
        {
            return partitions.insert(partition, value);
        }
        let (topics, topic) = (self.groups.entry(group.into()), Arc::<str>::from(topic));
        self.by_topic.insert((topic.clone(), topics.key().clone()));
        topics.or_default().insert(topic, [(partition, value)].into());
        None
    }

    pub(super) fn remove(&mut self, group: &str, topic: &str, partition: i32) -> Option<T> {
        let topics = self.groups.get_mut(group)?;
        let partitions = topics.get_mut(topic)?;
        let removed = partitions.remove(&partition);
        if partitions.is_empty()
            && let Some((topic, _)) = topics.remove_entry(topic)
        {
            self.by_topic.remove(&(topic, group.into()));
        }
        if topics.is_empty() {
            self.groups.remove(group);
        }
        removed
    }

    pub(super) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    pub(super) fn contains_group(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = &str> {
        self.groups.keys().map(|group| &**group)
    }

    /// Topics of one group with their partitions, in order.
    pub(super) fn topics_of(&self, group: &str) -> impl Iterator<Item = (&str, &BTreeMap<i32, T>)> {
        self.groups
            .get(group)
            .into_iter()
            .flatten()
            .map(|(topic, partitions)| (&**topic, partitions))
    }

    /// The keys of one group, as (topic, partition).
    pub(super) fn keys_of_group(&self, group: &str) -> impl Iterator<Item = (&str, i32)> {
        self.topics_of(group)
            .flat_map(|(topic, partitions)| partitions.keys().map(move |p| (topic, *p)))
    }

    /// The keys of one topic, as (group, partition).
    pub(super) fn keys_of_topic(&self, topic: &Arc<str>) -> impl Iterator<Item = (&str, i32)> {
        let pairs = self.by_topic.range((topic.clone(), Arc::default())..);
        pairs
            .take_while(move |(found, _)| found == topic)
            .flat_map(|(topic, group)| {
                let partitions = self.of_topic(group, topic).into_iter().flatten();
                partitions.map(move |(p, _)| (&**group, *p))
            })
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &str, i32, &T)> {
        self.groups.iter().flat_map(|(group, topics)| {
            topics.iter().flat_map(move |(topic, partitions)| {
                partitions
                    .iter()
                    .map(move |(p, value)| (&**group, &**topic, *p, value))
            })
        })
    }
}
