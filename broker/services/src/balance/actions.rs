//! Sends the actions of a turn to the controller, and reports what it has accepted.

use std::rc::Rc;

use balancer::{Action, Step};
use metadata::controller::{ApiError, BalanceCommand, BalanceStep};
use shard::{Shard, ShardId};
use types::{BrokerId, ErrorCode, PartitionEpoch, PartitionId, TopicIdPartition};

use super::audit_event::BalancerEvent;
use super::host::Host;
use super::metrics::StepOutcome;
use super::progress_log::ProgressLog;
use super::term::Term;

/// Steps in one command. Their records fit into one write of any metadata store, and their audit events take a shard about a
/// millisecond.
const STEPS_MAX: usize = 128;

/// Resolves when all shards of this broker have the accepted changes.
pub async fn carry_out(host: &Host, term: &Term, progress_log: &mut ProgressLog, actions: &[Action]) {
    for (batch, command) in commands(actions) {
        let answer = host.command(term.epoch, command).await;
        let mut events = Vec::new();
        let mut refusals: Vec<&ApiError> = Vec::new();
        for (index, action) in batch.iter().enumerate() {
            let refusal = match &answer {
                Ok(results) => results.get(index).and_then(|result| result.as_ref().err()),
                Err(error) => Some(error),
            };
            match (refusal, step_of(action)) {
                (None, _) => events.extend(accepted(host, progress_log, action)),
                (Some(error), Some(step)) => {
                    term.balancer.add_refusal(key_of(step), error.to_string());
                    refusals.push(error);
                }
                // The controller has seen a newer image, and a later turn decides again.
                (Some(error), None) => {
                    tracing::debug!(%error, "balancer: the controller has rejected a command")
                }
            }
        }
        if let Some(first) = refusals.first() {
            let (count, first) = (refusals.len(), first.to_string());
            tracing::info!(count, first, "balancer: the controller has rejected steps");
        }
        if matches!(&answer, Err(error) if error.code == ErrorCode::RequestTimedOut) {
            events.push(BalancerEvent::Undecided);
        }
        audit(host, events);
    }
}

/// Consecutive starts share a command, and so do consecutive cancellations. The order of the actions stays.
fn commands(actions: &[Action]) -> impl Iterator<Item = (&[Action], BalanceCommand)> {
    let runs = actions.chunk_by(|one, next| {
        matches!(
            (one, next),
            (Action::Start(_), Action::Start(_)) | (Action::Cancel { .. }, Action::Cancel { .. })
        )
    });
    runs.flat_map(|run| run.chunks(STEPS_MAX)).map(|batch| {
        let steps = batch.iter().filter_map(step_of);
        // No chunk is empty.
        let command = match &batch[0] {
            Action::Start(_) => BalanceCommand::Start(steps.map(to_start).collect()),
            Action::Cancel { .. } => {
                let keys = steps.map(key_of).map(|key| (key.topic_id, key.partition));
                BalanceCommand::Cancel(keys.collect())
            }
            Action::Sweep => BalanceCommand::Sweep,
            Action::Forget(broker) => BalanceCommand::Forget(BrokerId(*broker)),
            Action::RemoveThrottles => BalanceCommand::RemoveThrottles,
        };
        (batch, command)
    })
}

/// Counts an action that the controller has carried out, and returns its event.
fn accepted(host: &Host, progress_log: &mut ProgressLog, action: &Action) -> Option<BalancerEvent> {
    match action {
        Action::Start(step) => {
            host.metrics.count(step.mark.goal, StepOutcome::Started);
            progress_log.started(key_of(step), &step.mark);
            Some(BalancerEvent::StepStarted(step.status.clone()))
        }
        Action::Cancel { step, reason } => {
            host.metrics.count(step.mark.goal, StepOutcome::Cancelled);
            progress_log.cancelled(key_of(step));
            Some(BalancerEvent::StepCancelled {
                step: step.status.clone(),
                reason: reason.clone(),
            })
        }
        Action::Sweep => None,
        Action::Forget(broker) => Some(BalancerEvent::BrokerForgotten(*broker)),
        Action::RemoveThrottles => Some(BalancerEvent::ThrottlesRemoved),
    }
}

/// One shard gets all events, so that they keep their order.
pub fn audit(host: &Host, events: Vec<BalancerEvent>) {
    if events.is_empty() {
        return;
    }
    events.iter().for_each(BalancerEvent::log);
    drop(host.main.send(ShardId(0), move |shard: Rc<Shard>| async move {
        for event in &events {
            event.record(&shard.authorization.audit);
        }
    }));
}

fn step_of(action: &Action) -> Option<&Step> {
    match action {
        Action::Start(step) | Action::Cancel { step, .. } => Some(step),
        Action::Sweep | Action::Forget(_) | Action::RemoveThrottles => None,
    }
}

fn key_of(step: &Step) -> TopicIdPartition {
    TopicIdPartition::new(step.topic_id, PartitionId(step.status.partition))
}

fn to_start(step: &Step) -> BalanceStep {
    BalanceStep {
        topic_id: step.topic_id,
        partition: PartitionId(step.status.partition),
        partition_epoch: PartitionEpoch(step.partition_epoch),
        mark: step.mark.clone(),
    }
}

#[cfg(test)]
mod tests {
    use balancer::StepStatus;
    use config::{BalanceChange, BalanceGoal, MoveMark};
    use uuid::Uuid;

    use super::*;

    fn step(partition: i32) -> Step {
        let goal = BalanceGoal::Leaders;
        let change = BalanceChange::Replicas {
            target: vec![BrokerId(2), BrokerId(1)],
            added: Vec::new(),
        };
        Step {
            topic_id: Uuid::from_u128(7),
            partition_epoch: 3,
            mark: MoveMark { goal, change },
            status: StepStatus {
                topic: "orders".to_owned(),
                partition,
                goal,
                reason: String::new(),
                from: vec![1, 2],
                to: vec![2, 1],
                directory: None,
                bytes: 0,
                copied_bytes: 0,
            },
        }
    }

    /// Breaks in production: a result is taken for that of another step, a broker is never forgotten, or a command is too large for
    /// the metadata store.
    #[test]
    fn commands_keep_the_order_of_the_actions_and_are_bounded() {
        let cancel = |partition| Action::Cancel {
            step: step(partition),
            reason: String::new(),
        };
        let mut actions = vec![cancel(0), cancel(1), Action::Forget(4), Action::Forget(5)];
        actions.extend((0..=STEPS_MAX as i32).map(|partition| Action::Start(step(partition))));
        let (sizes, commands): (Vec<_>, Vec<_>) = commands(&actions)
            .map(|(batch, command)| (batch.len(), command))
            .unzip();
        assert_eq!(sizes, [2, 1, 1, STEPS_MAX, 1]);
        let keys = [0, 1].map(|partition| (Uuid::from_u128(7), PartitionId(partition)));
        assert_eq!(commands[0], BalanceCommand::Cancel(keys.to_vec()));
        assert_eq!(commands[2], BalanceCommand::Forget(BrokerId(5)));
        let last = to_start(&step(STEPS_MAX as i32));
        assert_eq!(commands[4], BalanceCommand::Start(vec![last]));
    }
}
