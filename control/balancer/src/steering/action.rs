//! The balancer's requests to the controller.

use config::{Decommission, MoveMark};
use types::{BrokerId, DirectoryId};
use uuid::Uuid;

use crate::api::StepStatus;

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Start(Step),
    Cancel {
        step: Step,
        /// The reason for the cancellation, such as "broker 4 is down". It names no topic.
        reason: String,
    },
    /// Removes the marks of moves that have ended.
    Sweep,
    /// Unregisters a decommissioned broker that is empty and down.
    Forget(i32),
    /// Removes the throttles that a command has noted.
    RemoveThrottles,
}

/// The change of one partition, whose index is `status.partition`.
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    pub topic_id: Uuid,
    pub partition_epoch: i32,
    pub mark: MoveMark,
    pub status: StepStatus,
}

/// The changes of the decommissions that fulfil an operator's request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Orders {
    pub added: Vec<Decommission>,
    /// Without directories: the broker's whole order.
    pub cancelled: Vec<(BrokerId, Vec<DirectoryId>)>,
    /// These come first, because the controller decommissions no voter.
    pub handovers: Vec<VoteHandover>,
    pub warnings: Vec<String>,
}

/// A decommissioned broker leaves the voters of the metadata quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteHandover {
    pub from: i32,
    /// The broker that becomes a voter before. `None`: the quorum needs none.
    pub to: Option<i32>,
}
