//! Parts of a status, for tests.

use balancer::{Cause, DecommissionStatus, Obstacle, StepStatus};
use config::BalanceGoal;

/// The broker is up, and each replica has 1 kB.
pub fn order(broker: i32, directories: &[&str], replica_count: usize) -> DecommissionStatus {
    DecommissionStatus {
        broker,
        directories: directories.iter().map(|path| (*path).to_owned()).collect(),
        may_hold_metadata_log: false,
        is_up: true,
        replica_count,
        bytes: replica_count as u64 * 1000,
    }
}

pub fn step() -> StepStatus {
    StepStatus {
        topic: "t".to_owned(),
        partition: 0,
        goal: BalanceGoal::Decommission,
        reason: "broker 4 leaves".to_owned(),
        from: vec![4],
        to: vec![4],
        directory: Some((4, "/a".to_owned())),
        bytes: 1000,
        copied_bytes: 10,
    }
}

pub fn obstacle(broker: Option<i32>) -> Obstacle {
    Obstacle {
        goal: BalanceGoal::Decommission,
        cause: Cause::NoRoom,
        broker,
        message: "No broker has room.".to_owned(),
        partition_count: 2,
        partitions: vec![("t".to_owned(), 1)],
    }
}
