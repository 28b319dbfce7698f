//! Risks and obstacles that an operator should know. They never change the verdict.

use balancer::{Obstacle, RackLoss};
use config::SettingDifference;
use serde_json::{Value, json};

use super::{Observation, reasons};
use crate::{Partition, Topic};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// For programs: `settings_differ`, `rack_loss` or `balancer`.
    pub kind: &'static str,
    pub message: String,
    /// As `TOPIC-INDEX`. An obstacle names only some of its partitions.
    pub partitions: Vec<String>,
    pub action: &'static str,
    /// An object with the further keys of this kind.
    details: Value,
}

impl Note {
    pub(super) fn all(seen: &Observation) -> Vec<Note> {
        let obstacles = seen.balancer.iter().flat_map(|status| &status.obstacles);
        let of_racks = rack_losses(seen).into_iter().chain(missing_racks(seen));
        let of_settings = seen.setting_differences.iter().map(of_difference);
        of_settings
            .chain(of_racks)
            .chain(obstacles.map(of_obstacle))
            .collect()
    }

    pub(super) fn to_json(&self) -> Value {
        let mut object = self.details.clone();
        object["kind"] = json!(self.kind);
        object["message"] = json!(self.message);
        object["partitions"] = json!(self.partitions);
        object["action"] = json!(self.action);
        object
    }
}

fn rack_loss(seen: &Observation) -> Option<RackLoss<'_>> {
    let brokers = seen.brokers.iter();
    RackLoss::among(brokers.filter_map(|broker| Some((broker.id, broker.rack.as_deref()?))))
}

/// The topics whose `min.insync.replicas` decides whether they survive the loss of a rack.
pub(super) fn crowded_topics(seen: &Observation) -> Vec<&Topic> {
    let Some(loss) = rack_loss(seen) else {
        return Vec::new();
    };
    let is_crowded = |partition: &Partition| loss.shares_rack(&partition.replicas);
    let topics = seen.topics.iter();
    topics
        .filter(|topic| topic.partitions.iter().any(is_crowded))
        .collect()
}

/// A note for each rack whose loss would stop something.
fn rack_losses(seen: &Observation) -> Vec<Note> {
    let Some(loss) = rack_loss(seen) else {
        return Vec::new();
    };
    let notes = loss.racks().into_iter().filter_map(|rack| {
        let partitions = reasons::partitions(seen, |topic, partition| {
            // A topic whose configs the user may not read needs at least one replica.
            let minimum = || {
                seen.min_insync_replicas
                    .get(&topic.name)
                    .copied()
                    .unwrap_or(config::MinInsync::Set(1))
            };
            let original = || Vec::from_iter(seen.added_replicas.original_replicas(topic, partition));
            loss.shares_rack(&partition.replicas) && loss.fatal_racks(&original(), minimum()).contains(rack)
        });
        of_rack(
            rack,
            partitions.unwrap_or_default(),
            &loss.needed_voters(rack, &seen.voters),
        )
    });
    notes.collect()
}

fn of_rack(rack: &str, partitions: Vec<String>, voters: &[i32]) -> Option<Note> {
    let of_partitions = match partitions.len() {
        1 => "1 partition would reject acks=all".to_owned(),
        count => format!("{count} partitions would reject acks=all"),
    };
    let of_voters = format!(
        "the metadata quorum would lose its majority (voters in the rack: {})",
        listed(voters)
    );
    let (effect, action) = match (partitions.is_empty(), voters.is_empty()) {
        (true, true) => return None,
        (false, true) => (
            of_partitions,
            "run brokers in three racks, and spread the replicas with ringlog.balance=heal or `ringlog reassign`",
        ),
        (true, false) => (
            of_voters,
            "spread the voters over three racks with `ringlog cluster add-voter` and `remove-voter`",
        ),
        (false, false) => (
            format!("{of_partitions}, and {of_voters}"),
            "run brokers in three racks; spread the replicas with ringlog.balance=heal or `ringlog reassign`, and the voters with \
             `ringlog cluster add-voter` and `remove-voter`",
        ),
    };
    Some(Note {
        kind: "rack_loss",
        message: format!("without rack {rack}, {effect}"),
        partitions,
        action,
        details: json!({"rack": rack, "voters": voters}),
    })
}

/// A note if only some brokers have a rack.
fn missing_racks(seen: &Observation) -> Option<Note> {
    let staying = seen.brokers.iter().filter(|broker| !seen.is_retired(broker.id));
    let without = staying.clone().filter(|broker| broker.rack.is_none());
    let without: Vec<i32> = without.map(|broker| broker.id).collect();
    (!without.is_empty() && without.len() < staying.count()).then(|| Note {
        kind: "rack_loss",
        message: format!(
            "only some brokers have a rack, so replicas may share one unnoticed (brokers without a rack: {})",
            listed(&without)
        ),
        partitions: Vec::new(),
        action: "set broker.rack on all brokers, and restart them one after another",
        details: json!({"rack": null, "voters": [], "brokers": without}),
    })
}

