//! The admin API of the balancer: what commands and brokers ask, and what they get. It travels as JSON.

use config::{BalanceGoal, BalanceSettings};
use serde::{Deserialize, Serialize};
pub use types::Refusal;

use crate::obstacle::Obstacle;
use crate::report::Report;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BalanceRequest {
    /// `with_preview`: also plans what the mode `on` would do now, which may take seconds.
    Status { with_preview: bool },
    /// Answered with the status. The same request twice changes nothing.
    Decommission {
        selection: Selection,
        validate_only: bool,
    },
    /// Answered with the status.
    CancelDecommission { selection: Selection },
    /// A command is about to set Kafka's throttles for a reassignment. The controller removes them when no such reassignment runs.
    NoteThrottles {
        bytes_per_second: u64,
        brokers: Vec<i32>,
        topics: Vec<String>,
    },
    /// The controller's broker asks each broker for its load.
    Report,
}

/// The subject of a decommission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Selection {
    Brokers(Vec<i32>),
    /// All brokers from this id on, possibly none. It cancels what an earlier `From` has ordered for lower ids.
    From(i32),
    Directory {
        broker: i32,
        path: String,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BalanceResponse {
    Status(Box<Status>),
    Report(Report),
    Done,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    pub settings: BalanceSettings,
    /// The balancer's own moves.
    pub running: Vec<StepStatus>,
    /// The steps that wait for their turn.
    pub planned: Steps,
    /// The steps that the mode `on` would take now, without its delays. Only if the request asked for it.
    pub preview: Option<Steps>,
    pub decommissions: Vec<DecommissionStatus>,
    /// At most one for each goal, cause and broker.
    pub obstacles: Vec<Obstacle>,
    /// Consequences of the request that the operator should know, such as partitions that lose a rack.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Steps {
    pub count: usize,
    /// The bytes that all of them copy.
    pub bytes: u64,
    /// The most urgent ones, at most [`STEPS_LISTED_MAX`].
    pub first: Vec<StepStatus>,
}

/// Keeps a status small, and is more than a person reads.
pub const STEPS_LISTED_MAX: usize = 100;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StepStatus {
    pub topic: String,
    pub partition: i32,
    pub goal: BalanceGoal,
    /// The reason for the step, such as "broker 4 is down". It names no topic.
    pub reason: String,
    pub from: Vec<i32>,
    pub to: Vec<i32>,
    /// For a move inside a broker: its id, and the path of the new log directory.
    pub directory: Option<(i32, String)>,
    pub bytes: u64,
    pub copied_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DecommissionStatus {
    pub broker: i32,
    /// The paths of its decommissioned log directories; empty for the whole broker.
    pub directories: Vec<String>,
    /// One of these holds the metadata log and must stay in `log.dirs`, or the broker has not reported which one does.
    pub may_hold_metadata_log: bool,
    pub is_up: bool,
    /// The replicas that are still there, also of topics that the user may not describe.
    pub replica_count: usize,
    pub bytes: u64,
}
