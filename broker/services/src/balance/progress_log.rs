//! Log lines about what has changed between two turns: moves that have ended, and obstacles that have appeared.

use std::collections::{BTreeMap, BTreeSet};

use balancer::{Cause, Obstacle};
use config::{BalanceChange, BalanceGoal, MoveMark};
use metadata::controller::running_marks;
use metadata::image::{ClusterImage, PartitionImage};
use types::{LeanCollect, TopicIdPartition};

#[derive(Default)]
pub struct ProgressLog {
    /// The moves whose end has yet to be logged.
    moves: BTreeMap<TopicIdPartition, MoveMark>,
    /// The lasting obstacles of the last turn. Their messages may contain numbers that change with each turn.
    obstacles: BTreeSet<(BalanceGoal, Cause, Option<i32>)>,
}

impl ProgressLog {
    /// A small move can end before the next turn sees its mark.
    pub fn started(&mut self, key: TopicIdPartition, mark: &MoveMark) {
        if !matches!(&mark.change, BalanceChange::Replicas { added, .. } if added.is_empty()) {
            self.moves.insert(key, mark.clone());
        }
    }

    /// A cancellation has a line of its own.
    pub fn cancelled(&mut self, key: TopicIdPartition) {
        self.moves.remove(&key);
    }

    /// Logs the moves that have ended, also those of an earlier controller.
    pub fn follow_moves(&mut self, image: &ClusterImage) {
        let before = std::mem::replace(&mut self.moves, running_marks(image).lean_collect());
        for (key, mark) in before {
            if self.moves.contains_key(&key) {
                continue;
            }
            // The deletion of a topic has a line of its own.
            let Some(topic) = image.topic(key.topic_id) else {
                continue;
            };
            let state = topic.partitions.get(&key.partition);
            let (topic, partition, goal) = (&*topic.name, key.partition.0, mark.goal.name());
            match state.is_some_and(|state| has_arrived(&mark.change, state)) {
                true => tracing::info!(topic, partition, goal, "balancer: move finished"),
                false => tracing::info!(topic, partition, goal, "balancer: move ended by another change"),
            }
        }
    }

    pub fn follow_obstacles(&mut self, obstacles: &[Obstacle]) {
        for obstacle in self.new_obstacles(obstacles) {
            tracing::warn!(
                goal = obstacle.goal.name(),
                cause = obstacle.cause.name(),
                broker = obstacle.broker,
                partitions = obstacle.partition_count,
                reason = obstacle.message.as_str(),
                "balancer: a goal is blocked"
            );
        }
    }

    fn new_obstacles<'a>(&mut self, obstacles: &'a [Obstacle]) -> Vec<&'a Obstacle> {
        let key = |obstacle: &Obstacle| (obstacle.goal, obstacle.cause, obstacle.broker);
        let lasting = obstacles.iter().filter(|obstacle| !obstacle.cause.is_transient());
        let known = std::mem::replace(&mut self.obstacles, lasting.clone().map(key).lean_collect());
        lasting
            .filter(|obstacle| !known.contains(&key(obstacle)))
            .collect()
    }
}

/// Whether a move that no longer runs has reached its target.
fn has_arrived(change: &BalanceChange, partition: &PartitionImage) -> bool {
    match change {
        BalanceChange::Replicas { target, .. } => partition.replicas == *target,
        BalanceChange::Directory(place) | BalanceChange::Recreate(place) => {
            let mut places = partition.replicas.iter().zip(&partition.directories);
            places.any(|found| found == (&place.broker, &place.directory))
        }
    }
}

#[cfg(test)]
mod tests {
    use config::ReplicaPlace;
    use types::{BrokerId, DirectoryId};
    use uuid::Uuid;

    use super::*;

    /// Breaks in production: a blocked goal fills the log with a line for each turn, or a rolling restart causes warnings.
    #[test]
    fn a_lasting_obstacle_is_new_each_time_it_appears() {
        let obstacle = |cause, partition_count: usize| Obstacle {
            goal: BalanceGoal::Heal,
            cause,
            broker: Some(4),
            message: format!("{partition_count} partitions wait."),
            partition_count,
            partitions: Vec::new(),
        };
        let turns = [
            vec![obstacle(Cause::NoRoom, 5), obstacle(Cause::NotDeadYet, 1)],
            vec![obstacle(Cause::NoRoom, 6)],
            vec![],
            vec![obstacle(Cause::NoRoom, 6)],
        ];
        let mut progress_log = ProgressLog::default();
        let counts = turns.map(|obstacles| progress_log.new_obstacles(&obstacles).len());
        assert_eq!(counts, [1, 0, 0, 1]);
    }

    /// Breaks in production: the log says that a move has finished, although an operator has cancelled it.
    #[test]
    fn only_a_move_at_its_target_has_arrived() {
        let directory = |id| DirectoryId(Uuid::from_u128(id));
        let partition = PartitionImage {
            replicas: vec![BrokerId(1), BrokerId(2)],
            directories: vec![directory(101), directory(102)],
            ..PartitionImage::default()
        };
        let to_brokers = |ids: [i32; 2]| BalanceChange::Replicas {
            target: ids.map(BrokerId).to_vec(),
            added: Vec::new(),
        };
        let to_directory = |id| {
            BalanceChange::Directory(ReplicaPlace {
                broker: BrokerId(2),
                directory: directory(id),
            })
        };
        let changes = [
            to_brokers([1, 2]),
            to_brokers([1, 3]),
            to_directory(102),
            to_directory(101),
        ];
        let arrived = changes.map(|change| has_arrived(&change, &partition));
        assert_eq!(arrived, [true, false, true, false]);
    }
}
