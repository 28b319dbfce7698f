//! How long each broker has been up or down. The metadata does not say, so the times begin with this balancer's first turn.

use std::collections::BTreeMap;
use std::time::Duration;

use types::DirectoryId;

use super::replica_summary::ReplicaSummary;
use crate::facts::Facts;

/// A return is brief below this part of `ringlog.balance.dead.ms`: five minutes by default.
const BRIEF_RETURN_PART: u32 = 6;

#[derive(Default)]
pub(super) struct BrokerLiveness {
    brokers: BTreeMap<i32, BrokerUptime>,
    /// Since when each log directory has been offline.
    failed: BTreeMap<(i32, DirectoryId), Duration>,
}

struct BrokerUptime {
    /// `None`: the broker is not registered.
    epoch: Option<i64>,
    registered_at: Duration,
    is_down: bool,
    /// When the broker was fenced or unfenced. A broker that crashes at each start stays down, although its
    /// epoch changes.
    since: Duration,
    /// The sum of its earlier absences, as long as it only returns briefly.
    absences: Duration,
}

impl BrokerLiveness {
    pub fn follow(&mut self, now: Duration, facts: &Facts, summary: &ReplicaSummary<'_>) {
        self.brokers
            .retain(|id, _| facts.broker(*id).is_some() || summary.holders.contains(id));
        for id in facts
            .brokers
            .iter()
            .map(|broker| broker.id)
            .chain(summary.holders.iter().copied())
        {
            let broker = facts.broker(id);
            let (epoch, is_down) = (
                broker.map(|one| one.epoch),
                broker.is_none_or(|one| one.is_fenced),
            );
            let uptime = self.brokers.entry(id).or_insert(BrokerUptime {
                epoch,
                registered_at: now,
                is_down,
                since: now,
                absences: Duration::ZERO,
            });
            if uptime.epoch != epoch {
                (uptime.epoch, uptime.registered_at) = (epoch, now);
            }
            if uptime.is_down != is_down {
                let lasted = now.saturating_sub(uptime.since);
                if uptime.is_down {
                    uptime.absences += lasted;
                } else if lasted >= facts.settings.dead / BRIEF_RETURN_PART {
                    uptime.absences = Duration::ZERO;
                }
                (uptime.is_down, uptime.since) = (is_down, now);
            }
        }
        self.failed.retain(|place, _| summary.failed.contains(place));
        for place in &summary.failed {
            self.failed.entry(*place).or_insert(now);
        }
    }

    /// Zero if the broker is up. Brief returns do not restart this time, or a broker that flaps would never be replaced.
    pub fn down_for(&self, now: Duration, broker: i32) -> Duration {
        let uptime = self.brokers.get(&broker).filter(|uptime| uptime.is_down);
        uptime.map_or(Duration::ZERO, |uptime| {
            uptime.absences + now.saturating_sub(uptime.since)
        })
    }

    /// The time since the broker was fenced or unfenced, or has registered.
    pub fn unchanged_for(&self, now: Duration, broker: i32) -> Duration {
        let uptime = self.brokers.get(&broker);
        uptime.map_or(Duration::ZERO, |uptime| {
            now.saturating_sub(uptime.since.max(uptime.registered_at))
        })
    }

    pub fn failed_for(&self, now: Duration, place: (i32, DirectoryId)) -> Duration {
        self.failed
            .get(&place)
            .map_or(Duration::ZERO, |since| now.saturating_sub(*since))
    }
}
