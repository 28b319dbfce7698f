//! The cost of a stop: the partitions and the quorum that cannot do without the stopping nodes.
//!
//! The image alone does not decide that. It still has a node that has just died, or that has lost the store, as active and in sync.
//! So only the nodes that have confirmed a new write count as remaining.

use std::collections::{BTreeMap, BTreeSet};

use config::{MinInsync, Overrides};
use types::{BrokerId, ErrorCode, LeanCollect, StopCheck, StopCost, StopQuestion};

use super::decider::Controller;
use super::error::ApiError;
use crate::image::{BrokerImage, ClusterImage, ConfigResource, PartitionImage};

/// Partitions that one answer names for each kind of cost. With the longest names, four kinds take 10 MiB of a message's 64 MiB.
const NAMED_MAX: usize = 10_000;

/// The result of a write that began after the question.
#[derive(Clone, Debug)]
pub enum WriteProof {
    /// The metadata log has not taken the write, for this reason. The image may then be outdated.
    Failed(String),
    /// The running processes of these nodes have read the write.
    Confirmed(BTreeMap<BrokerId, Ballot>),
}

/// Whether a node could take part in an election, if it is a voter.
#[derive(Copy, Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Ballot {
    Counts,
    /// Its disk is new, or it does not answer at its address in the metadata log.
    Void,
}

/// The harm of a stop to one partition, from the least to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Loss {
    Nothing,
    Writes,
    Leader,
}

/// One stop in one state of the cluster.
struct Stop<'a> {
    nodes: BTreeSet<BrokerId>,
    image: &'a ClusterImage,
    voters: &'a [BrokerId],
    confirmed: &'a BTreeMap<BrokerId, Ballot>,
}

impl Controller {
    /// One result for each stop of the question. `voters` is empty with etcd and ZooKeeper.
    pub fn check_stops(
        &self,
        question: &StopQuestion,
        image: &ClusterImage,
        voters: &[BrokerId],
        proof: &WriteProof,
    ) -> Result<Vec<StopCheck>, ApiError> {
        let stops = stops(question, image, voters);
        let named_max = (NAMED_MAX / stops.len().max(1)).max(1);
        let check = |ids: Vec<i32>| {
            let confirmed = match proof {
                WriteProof::Failed(reason) => return Ok(StopCheck::new(ids, vec![write_cost(reason)])),
                WriteProof::Confirmed(confirmed) => confirmed,
            };
            let stop = Stop {
                nodes: ids.iter().copied().map(BrokerId).lean_collect(),
                image,
                voters,
                confirmed,
            };
            stop.check_ids()?;
            let mut costs = Vec::from_iter(stop.quorum_cost().or_else(|| stop.controller_cost()));
            self.with_config_view(image, |view| {
                let none = Overrides::new();
                let minimum = |topic: &str| {
                    let overrides = image.config(&ConfigResource::topic(topic));
                    view.election(overrides.map_or(&none, |own| &**own))
                        .min_insync_replicas
                };
                costs.extend(stop.partition_costs(&minimum, named_max));
            });
            Ok(StopCheck::new(ids, costs))
        };
        stops.into_iter().map(check).collect()
    }
}

fn stops(question: &StopQuestion, image: &ClusterImage, voters: &[BrokerId]) -> Vec<Vec<i32>> {
    match question {
        StopQuestion::Together(ids) => vec![ids.clone()],
        StopQuestion::EachAlone => {
            let unfenced = image
                .nodes()
                .values()
                .filter(|node| !node.fenced)
                .map(|node| node.id);
            let ids: BTreeSet<BrokerId> = unfenced.chain(voters.iter().copied()).lean_collect();
            ids.into_iter().map(|id| vec![id.0]).collect()
        }
    }
}

