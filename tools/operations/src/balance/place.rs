//! A broker or log directories that a decommission empties, and the parts of a status that concern them.

use std::fmt;
use std::path::Path;

use balancer::{DecommissionStatus, Obstacle, Status, StepStatus};
use config::BalanceGoal;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub broker: i32,
    /// Empty for the whole broker.
    pub directories: Vec<String>,
}

impl Place {
    pub fn whole(broker: i32) -> Place {
        Place {
            broker,
            directories: Vec::new(),
        }
    }

    pub fn of(order: &DecommissionStatus) -> Place {
        Place {
            broker: order.broker,
            directories: order.directories.clone(),
        }
    }

    /// The decommission that empties this place, possibly with the rest of its broker.
    pub fn order<'a>(&self, status: &'a Status) -> Option<&'a DecommissionStatus> {
        let order = status
            .decommissions
            .iter()
            .find(|order| order.broker == self.broker)?;
        let is_ordered = |path: &String| {
            order
                .directories
                .iter()
                .any(|one| Path::new(one) == Path::new(path))
        };
        let has_directories = !self.directories.is_empty() && self.directories.iter().all(is_ordered);
        (order.directories.is_empty() || has_directories).then_some(order)
    }

    /// Whether the place has no replica, and the cluster has nothing left to do. It still has to unregister a broker that is down.
    pub fn is_done(&self, status: &Status) -> bool {
        self.order(status)
            .is_some_and(|order| order.replica_count == 0 && (order.is_up || !self.directories.is_empty()))
    }

    /// Whether the step takes a replica away from this place, whatever its goal: healing also empties a dead broker.
    pub fn is_left_by(&self, step: &StepStatus) -> bool {
        match &step.directory {
            Some((broker, _)) => *broker == self.broker && step.goal == BalanceGoal::Decommission,
            None => step.from.contains(&self.broker) && !step.to.contains(&self.broker),
        }
    }

    pub fn is_held_up_by(&self, obstacle: &Obstacle) -> bool {
        obstacle.goal == BalanceGoal::Decommission
            && obstacle.broker.is_none_or(|broker| broker == self.broker)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.directories.as_slice() {
            [] => {}
            [path] => write!(f, "log directory {path} of ")?,
            paths => write!(f, "log directories {} of ", paths.join(", "))?,
        }
        write!(f, "broker {}", self.broker)
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{obstacle, order};
    use super::*;

    fn status(order: DecommissionStatus) -> Status {
        Status {
            decommissions: vec![order],
            ..Status::default()
        }
    }

    /// Breaks in production: `--wait` ends because another disk is empty, and the operator removes a disk or a broker with replicas.
    #[test]
    fn only_its_own_order_makes_a_place_done() {
        let (broker, disk) = (Place::whole(4), Place::of(&order(4, &["/b/"], 0)));
        let done = |order| {
            let status = status(order);
            [&broker, &disk].map(|place| place.is_done(&status))
        };
        assert_eq!(done(order(4, &[], 0)), [true, true]);
        assert_eq!(done(order(4, &["/a", "/b"], 0)), [false, true]);
        assert_eq!(done(order(4, &["/a"], 0)), [false, false]);
        assert_eq!(done(order(4, &[], 1)), [false, false]);
        assert_eq!(done(order(5, &[], 0)), [false, false]);
        let down = DecommissionStatus {
            is_up: false,
            ..order(4, &[], 0)
        };
        assert_eq!(done(down), [false, true]);
    }

    /// Breaks in production: `--wait` blames the obstacle of another broker, or hides one that stops all decommissions.
    #[test]
    fn obstacles_of_other_brokers_and_goals_do_not_count() {
        let counts = |obstacle: Obstacle| Place::whole(4).is_held_up_by(&obstacle);
        assert!(counts(obstacle(Some(4))) && counts(obstacle(None)) && !counts(obstacle(Some(5))));
        assert!(!counts(Obstacle {
            goal: BalanceGoal::Load,
            ..obstacle(Some(4))
        }));
    }
}
