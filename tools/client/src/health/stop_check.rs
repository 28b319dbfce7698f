//! Whether nodes may stop now, and what their stop would cost. The command, the console and the Helm chart all use this rule.

use serde_json::{Value, json};
use types::ErrorCode;

use super::Observation;
use super::observation::{min_insync_replicas, observe_now};
use super::reasons::{has_controller, partitions};
use crate::{AskError, Cluster, Partition, Topic, retry};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StopCheck {
    /// Brokers or dedicated controllers that would stop together.
    pub nodes: Vec<i32>,
    /// Empty: they may stop.
    pub costs: Vec<StopCost>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StopCost {
    /// A code for programs, which never changes.
    pub code: &'static str,
    pub problem: &'static str,
    /// The partitions, as `TOPIC-INDEX`. Empty for the quorum.
    pub partitions: Vec<String>,
    /// It ends when the missing replicas or voters are back. Any other cost follows from the cluster's design.
    pub is_temporary: bool,
    pub action: &'static str,
}

/// The harm of a stop to one partition, from the least to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Loss {
    Nothing,
    Writes,
    Leader,
}

impl Cluster {
    /// Fails while no controller answers, because nobody then knows which replicas and voters are in sync.
    #[reactor::boxed(?Send)]
    pub async fn check_stop(&self, nodes: &[i32]) -> Result<StopCheck, AskError> {
        let seen = retry(self.timeout(), async || observe_for_stop(self, nodes).await).await?;
        let is_known = |id: &i32| seen.voters.contains(id) || seen.brokers.iter().any(|one| one.id == *id);
        match nodes.iter().find(|id| !is_known(id) && !seen.lacks_permission) {
            Some(unknown) => Err(AskError::Refused {
                what: format!("node {unknown}"),
                code: ErrorCode::BrokerIdNotRegistered,
                message: Some("it is neither a broker nor a voter of this cluster".to_owned()),
            }),
            None => Ok(StopCheck::of(&seen, nodes)),
        }
    }
}

async fn observe_for_stop(cluster: &Cluster, nodes: &[i32]) -> Result<Observation, AskError> {
    let mut seen = Box::pin(observe_now(cluster)).await?;
    if !seen.knows_stop_costs() {
        return Err(AskError::Refused {
            what: "the cost of a stop is unknown".to_owned(),
            code: ErrorCode::NotController,
            message: Some("no controller answers; see `ringlog cluster health`".to_owned()),
        });
    }
    let is_affected = |topic: &&Topic| {
        let mut in_sync = topic.partitions.iter().flat_map(|partition| &partition.isr);
        !seen.min_insync_replicas.contains_key(&topic.name) && in_sync.any(|id| nodes.contains(id))
    };
    let minimums = min_insync_replicas(cluster, seen.topics.iter().filter(is_affected).collect()).await?;
    seen.note_minimums(minimums)?;
    Ok(seen)
}

impl Observation {
    /// Only a controller that answers knows which replicas and voters are in sync.
    pub(crate) fn knows_stop_costs(&self) -> bool {
        let is_answering = self.controller_broker().is_some_and(|id| is_serving(self, id));
        has_controller(self) && is_answering && !self.lacks_voters
    }
}

impl StopCheck {
    pub fn of(seen: &Observation, nodes: &[i32]) -> StopCheck {
        let mut costs = Vec::from_iter(quorum_cost(seen, nodes));
        for (loss, code, problem, remedy) in [
            (
                Loss::Leader,
                "offline_partitions",
                "partitions that would be offline",
                "add replicas with `ringlog reassign --topic TOPIC --replication-factor 3`, or accept the outage",
            ),
            (
                Loss::Writes,
                "under_min_isr",
                "partitions that would fall below min.insync.replicas, and reject acks=all",
                "add replicas with `ringlog reassign --topic TOPIC --replication-factor 3`, lower min.insync.replicas, or accept the outage",
            ),
        ] {
            for is_temporary in [true, false] {
                let found = partitions(seen, |topic, partition| {
                    partition_loss(seen, nodes, topic, partition) == (loss, is_temporary)
                });
                costs.extend(found.map(|partitions| StopCost {
                    code,
                    problem,
                    partitions,
                    is_temporary,
                    action: match is_temporary {
                        true => "wait until their other replicas run, and have caught up",
                        false => remedy,
                    },
                }));
            }
        }
        costs.extend(seen.lacks_permission.then_some(StopCost {
            code: "not_permitted",
            problem: "this user may not see the voters or min.insync.replicas, so the cost is unknown",
            partitions: Vec::new(),
            is_temporary: false,
            action: "allow DESCRIBE on the cluster, and DESCRIBE and DESCRIBE_CONFIGS on all topics",
        }));
        StopCheck {
            nodes: nodes.to_vec(),
            costs,
        }
    }

