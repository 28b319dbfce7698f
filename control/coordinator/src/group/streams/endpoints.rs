//! Which instance of an application has which partitions, so that the instances can send queries to each other.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use metadata::image::ClusterImage;
use wire::messages::EndpointPartitions;

use super::task::{self, Role};
use crate::group::consumer::group::{ConsumerGroup, Revisions};
use crate::group::consumer::subscription::partition_count;
use crate::group::record::Topology;

type Partitions = BTreeMap<String, BTreeSet<i32>>;

/// The partitions of each endpoint, and an epoch that changes with them.
#[derive(Clone, Debug, Default)]
pub(super) struct Endpoints {
    pub(super) epoch: i32,
    pub(super) partitions: Vec<EndpointPartitions>,
    /// The revisions and the metadata hash of the group when they were listed.
    listed_at: Option<(Revisions, i64)>,
}

impl Endpoints {
    /// Lists them again if they may have changed. The group's metadata hash must be that of `image`.
    pub(super) fn follow(&mut self, group: &ConsumerGroup, topology: &Topology, image: &ClusterImage) {
        let version = (group.revisions(), group.epoch.metadata_hash);
        if self.listed_at.replace(version) != Some(version) {
            (self.epoch, self.partitions) = list(group, topology, image);
        }
    }
}

fn list(group: &ConsumerGroup, topology: &Topology, image: &ClusterImage) -> (i32, Vec<EndpointPartitions>) {
    let mut found: BTreeMap<(String, u16), [Partitions; 2]> = BTreeMap::new();
    for (id, member) in group.members() {
        let streams = member.streams.as_ref();
        let Some(endpoint) = streams.and_then(|streams| streams.user_endpoint.clone()) else {
            continue;
        };
        let [active, standby] = found.entry(endpoint).or_default();
        for (key, partitions) in &group.current(id).assigned {
            let (role, subtopology) = task::parts(key);
            let of_role = match role {
                Role::Active => &mut *active,
                Role::Standby => &mut *standby,
                Role::Warmup => continue,
            };
            let subtopology = topology
                .subtopologies
                .iter()
                .find(|found| found.id == subtopology);
            for name in subtopology
                .into_iter()
                .flat_map(|subtopology| subtopology.inputs())
            {
                let count = image
                    .topic_by_name(name)
                    .map_or(0, |topic| partition_count(topic));
                let existing = partitions.keys().copied().filter(|partition| *partition < count);
                of_role.entry(name.to_owned()).or_default().extend(existing);
            }
        }
    }
    if found.is_empty() {
        return (0, Vec::new());
    }
    let mut hasher = DefaultHasher::new();
    found.hash(&mut hasher);
    let epoch = i32::try_from(hasher.finish() >> 33).unwrap_or(1);
    let listed = |partitions: Partitions| {
        let topics = partitions.into_iter();
        topics
            .map(|(topic, partitions)| (topic, partitions.into_iter().collect()))
            .collect()
    };
    let endpoints = found
        .into_iter()
        .map(|(endpoint, [active, standby])| EndpointPartitions {
            endpoint,
            active: listed(active),
            standby: listed(standby),
        });
    (epoch, endpoints.collect())
}
