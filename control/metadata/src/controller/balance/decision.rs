//! Passes a [`BalanceCommand`] to its rules.

use types::{ErrorCode, TopicIdPartition, UuidText};

use super::command::BalanceCommand;
use super::{orders, throttles};
use crate::controller::decider::{Context, Controller, Decision};
use crate::controller::elections::Found;
use crate::controller::error::ApiError;
use crate::controller::response::Response;
use crate::image::ClusterImage;

impl Controller {
    pub(in crate::controller) fn balance(
        &self,
        context: &mut Context<'_>,
        command: BalanceCommand,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let mut results = Vec::new();
        let records = match command {
            BalanceCommand::Start(steps) => self.start_steps(context, steps, image, &mut results),
            BalanceCommand::Cancel(moves) => self.cancel_moves(moves, image, &mut results),
            BalanceCommand::Sweep => self.sweep(image),
            BalanceCommand::Decommission(added) => orders::add(added, context.voters, image)?,
            BalanceCommand::CancelDecommission(cancelled) => orders::cancel(cancelled, image),
            BalanceCommand::Forget(broker) => self.forget_broker(context, broker, image)?,
            BalanceCommand::NoteThrottles {
                bytes_per_second,
                brokers,
                topics,
            } => throttles::note(context.wall_clock, bytes_per_second, brokers, &topics, image),
            BalanceCommand::RemoveThrottles => throttles::remove(context.wall_clock, image)?,
        };
        Ok(Decision {
            response: Response::Balance(results),
            records,
        })
    }

    /// `auto.leader.rebalance.enable`. Without it, only operators and failures change leaders.
    pub(super) fn changes_leaders(&self, image: &ClusterImage) -> bool {
        self.settings(image)
            .config
            .cluster
            .leader_balance_interval_ms
            .is_some()
    }
}

pub(super) fn find(image: &ClusterImage, key: TopicIdPartition) -> Result<Found<'_>, ApiError> {
    let Some(topic) = image.topic(key.topic_id) else {
        let message = format!("The topic with the id {} does not exist.", UuidText(key.topic_id));
        return Err(ApiError::new(ErrorCode::UnknownTopicId, message));
    };
    match topic.partitions.get(&key.partition) {
        Some(partition) => Ok((topic, key.partition, partition)),
        None => Err(ApiError::new(
            ErrorCode::UnknownTopicOrPartition,
            format!("The topic has no partition {}.", key.partition),
        )),
    }
}

/// The image does not show the records of the same command, so a second change would be checked against an outdated partition.
pub(super) fn named_twice() -> ApiError {
    ApiError::new(
        ErrorCode::InvalidRequest,
        "The command names the partition twice.",
    )
}