    pub fn may_stop(&self) -> bool {
        self.costs.is_empty()
    }

    /// Whether a later stop would cost less.
    pub fn should_wait(&self) -> bool {
        self.costs.iter().any(|cost| cost.is_temporary)
    }

    /// The result in a few words.
    pub fn headline(&self) -> String {
        let ids: Vec<String> = self.nodes.iter().map(i32::to_string).collect();
        let subject = match ids.as_slice() {
            [id] => format!("node {id}"),
            ids => format!("nodes {}", ids.join(", ")),
        };
        match (self.may_stop(), self.should_wait()) {
            (true, _) => format!("{subject} may stop"),
            (false, true) => format!("{subject} may not stop yet"),
            (false, false) => format!("{subject} may not stop, and waiting does not help"),
        }
    }

    pub fn to_json(&self) -> Value {
        let costs = self.costs.iter().map(|cost| {
            json!({
                "code": cost.code,
                "problem": cost.problem,
                "partitions": cost.partitions,
                "temporary": cost.is_temporary,
                "action": cost.action,
            })
        });
        json!({"nodes": self.nodes, "may_stop": self.may_stop(), "costs": costs.collect::<Value>()})
    }
}

/// A broker that has just failed is still in the ISRs, but does not answer.
fn is_serving(seen: &Observation, broker: i32) -> bool {
    seen.live_brokers.contains(&broker) && !seen.is_unreachable(broker)
}

/// Returns the partition's loss, and whether that would be less with all replicas in sync.
fn partition_loss(seen: &Observation, nodes: &[i32], topic: &Topic, partition: &Partition) -> (Loss, bool) {
    let minimum = seen
        .min_insync_replicas
        .get(&topic.name)
        .copied()
        .unwrap_or(config::MinInsync::Set(1));
    let required = seen.added_replicas.required(topic, partition, minimum);
    let loss_with = |remaining: usize| match remaining {
        0 => Loss::Leader,
        _ if remaining < required => Loss::Writes,
        _ => Loss::Nothing,
    };
    // A stopping broker that does not answer this client may still serve others.
    let is_affected = |id: &i32| nodes.contains(id) && seen.live_brokers.contains(id);
    if !partition.has_leader() || !partition.isr.iter().any(is_affected) {
        return (Loss::Nothing, false);
    }
    let stays = |id: &i32| !nodes.contains(id);
    let in_sync = partition.isr.iter().copied().filter(stays);
    let loss = loss_with(in_sync.filter(|id| is_serving(seen, *id)).count());
    let replicas = seen.added_replicas.original_replicas(topic, partition);
    (loss, loss_with(replicas.filter(stays).count()) < loss)
}