/// Only a note, because a rolling restart that changes a setting waits for a healthy cluster after each broker.
fn of_difference(difference: &SettingDifference) -> Note {
    Note {
        kind: "settings_differ",
        message: difference.to_string(),
        partitions: Vec::new(),
        action: match difference.values.iter().all(|one| one.controllers.is_empty()) {
            true => "give all brokers the same value; `ringlog config diff` lists all differences",
            false => {
                "give all brokers and controllers the same value; `ringlog config diff` lists all differences"
            }
        },
        details: json!(difference),
    }
}

fn of_obstacle(obstacle: &Obstacle) -> Note {
    let partitions = obstacle.partitions.iter();
    Note {
        kind: "balancer",
        message: obstacle.message.clone(),
        partitions: partitions
            .map(|(topic, index)| format!("{topic}-{index}"))
            .collect(),
        action: match obstacle.cause.is_transient() {
            true => "wait; `ringlog cluster balance` shows the progress",
            false => "see `ringlog cluster balance`; the balancer continues by itself when the obstacle ends",
        },
        details: json!({
            "goal": obstacle.goal,
            "cause": obstacle.cause,
            "broker": obstacle.broker,
            "transient": obstacle.cause.is_transient(),
            "partition_count": obstacle.partition_count,
        }),
    }
}

fn listed(brokers: &[i32]) -> String {
    Vec::from_iter(brokers.iter().map(i32::to_string)).join(", ")
}

#[cfg(test)]
mod tests {
    use balancer::Cause;
    use config::BalanceGoal;

    use super::super::{Broker, Status, Verdict};
    use super::*;

    /// Three voters in these racks, with one partition that needs two of them.
    fn cluster(racks: [Option<&str>; 3]) -> Observation {
        let brokers = (1..).zip(racks).map(|(id, rack)| Broker {
            id,
            address: String::new(),
            rack: rack.map(str::to_owned),
            leader_count: 0,
            replica_count: 1,
            is_fenced: false,
            is_controller: id == 1,
        });
        let partition = Partition {
            index: 0,
            leader: 1,
            leader_epoch: 0,
            replicas: vec![1, 2, 3],
            isr: vec![1, 2, 3],
            offline: Vec::new(),
        };
        Observation {
            brokers: brokers.collect(),
            controller: Some(1),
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
        }
    }

    /// The values of these keys in each note.
    fn notes(seen: &Observation, keys: &[&str]) -> Value {
        let verdict = Verdict::of(seen);
        assert_eq!((verdict.status, verdict.reasons.len()), (Status::Healthy, 0));
        let values = |note: &Note| Value::from_iter(keys.iter().map(|key| note.to_json()[*key].clone()));
        verdict.notes.iter().map(values).collect()
    }

    /// Breaks in production: an operator learns during a zone outage that two of three replicas were in that zone.
    #[test]
    fn a_rack_that_the_cluster_depends_on_is_named() {
        let keys = ["kind", "rack", "partitions", "voters"];
        let mut seen = cluster([Some("a"), Some("a"), Some("b")]);
        assert_eq!(crowded_topics(&seen).len(), 1);
        assert_eq!(notes(&seen, &keys), json!([["rack_loss", "a", ["t-0"], [1, 2]]]));
        seen.min_insync_replicas.clear();
        assert_eq!(notes(&seen, &keys), json!([["rack_loss", "a", [], [1, 2]]]));
    }

    /// Breaks in production: the output of a cluster without racks changes, or a sound one asks for the configs of all topics.
    #[test]
    fn a_cluster_in_no_rack_one_rack_or_three_has_no_note() {
        for racks in [[None; 3], [Some("a"); 3], [Some("a"), Some("b"), Some("c")]] {
            let seen = cluster(racks);
            assert_eq!(notes(&seen, &[]), json!([]));
            assert!(crowded_topics(&seen).is_empty());
        }
    }

    /// Breaks in production: a new broker lacks broker.rack, and the cluster seems safe.
    #[test]
    fn brokers_without_a_rack_are_named() {
        let seen = cluster([Some("a"), None, Some("a")]);
        assert_eq!(notes(&seen, &["rack", "brokers"]), json!([[null, [2]]]));
    }

    /// Breaks in production: a decommission is stuck and nobody notices, or its obstacle holds up a rolling restart.
    #[test]
    fn obstacles_of_the_balancer_are_notes() {
        let mut seen = cluster([None; 3]);
        seen.balancer = Some(balancer::Status {
            obstacles: vec![Obstacle {
                goal: BalanceGoal::Decommission,
                cause: Cause::NoRoom,
                broker: Some(3),
                message: "No broker has room.".to_owned(),
                partition_count: 1,
                partitions: vec![("t".to_owned(), 0)],
            }],
            ..balancer::Status::default()
        });
        assert_eq!(
            notes(&seen, &["kind", "goal", "cause", "message", "partitions"]),
            json!([[
                "balancer",
                "decommission",
                "no_room",
                "No broker has room.",
                ["t-0"]
            ]])
        );
    }
}
