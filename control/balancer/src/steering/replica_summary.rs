//! Finds the few partitions, brokers and log directories that need attention.

use std::collections::{BTreeMap, BTreeSet};

use config::MoveMark;
use types::DirectoryId;

use super::key::PartitionKey;
use crate::facts::{Facts, PartitionFacts, TopicFacts};

#[derive(Default)]
pub(super) struct ReplicaSummary<'a> {
    /// The brokers that have replicas, registered or not.
    pub holders: BTreeSet<i32>,
    /// The log directories that have replicas and are offline, on brokers that are up.
    pub failed: BTreeSet<(i32, DirectoryId)>,
    /// The brokers with a replica that should be in sync, and is not.
    pub lagging: BTreeSet<i32>,
    pub marked: BTreeMap<PartitionKey, MarkedMove<'a>>,
    pub has_operators_moves: bool,
}

/// A partition that the balancer is moving.
#[derive(Clone, Copy)]
pub(super) struct MarkedMove<'a> {
    pub topic: &'a TopicFacts,
    pub partition: &'a PartitionFacts,
    pub mark: &'a MoveMark,
}

impl<'a> ReplicaSummary<'a> {
    pub fn of(facts: &'a Facts) -> ReplicaSummary<'a> {
        let mut summary = ReplicaSummary::default();
        for (_, partition) in facts.partitions() {
            for (id, directory) in partition.places() {
                summary.holders.insert(id);
                let Some(broker) = facts.broker(id).filter(|broker| !broker.is_fenced) else {
                    continue;
                };
                let is_copying = partition.adding.contains(&id) || partition.mark.is_some();
                if !broker.is_online(directory) {
                    summary.failed.insert((id, directory));
                } else if !partition.isr.contains(&id) && !is_copying && partition.leader.is_some() {
                    summary.lagging.insert(id);
                }
            }
            summary.has_operators_moves |= partition.is_operators_move();
        }
        summary.marked = ReplicaSummary::marked(facts).collect();
        summary
    }

    pub fn marked(facts: &'a Facts) -> impl Iterator<Item = (PartitionKey, MarkedMove<'a>)> {
        facts.partitions().filter_map(|(topic, partition)| {
            let mark = partition.mark.as_deref()?;
            Some((
                PartitionKey::new(topic.id, partition.index),
                MarkedMove {
                    topic,
                    partition,
                    mark,
                },
            ))
        })
    }
}
