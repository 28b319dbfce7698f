//! The rounds of `ringlog cluster upload` on this broker. In a round, each shard uploads the records and writes the backups that it
//! has at the start. A round lasts while a command asks for its progress. A later round also satisfies an earlier command.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use net::tiers::{NAMES_MAX, Upload};
use reactor::Instant;

/// A round ends this long after the last question. The command asks several times a second.
const LEASE: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Round(u64);

/// One for each broker.
#[derive(Debug, Default)]
pub struct UploadRounds(Mutex<State>);

/// The maps have an entry for each shard that has reported in this round.
#[derive(Debug, Default)]
struct State {
    round: Round,
    asked_at: Option<Instant>,
    tails: BTreeMap<usize, Upload>,
    backups: BTreeMap<usize, Result<(), String>>,
}

impl UploadRounds {
    /// The round becomes current with [`UploadRounds::ask`].
    pub fn begin(&self) {
        let mut state = self.lock();
        *state = State {
            round: Round(state.round.0 + 1),
            asked_at: state.asked_at,
            ..State::default()
        };
    }

    /// Prolongs the round, and sums up the reports of the shards.
    pub fn ask(&self, now: Instant, shard_count: usize) -> Upload {
        let mut state = self.lock();
        state.asked_at = Some(now);
        let mut sum = Upload {
            is_counted: state.tails.len() == shard_count,
            has_backups: state.backups.values().filter(|saved| saved.is_ok()).count() == shard_count,
            backup_problem: state.backups.values().find_map(|saved| saved.clone().err()),
            ..Upload::default()
        };
        for part in state.tails.values() {
            sum.partition_count += part.partition_count;
            sum.uploaded_count += part.uploaded_count;
            sum.grown_count += part.grown_count;
            sum.local_topic_count += part.local_topic_count;
            sum.missing.extend_from_slice(&part.missing);
            sum.local_topics.extend_from_slice(&part.local_topics);
        }
        sum.missing.truncate(NAMES_MAX);
        sum
    }

    pub fn current(&self, now: Instant) -> Option<Round> {
        let state = self.lock();
        (now.saturating_since(state.asked_at?) < LEASE).then_some(state.round)
    }

    /// Sleeps for `pause`, but ends early with a round whose backups the shard has not written.
    pub async fn await_backups(&self, shard: usize, pause: Duration) -> Option<Round> {
        let end = reactor::now() + pause;
        loop {
            reactor::sleep_until(end.min(reactor::now() + LOOK_EVERY)).await;
            let round = self.current(reactor::now());
            let round = round.filter(|_| !matches!(self.lock().backups.get(&shard), Some(Ok(()))));
            if round.is_some() || reactor::now() >= end {
                return round;
            }
        }
    }

    pub fn report_tails(&self, round: Round, shard: usize, tails: Upload) {
        let mut state = self.lock();
        if state.round == round {
            state.tails.insert(shard, tails);
        }
    }

    pub fn report_backups(&self, round: Round, shard: usize, saved: Result<(), String>) {
        let mut state = self.lock();
        if state.round == round {
            state.backups.insert(shard, saved);
        }
    }

    /// No update spans two steps, so a poisoned value is still valid.
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