fn quorum_cost(seen: &Observation, nodes: &[i32]) -> Option<StopCost> {
    let follows = |id: &&i32| !seen.silent_voters.contains(id);
    if !seen.voters.iter().filter(follows).any(|id| nodes.contains(id)) {
        return None;
    }
    // A fenced voter may vote, or may have stopped a moment ago. An election also needs the voter's address.
    let is_reached = |id: &&i32| {
        let has_moved = seen.moved_voters.iter().any(|(moved, _)| moved == *id);
        !seen.fenced_brokers.contains(id) && !seen.is_unreachable(**id) && !has_moved
    };
    let is_majority = |count: usize| count > seen.voters.len() / 2;
    let others = seen.voters.iter().filter(|id| !nodes.contains(id));
    if is_majority(others.clone().filter(follows).filter(is_reached).count()) {
        return None;
    }
    let is_temporary = is_majority(others.count());
    Some(StopCost {
        code: "quorum",
        problem: "the metadata quorum would lose its majority",
        partitions: Vec::new(),
        is_temporary,
        action: match is_temporary {
            true => "wait until the other voters follow again; `ringlog cluster quorum` shows them",
            false => "run three voters, or accept the outage",
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The costs in one line, after `change` has happened to three voters with one partition and `min.insync.replicas=2`.
    fn costs(nodes: &[i32], replicas: &[i32], isr: &[i32], change: impl FnOnce(&mut Observation)) -> String {
        let partition = Partition {
            index: 0,
            leader: isr.first().copied().unwrap_or(-1),
            leader_epoch: 0,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            offline: Vec::new(),
        };
        let mut seen = Observation {
            live_brokers: vec![1, 2, 3],
            voters: vec![1, 2, 3],
            topics: vec![Topic {
                name: "t".to_owned(),
                id: uuid::Uuid::nil(),
                is_internal: false,
                partitions: vec![partition],
            }],
            min_insync_replicas: [("t".to_owned(), config::MinInsync::Set(2))].into(),
            ..Observation::default()
        };
        change(&mut seen);
        let costs = StopCheck::of(&seen, nodes).costs.into_iter();
        let costs = costs.map(|cost| {
            format!(
                "{}{}",
                cost.code,
                if cost.is_temporary { " (temporary)" } else { "" }
            )
        });
        costs.collect::<Vec<_>>().join(", ")
    }

    const ALL: &[i32] = &[1, 2, 3];

    /// Breaks in production: a check before a restart passes, and the stop makes partitions unavailable.
    #[test]
    fn a_stop_costs_the_partitions_that_need_the_broker() {
        let of = |replicas, isr| costs(&[1], replicas, isr, |_| {});
        assert_eq!(of(ALL, ALL), "");
        assert_eq!(of(ALL, &[1, 2]), "under_min_isr (temporary)");
        assert_eq!(of(ALL, &[1]), "offline_partitions (temporary)");
        assert_eq!(of(&[1, 2], &[1, 2]), "under_min_isr");
        assert_eq!(of(&[1], &[1]), "offline_partitions");
        assert_eq!(costs(&[1, 2], ALL, ALL, |_| {}), "quorum, under_min_isr");
        let has_just_failed =
            |seen: &mut Observation| seen.unreachable_brokers = vec![(3, "refused".to_owned())];
        assert_eq!(
            costs(&[1], ALL, ALL, has_just_failed),
            "quorum (temporary), under_min_isr (temporary)"
        );
    }

    /// Breaks in production: the broker that needs a restart is the one that may never stop.
    #[test]
    fn a_stop_costs_nothing_that_is_already_missing() {
        assert_eq!(costs(&[1], ALL, &[2], |_| {}), "");
        assert_eq!(costs(&[1], ALL, &[], |_| {}), "");
        assert_eq!(costs(&[1], ALL, &[2, 3], |seen| seen.silent_voters = vec![1]), "");
    }

    /// Breaks in production: a pod waits for a move of hours, or stops while the move's new replica is still empty.
    #[test]
    fn the_added_replica_of_a_move_counts_only_in_sync() {
        let moving =
            |seen: &mut Observation| seen.added_replicas.0 = [("t".to_owned(), [(0, vec![2])].into())].into();
        assert_eq!(costs(&[1], &[1, 2], &[1], moving), "offline_partitions");
        assert_eq!(costs(&[1], &[1, 2], &[1, 2], moving), "");
    }

    /// Breaks in production: the second voter stops while the first has no vote, and no controller is left.
    #[test]
    fn a_stop_costs_the_quorum_without_another_majority() {
        let of = |change: fn(&mut Observation)| costs(&[1], ALL, ALL, change);
        assert_eq!(of(|seen| seen.silent_voters = vec![3]), "quorum (temporary)");
        assert_eq!(
            of(|seen| seen.moved_voters = vec![(3, "h:1".to_owned())]),
            "quorum (temporary)"
        );
        assert_eq!(of(|seen| seen.voters = vec![1]), "quorum");
        assert_eq!(of(|seen| seen.fenced_brokers = vec![1, 3]), "quorum (temporary)");
        assert_eq!(of(|seen| seen.voters = vec![2]), "");
        assert_eq!(of(|seen| seen.voters.clear()), "");
        assert_eq!(of(|seen| seen.lacks_permission = true), "not_permitted");
    }
}
