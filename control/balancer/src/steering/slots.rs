//! Limits the moves that run at once (FEW).
//!
//! Large moves share a broker's rate, so more of them would only make each take longer. A small move takes less time than the round
//! trip through the controller, so these start as long as the broker has little left to copy.

use std::collections::BTreeMap;

use config::{BalanceChange, MoveMark};

use super::view::{View, targets};
use crate::planted::{self, Bug};

/// The slots of one broker for moves in one direction.
pub(super) type SlotPool = (i32, Direction);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Direction {
    Into,
    OutOf,
    Inside,
}

pub(super) struct Slots {
    pools: BTreeMap<SlotPool, PoolUsage>,
    move_count: usize,
    /// A move of at least this size is large.
    large_bytes: u64,
}

#[derive(Clone, Copy, Default)]
struct PoolUsage {
    count: usize,
    large_count: usize,
    bytes_left: u64,
}

/// Several times the round trip of a step.
const SMALL_SECONDS: u64 = 4;
/// Each change of a mark copies all marks, on every broker.
const MOVES_MAX: usize = 512;
const POOL_MOVES_MAX: usize = 64;

impl Direction {
    /// With two moves into a broker, one uses the rate while the other's successor starts. Sources get more, so that they rarely limit.
    fn large_max(self) -> usize {
        match self {
            Direction::Into => 2,
            Direction::OutOf => 4,
            Direction::Inside => 1,
        }
    }
}

impl Slots {
    /// Moves of operators do not count: they may never end, and have their own throttles.
    pub fn of(view: &View<'_>) -> Slots {
        let mut slots = Slots {
            pools: BTreeMap::new(),
            move_count: 0,
            large_bytes: view.facts.settings.bytes_per_second.saturating_mul(SMALL_SECONDS),
        };
        for (key, marked) in &view.summary.marked {
            let bytes = view.observed.meters.bytes(*key, marked.partition);
            let left = |broker| bytes - view.observed.copied_bytes(*key, *marked, broker);
            slots.take(marked.mark, marked.partition.leader, bytes, left);
        }
        slots
    }

    /// `left`: the bytes that a target has yet to copy.
    pub fn take(&mut self, mark: &MoveMark, leader: Option<i32>, bytes: u64, left: impl Fn(i32) -> u64) {
        self.move_count += 1;
        for (pool, target) in pools(mark, leader) {
            let used = self.pools.entry(pool).or_default();
            used.count += 1;
            used.large_count += usize::from(bytes >= self.large_bytes);
            used.bytes_left = used.bytes_left.saturating_add(left(target));
        }
    }

    /// Whether a move of replicas of this size can start. Without the leader, only its targets are checked.
    pub fn admits(&self, mark: &MoveMark, leader: Option<i32>, bytes: u64) -> bool {
        let fits = |(pool, _): (SlotPool, i32)| {
            let used = self.pools.get(&pool).copied().unwrap_or_default();
            let (count, most) = (
                if pool.1 == Direction::OutOf {
                    targets(mark).len()
                } else {
                    1
                },
                pool.1.large_max(),
            );
            match bytes >= self.large_bytes {
                _ if used.count + count > POOL_MOVES_MAX => used.count == 0,
                // One move may add more replicas than a leader has slots.
                true => used.large_count + count <= most || used.large_count == 0,
                false => used.count + count <= most || used.bytes_left < self.large_bytes,
            }
        };
        (self.move_count < MOVES_MAX && pools(mark, leader).all(fits)) || planted::is(Bug::MovesUnlimited)
    }
}

/// The slot pools of a move, once for each target, with that target.
pub(super) fn pools(mark: &MoveMark, leader: Option<i32>) -> impl Iterator<Item = (SlotPool, i32)> {
    let is_inside = matches!(mark.change, BalanceChange::Directory(_));
    targets(mark).iter().flat_map(move |place| {
        let target = place.broker.0;
        let pools = match is_inside {
            true => [Some((target, Direction::Inside)), None],
            false => [
                Some((target, Direction::Into)),
                leader.map(|id| (id, Direction::OutOf)),
            ],
        };
        pools.into_iter().flatten().map(move |pool| (pool, target))
    })
}
