//! Watches the balancer's own moves, and finds those that must be cancelled (ENDS, ROOM).

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use config::{BalanceChange, BalanceGoal, MoveMark, ReplicaPlace};

use super::disk_usage::{DiskUsage, Volume, volume};
use super::key::PartitionKey;
use super::replica_summary::MarkedMove;
use super::view::{View, targets};
use crate::planted::{self, Bug};

#[derive(Default)]
pub(super) struct RunningMoves {
    /// By partition and target.
    copies: BTreeMap<(PartitionKey, i32), Progress>,
}

struct Progress {
    mark: MoveMark,
    /// The epoch of the target, and the leader. With other ones, the lags are not comparable.
    parties: (Option<i64>, Option<i32>),
    /// The least lags so far, in bytes and in offsets. Either may grow while the other shrinks, because records differ in size.
    lags: Option<[i128; 2]>,
    shrunk_at: Duration,
}

pub(super) struct Cancellation {
    pub key: PartitionKey,
    pub reason: String,
    /// The broker that gets a cooldown.
    pub failed_target: Option<i32>,
}

impl RunningMoves {
    /// Returns whether any move has ended.
    pub fn follow(&mut self, view: &View<'_>) -> bool {
        let mut earlier = std::mem::take(&mut self.copies);
        for (key, marked) in &view.summary.marked {
            for target in targets(marked.mark).iter().map(|place| place.broker.0) {
                let parties = (
                    view.facts.broker(target).map(|one| one.epoch),
                    marked.partition.leader,
                );
                let known = earlier
                    .remove(&(*key, target))
                    .filter(|known| known.mark == *marked.mark);
                let mut progress = known.unwrap_or_else(|| Progress {
                    mark: marked.mark.clone(),
                    parties,
                    lags: None,
                    shrunk_at: view.now,
                });
                if progress.parties != parties {
                    (progress.parties, progress.lags) = (parties, None);
                }
                progress.add(view.now, lags(view, *key, *marked, target));
                self.copies.insert((*key, target), progress);
            }
        }
        !earlier.is_empty()
    }

    pub fn cancellations(&self, view: &View<'_>, disk_usage: &DiskUsage) -> Vec<Cancellation> {
        let (mut cancelled, mut others) = (Vec::new(), Vec::new());
        for (key, marked) in &view.summary.marked {
            if view.observed.history.is_pausing(view.now, *key, view.timing) {
                continue;
            }
            let mut faults = targets(marked.mark)
                .iter()
                .filter_map(|place| self.fault(view, *key, *marked, place));
            match obsolescence(view, *marked)
                .map(|reason| (reason, None))
                .or_else(|| faults.next())
            {
                Some((reason, failed_target)) => cancelled.push(Cancellation {
                    key: *key,
                    reason,
                    failed_target,
                }),
                None => others.push((*key, *marked)),
            }
        }
        cancelled.extend(overflows(view, disk_usage, others));
        cancelled
    }

    fn fault(
        &self,
        view: &View<'_>,
        key: PartitionKey,
        marked: MarkedMove<'_>,
        place: &ReplicaPlace,
    ) -> Option<(String, Option<i32>)> {
        let id = place.broker.0;
        if view.observed.liveness.down_for(view.now, id) >= view.timing.target_down_max() {
            return Some((format!("broker {id} is down"), Some(id)));
        }
        let is_closed = view
            .facts
            .broker(id)
            .is_some_and(|broker| !view.facts.takes_replicas(broker, place.directory));
        if is_closed {
            return Some((
                format!("the log directory on broker {id} is offline, cordoned or decommissioned"),
                None,
            ));
        }
        // A target that is in sync may wait for another one, or for the controller.
        let is_done = |id: i32| {
            !matches!(marked.mark.change, BalanceChange::Directory(_)) && marked.partition.isr.contains(&id)
        };
        let is_waiting = is_done(id) && !targets(marked.mark).iter().all(|other| is_done(other.broker.0));
        let stalled_for = view.now.saturating_sub(self.copies.get(&(key, id))?.shrunk_at);
        let is_stalled =
            stalled_for >= view.timing.stall_max() && !is_waiting && !planted::is(Bug::StalledMoveKept);
        let is_to_blame = marked.partition.leader.is_some();
        is_stalled.then(|| {
            (
                format!(
                    "the lag of broker {id} has not shrunk for {} s",
                    stalled_for.as_secs()
                ),
                is_to_blame.then_some(id),
            )
        })
    }
}

