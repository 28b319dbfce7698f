//! The balancer's settings, and the formats of its state in the metadata.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use types::{BrokerId, DirectoryId};

/// The prefix of the cluster's configs that hold the state. Only the controller writes them.
pub const BALANCE_STATE_PREFIX: &str = "ringlog.balance.state.";

/// `ringlog.balance`. Decommissions and the growth of topics run in every mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BalanceMode {
    #[default]
    Off,
    Heal,
    On,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalanceSettings {
    pub mode: BalanceMode,
    /// `ringlog.balance.dead.ms`: the replicas of a broker or a log directory are replaced after it was down for this long.
    pub dead: Duration,
    /// `ringlog.balance.window.ms`: load is a mean over this time. The balancer's other times are multiples of it.
    pub window: Duration,
    /// `ringlog.balance.bytes.per.second`: the rate of the balancer's moves into, out of and inside each broker.
    pub bytes_per_second: u64,
    /// `ringlog.balance.disk.percent`: no move fills a file system beyond this, and a fuller one is relieved.
    pub disk_percent: u8,
}

impl Default for BalanceSettings {
    fn default() -> BalanceSettings {
        BalanceSettings {
            mode: BalanceMode::Off,
            dead: Duration::from_secs(30 * 60),
            window: Duration::from_secs(10 * 60),
            bytes_per_second: 50 << 20,
            disk_percent: 80,
        }
    }
}

/// The reason for a step of the balancer, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BalanceGoal {
    /// Replaces a replica whose broker or log directory is dead.
    Heal,
    /// Empties a broker or a log directory that an operator has decommissioned.
    Decommission,
    /// Relieves a file system that is too full.
    Disk,
    /// Gives an internal, mirrored or restored topic the replication factor that was wanted.
    ReplicationFactor,
    /// Spreads the replicas of a partition over more racks.
    Racks,
    /// Changes the leader, which copies nothing.
    Leaders,
    /// Balances bytes and traffic.
    Load,
}

impl BalanceGoal {
    pub const ALL: [BalanceGoal; 7] = [
        BalanceGoal::Heal,
        BalanceGoal::Decommission,
        BalanceGoal::Disk,
        BalanceGoal::ReplicationFactor,
        BalanceGoal::Racks,
        BalanceGoal::Leaders,
        BalanceGoal::Load,
    ];

    /// The lowest mode that pursues the goal.
    pub fn mode(self) -> BalanceMode {
        match self {
            BalanceGoal::Decommission | BalanceGoal::ReplicationFactor => BalanceMode::Off,
            BalanceGoal::Heal | BalanceGoal::Disk | BalanceGoal::Racks => BalanceMode::Heal,
            BalanceGoal::Leaders | BalanceGoal::Load => BalanceMode::On,
        }
    }

    /// The name in JSON, in metrics and in the log.
    pub fn name(self) -> &'static str {
        match self {
            BalanceGoal::Heal => "heal",
            BalanceGoal::Decommission => "decommission",
            BalanceGoal::Disk => "disk",
            BalanceGoal::ReplicationFactor => "replication_factor",
            BalanceGoal::Racks => "racks",
            BalanceGoal::Leaders => "leaders",
            BalanceGoal::Load => "load",
        }
    }
}

/// A replica's place: its broker, and its log directory there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReplicaPlace {
    pub broker: BrokerId,
    /// [`DirectoryId::UNASSIGNED`] lets the controller choose.
    pub directory: DirectoryId,
}

/// The change of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BalanceChange {
    /// A reassignment. Without `added`, it only changes the order and elects the preferred leader, so it ends at once.
    Replicas {
        /// The replicas afterwards, the preferred leader first.
        target: Vec<BrokerId>,
        added: Vec<ReplicaPlace>,
    },
    /// The broker copies its replica to another of its log directories.
    Directory(ReplicaPlace),
    /// The replica's log directory has failed, so its broker fetches it anew into another one.
    Recreate(ReplicaPlace),
}

/// Marks a running move as the balancer's own. The move's throttle follows from it, and the next controller continues with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveMark {
    pub goal: BalanceGoal,
    pub change: BalanceChange,
}

/// An operator's order to empty a broker or some of its log directories. They get no new replicas meanwhile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decommission {
    pub broker: BrokerId,
    /// Empty for the whole broker.
    pub directories: Vec<DecommissionedDirectory>,
    /// `cluster decommission --from` gave the order. The same command with a higher id cancels it.
    pub is_by_range: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DecommissionedDirectory {
    pub id: DirectoryId,
    pub path: String,
}
