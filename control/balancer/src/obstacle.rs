//! The reasons why a goal is out of reach, or has to wait.

use std::collections::BTreeMap;

use config::BalanceGoal;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    pub goal: BalanceGoal,
    pub cause: Cause,
    /// The broker that the goal is about.
    pub broker: Option<i32>,
    /// The cause and the remedy, in whole sentences. It names no topic, because the reader may not be allowed to describe it.
    pub message: String,
    pub partition_count: usize,
    /// Some of those partitions, at most [`OBSTACLE_PARTITIONS_MAX`].
    pub partitions: Vec<(String, i32)>,
}

pub const OBSTACLE_PARTITIONS_MAX: usize = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    TooFewBrokers,
    NoRoom,
    /// The partition has no leader to copy from.
    NoLeader,
    /// Every possible target would leave the partition in fewer racks.
    WouldLoseRack,
    /// An operator's reassignment of the partition is running.
    OperatorMove,
    /// One partition is larger or busier than a broker's share.
    HotPartition,
    /// More than a third of the brokers is down, or a whole rack of several brokers.
    TooManyDown,
    /// Some brokers have a version without the balancer.
    OlderBrokers,
    /// Some brokers have a rack and others have none.
    MixedRacks,
    /// Object storage is unreachable.
    NoBucket,
    /// A broker has not reported its load.
    NoReport,
    /// The only possible targets are in a cooldown after a move that was cancelled.
    #[serde(rename = "targets_rest")]
    TargetsInCooldown,
    /// A broker is down, and `ringlog.balance.dead.ms` has not passed.
    NotDeadYet,
    /// A broker is down, stopping, or has started recently.
    #[serde(rename = "not_calm")]
    NotStable,
    /// The controller has rejected a step several times in a row, or has not answered.
    Rejected,
}

impl Cause {
    /// The name in JSON, in metrics and in the log.
    pub fn name(self) -> &'static str {
        match self {
            Cause::TooFewBrokers => "too_few_brokers",
            Cause::NoRoom => "no_room",
            Cause::NoLeader => "no_leader",
            Cause::WouldLoseRack => "would_lose_rack",
            Cause::OperatorMove => "operator_move",
            Cause::HotPartition => "hot_partition",
            Cause::TooManyDown => "too_many_down",
            Cause::OlderBrokers => "older_brokers",
            Cause::MixedRacks => "mixed_racks",
            Cause::NoBucket => "no_bucket",
            Cause::NoReport => "no_report",
            Cause::TargetsInCooldown => "targets_rest",
            Cause::NotDeadYet => "not_dead_yet",
            Cause::NotStable => "not_calm",
            Cause::Rejected => "rejected",
        }
    }

    /// Whether time alone ends the obstacle.
    pub fn is_transient(self) -> bool {
        matches!(
            self,
            Cause::OperatorMove
                | Cause::NoReport
                | Cause::TargetsInCooldown
                | Cause::NotDeadYet
                | Cause::NotStable
        )
    }
}

/// Collects one obstacle for each goal, cause and broker.
#[derive(Default)]
pub(crate) struct Obstacles(BTreeMap<(BalanceGoal, Cause, Option<i32>), Obstacle>);

impl Obstacles {
    pub fn add(&mut self, goal: BalanceGoal, cause: Cause, broker: Option<i32>) -> &mut Obstacle {
        self.0.entry((goal, cause, broker)).or_insert_with(|| Obstacle {
            goal,
            cause,
            broker,
            message: message(goal, cause, broker),
            partition_count: 0,
            partitions: Vec::new(),
        })
    }

    /// Replaces the obstacles of the same goal, cause and broker.
    pub fn extend(&mut self, others: Vec<Obstacle>) {
        let keyed = others
            .into_iter()
            .map(|one| ((one.goal, one.cause, one.broker), one));
        self.0.extend(keyed);
    }

    /// The most urgent goal first.
    pub fn into_list(self) -> Vec<Obstacle> {
        self.0.into_values().collect()
    }
}

impl Obstacle {
    pub(crate) fn count(&mut self, topic: &str, partition: i32) {
        self.partition_count += 1;
        if self.partitions.len() < OBSTACLE_PARTITIONS_MAX {
            self.partitions.push((topic.to_owned(), partition));
        }
    }
}

fn message(goal: BalanceGoal, cause: Cause, broker: Option<i32>) -> String {
    let name = broker.map_or("a broker".to_owned(), |id| format!("broker {id}"));
    let blocked = match goal {
        BalanceGoal::Heal => format!("Lost replicas of {name} cannot be replaced"),
        BalanceGoal::Decommission => format!("Replicas of {name} cannot move"),
        BalanceGoal::Disk => format!("A file system of {name} stays above ringlog.balance.disk.percent"),
        BalanceGoal::ReplicationFactor => "Topics cannot get more replicas".to_owned(),
        BalanceGoal::Racks => "Partitions cannot spread over more racks".to_owned(),
        BalanceGoal::Leaders | BalanceGoal::Load => "The load is not being balanced".to_owned(),
    };
    let because = match cause {
        Cause::TooFewBrokers => {
            "every other broker is down, is cordoned or has a replica already. Start or add a broker, or lower the replication factor"
        }
        Cause::NoRoom => {
            "no log directory that could take the replicas has room below ringlog.balance.disk.percent. \
             Add a broker or a disk, shorten the retention, or raise that limit"
        }
        Cause::NoLeader => {
            "their partitions have no leader to copy from. Start a broker that has their records, or delete the topics"
        }
        Cause::WouldLoseRack => {
            "partitions would lose a rack. Start the brokers that are down, or add a broker in the same rack"
        }
        Cause::OperatorMove => {
            "an operator is moving the partitions. Wait until those moves end, or cancel them"
        }
        Cause::TooManyDown => {
            "more than a third of the brokers is down, or a whole rack. Start them, or decommission those that will not return"
        }
        Cause::MixedRacks => "only some brokers have a rack. Set broker.rack on all brokers",
        Cause::NoBucket => "object storage is unreachable. Restore the access to the bucket",
        Cause::NoReport => {
            "a broker has not reported its disks recently. If this lasts, check the connections between the brokers"
        }
        Cause::TargetsInCooldown => {
            "moves to the possible targets were cancelled. They are tried again after ringlog.balance.window.ms"
        }
        Cause::NotStable => {
            "a broker is down, lags or has just started, or the balancer itself has. It continues by itself when the cluster is stable"
        }
        Cause::Rejected => "the controller keeps rejecting the steps. They are tried again",
        Cause::NotDeadYet => {
            return format!(
                "Replicas of {name} are offline. They are replaced when the broker or its log directory has been down for \
                 ringlog.balance.dead.ms."
            );
        }
        Cause::OlderBrokers => {
            return format!("The version of {name} has no balancer. Upgrade that broker, or unregister it.");
        }
        Cause::HotPartition => {
            return format!(
                "A partition on {name} is larger or busier than a broker's share, so no move can balance the load. \
                 Spread its records over more partitions."
            );
        }
    };
    format!("{blocked}, because {because}.")
}