impl Progress {
    fn add(&mut self, now: Duration, lags: [i128; 2]) {
        let least = self.lags.unwrap_or(lags);
        if lags[0] < least[0] || lags[1] < least[1] {
            self.shrunk_at = now;
        }
        self.lags = Some([lags[0].min(least[0]), lags[1].min(least[1])]);
    }
}

/// Without a report of the source, the lags are negative, and shrink as the copy grows.
fn lags(view: &View<'_>, key: PartitionKey, marked: MarkedMove<'_>, target: i32) -> [i128; 2] {
    let meters = &view.observed.meters;
    let copy = meters.replica(target, key);
    let lag = |source: i128, copied: i128| source - copied;
    if let BalanceChange::Directory(_) = marked.mark.change {
        return [
            lag(copy.bytes.into(), copy.future_bytes.unwrap_or_default().into()),
            0,
        ];
    }
    let source = marked
        .partition
        .leader
        .map(|leader| meters.replica(leader, key))
        .unwrap_or_default();
    [
        lag(source.bytes.into(), copy.bytes.into()),
        lag(source.end_offset.into(), copy.end_offset.into()),
    ]
}

/// Why nobody wants the move any more.
fn obsolescence(view: &View<'_>, MarkedMove { partition, mark, .. }: MarkedMove<'_>) -> Option<String> {
    let facts = view.facts;
    if mark.goal.mode() > facts.settings.mode {
        return Some("ringlog.balance was lowered".to_owned());
    }
    let sources = partition.places().filter(|(id, _)| match &mark.change {
        BalanceChange::Replicas { .. } => partition.removing.contains(id),
        BalanceChange::Directory(place) => place.broker.0 == *id,
        // The replica has left its directory already.
        BalanceChange::Recreate(_) => false,
    });
    let (first, _) = sources.clone().next()?;
    let is_offline = |(id, directory)| {
        facts
            .broker(id)
            .is_none_or(|one| one.is_fenced || !one.is_online(directory))
    };
    let is_emptied = |(id, directory)| facts.is_emptied(id, directory);
    match mark.goal {
        BalanceGoal::Decommission if !sources.clone().any(is_emptied) => {
            Some("the decommission was cancelled".to_owned())
        }
        BalanceGoal::Heal
            if !sources
                .clone()
                .any(|place| is_offline(place) || is_emptied(place)) =>
        {
            Some(format!("the replica on broker {first} is back"))
        }
        _ => None,
    }
}

/// Cancels moves until no file system would pass halfway from the limit to 100 %: the least urgent first, then those with the most
/// bytes left. A recreated replica would go on copying without its mark, and without its rate.
fn overflows(
    view: &View<'_>,
    disk_usage: &DiskUsage,
    mut moves: Vec<(PartitionKey, MarkedMove<'_>)>,
) -> Vec<Cancellation> {
    let (observed, percent) = (
        view.observed,
        (f64::from(view.facts.settings.disk_percent) + 100.0) / 2.0,
    );
    let left = |key: PartitionKey, marked: MarkedMove<'_>, broker: i32| {
        observed.meters.bytes(key, marked.partition) - observed.copied_bytes(key, marked, broker)
    };
    let arrivals = |key: PartitionKey, marked: MarkedMove<'_>| -> Vec<(Volume, u64)> {
        let volumes = targets(marked.mark)
            .iter()
            .filter_map(|place| volume(&observed.meters, (place.broker.0, place.directory)));
        volumes
            .map(|volume| (volume, left(key, marked, volume.0)))
            .collect()
    };
    moves.retain(|(_, marked)| !matches!(marked.mark.change, BalanceChange::Recreate(_)));
    let mut moves: Vec<_> = moves
        .into_iter()
        .map(|(key, marked)| (marked.mark.goal, arrivals(key, marked), key))
        .collect();
    moves.sort_by_key(|(goal, arrivals, _)| Reverse((*goal, arrivals.iter().map(|(_, bytes)| *bytes).max())));
    let (mut cancelled, mut spared) = (Vec::new(), BTreeMap::<Volume, u64>::new());
    for (_, arrivals, key) in moves {
        let mut volumes = arrivals.iter().map(|(volume, _)| *volume);
        let Some((broker, _)) = volumes
            .find(|volume| disk_usage.overflows(*volume, spared.get(volume).copied().unwrap_or(0), percent))
        else {
            continue;
        };
        for (volume, bytes) in arrivals {
            let sum = spared.entry(volume).or_default();
            *sum = sum.saturating_add(bytes);
        }
        cancelled.push(Cancellation {
            key,
            reason: format!("a file system of broker {broker} would pass {percent} %"),
            failed_target: None,
        });
    }
    cancelled
}
