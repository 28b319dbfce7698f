//! Where the partitions of a plan are now. A move that no longer runs may have ended, or somebody may have cancelled or replaced it.

use std::collections::BTreeMap;
use std::time::Duration;

use balancer::assignment::Assignment;
use client::{AskError, Cluster};

use super::Running;
use super::ongoing::Key;

/// A guess. The broker that answers may lack the start or the end of a move for a moment.
const STALE_MAX: Duration = Duration::from_secs(3);
const ASK_EVERY: Duration = Duration::from_millis(250);

pub struct Placement {
    pub key: Key,
    pub wanted: Vec<i32>,
    pub now: Vec<i32>,
    pub state: MoveState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveState {
    Moving,
    Done,
    Elsewhere,
    NoPartition,
}

impl MoveState {
    pub fn name(self) -> &'static str {
        match self {
            MoveState::Moving => "moving",
            MoveState::Done => "done",
            MoveState::Elsewhere => "elsewhere",
            MoveState::NoPartition => "no such partition",
        }
    }
}

impl Placement {
    /// One for each assignment, and the moves of all partitions at that time.
    #[reactor::boxed(?Send)]
    pub async fn ask(cluster: &Cluster, plan: &[Assignment]) -> Result<(Vec<Placement>, Running), AskError> {
        let began = reactor::now();
        loop {
            let running = Running::ask(cluster, None).await?;
            let mut replicas: BTreeMap<Key, Vec<i32>> = BTreeMap::new();
            for topic in cluster.topics(None).await? {
                let (name, partitions) = (topic.name, topic.partitions.into_iter());
                replicas.extend(
                    partitions.map(|partition| ((name.clone(), partition.index), partition.replicas)),
                );
            }
            replicas.extend(running.of_balancer.clone());
            let found = Vec::from_iter(plan.iter().map(|one| Placement::of(one, &replicas, &running)));
            if found.iter().all(|one| one.failure().is_none())
                || reactor::now().saturating_since(began) >= STALE_MAX
            {
                return Ok((found, running));
            }
            reactor::sleep(ASK_EVERY).await;
        }
    }

    fn of(assignment: &Assignment, replicas: &BTreeMap<Key, Vec<i32>>, running: &Running) -> Placement {
        let key = (assignment.topic.clone(), assignment.partition);
        let now = replicas.get(&key);
        let state = match now {
            None => MoveState::NoPartition,
            Some(_) if running.of_operators.contains_key(&key) => MoveState::Moving,
            Some(now) if *now == assignment.replicas => MoveState::Done,
            Some(_) => MoveState::Elsewhere,
        };
        Placement {
            wanted: assignment.replicas.clone(),
            now: now.cloned().unwrap_or_default(),
            key,
            state,
        }
    }

    /// Why the partition will not get the planned replicas.
    pub fn failure(&self) -> Option<String> {
        let ((topic, index), wanted, now) = (&self.key, &self.wanted, &self.now);
        match self.state {
            MoveState::Moving | MoveState::Done => None,
            MoveState::Elsewhere => Some(format!(
                "{topic}-{index} is on the brokers {now:?}, and no move brings it to {wanted:?}"
            )),
            MoveState::NoPartition => Some(format!("{topic}-{index} does not exist")),
        }
    }
}
