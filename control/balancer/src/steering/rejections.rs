//! Makes an obstacle of the steps that the controller rejects again and again. No plan shows them, because they look feasible.

use std::collections::BTreeMap;
use std::time::Duration;

use config::BalanceGoal;

use super::action::Step;
use super::key::PartitionKey;
use super::timing::Timing;
use crate::facts::Facts;
use crate::obstacle::{Cause, Obstacles};

/// Fewer rejections in a row may only mean that the ISR keeps changing.
const LASTING_COUNT: u32 = 5;

#[derive(Default)]
pub(super) struct Rejections(BTreeMap<PartitionKey, Attempt>);

/// The last step that was sent for a partition.
struct Attempt {
    topic: String,
    goal: BalanceGoal,
    at: Duration,
    /// The rejections in a row.
    count: u32,
    /// `None`: the controller has not rejected this attempt.
    answer: Option<String>,
}

impl Rejections {
    /// Forgets the steps that were accepted or are no longer tried. The pause before the next attempt is at most a window.
    pub fn follow(&mut self, now: Duration, timing: Timing) {
        let age_max = timing.window.saturating_add(timing.report_age_max());
        self.0
            .retain(|_, attempt| attempt.answer.is_some() && now.saturating_sub(attempt.at) < age_max);
    }

    pub fn requested(&mut self, now: Duration, key: PartitionKey, step: &Step) {
        let attempt = Attempt {
            topic: step.status.topic.clone(),
            goal: step.mark.goal,
            at: now,
            count: self.0.get(&key).map_or(0, |earlier| earlier.count),
            answer: None,
        };
        self.0.insert(key, attempt);
    }

    pub fn rejected(&mut self, key: PartitionKey, answer: &str) {
        if let Some(attempt) = self.0.get_mut(&key) {
            attempt.count = attempt.count.saturating_add(1);
            attempt.answer = Some(answer.to_owned());
        }
    }

    /// Omits the steps that the mode or the decommissions no longer ask for.
    pub fn obstacles(&self, facts: &Facts) -> Obstacles {
        let mut obstacles = Obstacles::default();
        for (key, attempt) in self.0.iter().filter(|(_, one)| one.count >= LASTING_COUNT) {
            let found = facts.partition(&attempt.topic, key.index);
            let (Some(answer), Some((topic, partition))) = (&attempt.answer, found) else {
                continue;
            };
            let is_decommission = attempt.goal == BalanceGoal::Decommission;
            let broker = partition
                .places()
                .find(|(id, directory)| is_decommission && facts.is_emptied(*id, *directory))
                .map(|(id, _)| id);
            let is_wanted = match is_decommission {
                true => broker.is_some(),
                false => attempt.goal.mode() <= facts.settings.mode,
            };
            if !is_wanted || topic.id.as_u128() != key.topic || partition.mark.is_some() {
                continue;
            }
            let obstacle = obstacles.add(attempt.goal, Cause::Rejected, broker);
            if obstacle.partition_count == 0 {
                obstacle.message = format!("{} Its answer is {answer}", obstacle.message);
            }
            obstacle.count(&topic.name, key.index);
        }
        obstacles
    }
}
