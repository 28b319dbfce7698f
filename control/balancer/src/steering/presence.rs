//! How long each broker has been up or down. The metadata does not say, so the times begin with this balancer's first turn.

use std::collections::BTreeMap;
use std::time::Duration;

use types::DirectoryId;

use super::census::Census;
use crate::facts::Facts;

/// A return is brief below this part of `ringlog.balance.dead.ms`: five minutes by default.
const BRIEF_RETURN_PART: u32 = 6;

#[derive(Default)]
pub(super) struct Presence {
    brokers: BTreeMap<i32, Life>,
    /// Since when each log directory has been offline.
    failed: BTreeMap<(i32, DirectoryId), Duration>,
}

struct Life {
    /// `None`: the broker is not registered.
    epoch: Option<i64>,
    registered_at: Duration,
    is_down: bool,
    /// When it was fenced or unfenced. A broker that crashes at each start stays down, although its epoch changes.
    since: Duration,
    /// The sum of its earlier absences, as long as it only returns briefly.
    absences: Duration,
}

impl Presence {
    pub fn follow(&mut self, now: Duration, facts: &Facts, census: &Census<'_>) {
        self.brokers
            .retain(|id, _| facts.broker(*id).is_some() || census.holders.contains(id));
        for id in facts
            .brokers
            .iter()
            .map(|broker| broker.id)
            .chain(census.holders.iter().copied())
        {
            let broker = facts.broker(id);
            let (epoch, is_down) = (
                broker.map(|one| one.epoch),
                broker.is_none_or(|one| one.is_fenced),
            );
            let life = self.brokers.entry(id).or_insert(Life {
                epoch,
                registered_at: now,
                is_down,
                since: now,
                absences: Duration::ZERO,
            });
            if life.epoch != epoch {
                (life.epoch, life.registered_at) = (epoch, now);
            }
            if life.is_down != is_down {
                let lasted = now.saturating_sub(life.since);
                if life.is_down {
                    life.absences += lasted;
                } else if lasted >= facts.settings.dead / BRIEF_RETURN_PART {
                    life.absences = Duration::ZERO;
                }
                (life.is_down, life.since) = (is_down, now);
            }
        }
        self.failed.retain(|place, _| census.failed.contains(place));
        for place in &census.failed {
            self.failed.entry(*place).or_insert(now);
        }
    }

    /// Zero if the broker is up. Brief returns do not restart this time, or a broker that flaps would never be replaced.
    pub fn down_for(&self, now: Duration, broker: i32) -> Duration {
        let life = self.brokers.get(&broker).filter(|life| life.is_down);
        life.map_or(Duration::ZERO, |life| {
            life.absences + now.saturating_sub(life.since)
        })
    }

    /// The time since the broker was fenced or unfenced, or has registered.
    pub fn unchanged_for(&self, now: Duration, broker: i32) -> Duration {
        let life = self.brokers.get(&broker);
        life.map_or(Duration::ZERO, |life| {
            now.saturating_sub(life.since.max(life.registered_at))
        })
    }

    pub fn failed_for(&self, now: Duration, place: (i32, DirectoryId)) -> Duration {
        self.failed
            .get(&place)
            .map_or(Duration::ZERO, |since| now.saturating_sub(*since))
    }
}