impl Stop<'_> {
    fn check_ids(&self) -> Result<(), ApiError> {
        let is_unknown = |id: &&BrokerId| self.image.node(**id).is_none() && !self.voters.contains(id);
        match self.nodes.iter().find(is_unknown) {
            Some(id) => Err(ApiError::new(
                ErrorCode::BrokerIdNotRegistered,
                format!("node {id} is neither a broker nor a voter of this cluster"),
            )),
            None => Ok(()),
        }
    }

    /// The node, if it will work after the stop.
    fn remaining(&self, id: BrokerId) -> Option<&BrokerImage> {
        let node = self.image.node(id)?;
        (!self.nodes.contains(&id) && node.is_active() && self.confirmed.contains_key(&id)).then_some(node)
    }

    fn quorum_cost(&self) -> Option<StopCost> {
        const PROBLEM: &str = "the metadata quorum would lose its majority";
        let others = Vec::from_iter(self.voters.iter().filter(|id| !self.nodes.contains(id)));
        let votes =
            |id: BrokerId| self.remaining(id).is_some() && self.confirmed.get(&id) == Some(&Ballot::Counts);
        let is_majority = |count: usize| count > self.voters.len() / 2;
        if others.len() == self.voters.len() || is_majority(others.iter().filter(|id| votes(***id)).count()) {
            return None;
        }
        Some(match is_majority(others.len()) {
            true => StopCost::temporary(
                "quorum",
                PROBLEM,
                "wait until the other voters follow again; `ringlog cluster quorum` shows them",
            ),
            false => StopCost::lasting("quorum", PROBLEM, "run three voters, or accept the outage"),
        })
    }

    /// With etcd or ZooKeeper, any broker can be the next controller, but only if it reaches the store.
    fn controller_cost(&self) -> Option<StopCost> {
        let mut others = self
            .image
            .active_brokers()
            .filter(|broker| !self.nodes.contains(&broker.id))
            .peekable();
        let lacks_successor = self.voters.is_empty()
            && others.peek().is_some()
            && others.all(|broker| self.remaining(broker.id).is_none());
        lacks_successor.then(|| {
            StopCost::temporary(
                "no_controller",
                "no other broker reads the metadata log, so none could become the controller",
                "wait until the other brokers run, and reach the store; see `ringlog cluster health`",
            )
        })
    }

    /// The worst costs come first.
    fn partition_costs(&self, minimum_of: &dyn Fn(&str) -> MinInsync, named_max: usize) -> Vec<StopCost> {
        let mut found: BTreeMap<(Loss, bool), StopCost> = BTreeMap::new();
        for topic in self.image.topics() {
            let mut minimum = None;
            for (id, partition) in &topic.partitions {
                // A stop costs nothing that is missing already.
                if partition.leader.is_none() || !partition.isr.iter().any(|id| self.nodes.contains(id)) {
                    continue;
                }
                let kind = self.loss(partition, *minimum.get_or_insert_with(|| minimum_of(&topic.name)));
                if kind.0 == Loss::Nothing {
                    continue;
                }
                let cost = found.entry(kind).or_insert_with(|| partition_cost(kind));
                match cost.partitions.len() < named_max {
                    true => cost.partitions.push(format!("{}-{}", topic.name, id.0)),
                    false => cost.unnamed_partitions += 1,
                }
            }
        }
        found.into_values().rev().collect()
    }

    /// Returns the partition's loss, and whether that would be less with all replicas in sync.
    fn loss(&self, partition: &PartitionImage, minimum: MinInsync) -> (Loss, bool) {
        let required = minimum.required(partition.original_replicas().count());
        let loss_with = |count: usize| match count {
            0 => Loss::Leader,
            _ if count < required => Loss::Writes,
            _ => Loss::Nothing,
        };
        let in_sync = partition.isr.iter().filter_map(|id| self.remaining(*id));
        let loss = loss_with(in_sync.filter(|broker| !partition.is_impaired_on(broker)).count());
        let others = partition
            .original_replicas()
            .filter(|id| !self.nodes.contains(id));
        (loss, loss_with(others.count()) < loss)
    }
}

fn partition_cost((loss, is_temporary): (Loss, bool)) -> StopCost {
    let (code, problem, remedy) = match loss {
        Loss::Leader => (
            "offline_partitions",
            "partitions that would be offline",
            "add replicas with `ringlog reassign --topic TOPIC --replication-factor 3`, or accept the outage",
        ),
        Loss::Writes | Loss::Nothing => (
            "under_min_isr",
            "partitions that would fall below min.insync.replicas, and reject acks=all",
            "add replicas with `ringlog reassign --topic TOPIC --replication-factor 3`, lower min.insync.replicas, or accept the outage",
        ),
    };
    match is_temporary {
        true => StopCost::temporary(
            code,
            problem,
            "wait until their other replicas run, and have caught up",
        ),
        false => StopCost::lasting(code, problem, remedy),
    }
}

fn write_cost(reason: &str) -> StopCost {
    StopCost::temporary(
        "metadata_log",
        &format!(
            "the metadata log takes no writes ({reason}), so no leader could move and no ISR could shrink"
        ),
        "wait until the store or the voters are back; see `ringlog cluster health`",
    )
}
