//! Checks the invariants that `steering/mod.rs` names. Each failure begins with the invariant's name.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::{BalanceChange, BalanceGoal, BalanceMode, MoveMark};
use types::DirectoryId;

use super::cluster::{At, Cluster};
use super::controller::at_of;
use crate::Step;

/// The true times of events.
#[derive(Default)]
pub(super) struct EventTimes {
    /// When each broker was last fenced or unfenced.
    pub changed_at: BTreeMap<i32, Duration>,
    /// The sum of each broker's earlier absences, between which it has returned only briefly.
    pub absences: BTreeMap<i32, Duration>,
    pub failed_at: BTreeMap<DirectoryId, Duration>,
    pub assigned_at: BTreeMap<At, Duration>,
    pub moved_at: BTreeMap<At, Duration>,
    pub stalled_since: BTreeMap<At, Duration>,
    reported_at: BTreeMap<i32, Duration>,
    /// The foreign bytes of each disk in its last report.
    reported_foreign: BTreeMap<DirectoryId, u64>,
}

impl EventTimes {
    /// A new balancer cannot know these.
    pub fn forget(&mut self) {
        *self = EventTimes {
            changed_at: std::mem::take(&mut self.changed_at),
            failed_at: std::mem::take(&mut self.failed_at),
            ..EventTimes::default()
        };
    }
}

pub(super) fn targets(mark: &MoveMark) -> Vec<(i32, DirectoryId)> {
    let places = match &mark.change {
        BalanceChange::Replicas { added, .. } => added.clone(),
        BalanceChange::Directory(place) | BalanceChange::Recreate(place) => vec![*place],
    };
    places
        .iter()
        .map(|place| (place.broker.0, place.directory))
        .collect()
}

impl Cluster {
    pub(super) fn record_report(&mut self, broker: i32) {
        self.event_times.reported_at.insert(broker, self.now);
        let disks = self.machines[&broker].disks.iter();
        self.event_times
            .reported_foreign
            .extend(disks.map(|disk| (disk.id, disk.foreign_bytes)));
    }

    /// The time for which this balancer can know of an event.
    pub(super) fn age(&self, at: Duration) -> Duration {
        self.now - at.max(self.born)
    }

    pub(super) fn check_start(&self, step: &Step) {
        let (at, goal, settings) = (at_of(step), step.mark.goal, self.facts.settings);
        let partition = self.partition(at);
        assert!(goal.mode() <= settings.mode, "the mode does not allow {step:?}");
        assert_eq!(step.partition_epoch, partition.epoch, "{step:?}");
        assert!(
            partition.mark.is_none(),
            "FEW: two moves of a partition: {step:?}"
        );
        assert!(
            !partition.is_reassigning(),
            "OPERATOR: replaces a running move: {step:?}"
        );
        assert!(partition.leader.is_some(), "COPIES: no leader: {step:?}");
        let is_required = matches!(goal, BalanceGoal::Heal | BalanceGoal::Decommission);
        let is_in_cooldown = |times: &BTreeMap<At, Duration>| {
            times
                .get(&at)
                .is_some_and(|at| self.age(*at) < settings.window * 36)
        };
        let is_pinned = is_in_cooldown(&self.event_times.assigned_at) || self.facts.topics[at.0].is_excluded;
        assert!(is_required || !is_pinned, "OPERATOR: {step:?}");
        assert!(
            goal != BalanceGoal::Load || !is_in_cooldown(&self.event_times.moved_at),
            "COOLDOWN: {step:?}"
        );
        self.check_replicas(step, is_required);
        targets(&step.mark)
            .into_iter()
            .for_each(|place| self.check_target(step, place, is_required));
        self.check_slots(step);
        if goal == BalanceGoal::Heal {
            self.check_healing(step);
        }
        if goal >= BalanceGoal::Racks {
            for broker in &self.facts.brokers {
                let age = self.age(self.event_times.changed_at[&broker.id]);
                let is_gone = self.facts.is_leaving(broker.id)
                    || (age + self.earlier_absences(broker.id) >= settings.dead
                        && self.replica_count(broker.id) == 0);
                let is_stable = if broker.is_fenced {
                    is_gone
                } else {
                    age >= settings.window
                };
                assert!(is_stable, "STABLE: broker {}: {step:?}", broker.id);
            }
        }
    }

    fn check_replicas(&self, step: &Step, is_required: bool) {
        let (at, added) = (at_of(step), targets(&step.mark));
        let partition = self.partition(at);
        let target: Vec<i32> = match &step.mark.change {
            BalanceChange::Replicas { target, .. } => target.iter().map(|id| id.0).collect(),
            change => {
                let old = (added[0].0, partition.directory_of(added[0].0).unwrap());
                assert_eq!(
                    self.is_online(old),
                    matches!(change, BalanceChange::Directory(_)),
                    "COPIES: {step:?}"
                );
                return assert_ne!(old, added[0], "COPIES: {step:?}");
            }
        };
        let new: BTreeSet<i32> = target
            .iter()
            .copied()
            .filter(|id| !partition.replicas.contains(id))
            .collect();
        assert!(
            BTreeSet::from_iter(&target).len() == target.len() && target.len() >= partition.replicas.len(),
            "COPIES: {step:?}"
        );
        assert_eq!(new, added.iter().map(|(id, _)| *id).collect(), "COPIES: {step:?}");
        assert!(
            !added.is_empty() || (partition.isr.contains(&target[0]) && self.facts.changes_leaders),
            "COPIES: {step:?}"
        );
        let rank = |ids: &[i32]| ids.iter().map(|id| self.rank(at, *id)).min();
        let keeps_racks = self.rack_count(&target) >= self.rack_count(&partition.replicas)
            && rank(&target) <= rank(&partition.replicas);
        assert!(
            (keeps_racks || is_required) && rank(&target[..1]) == rank(&target),
            "RACKS: {step:?}"
        );
    }

    pub fn rack_count(&self, brokers: &[i32]) -> usize {
        let racks = brokers
            .iter()
            .filter_map(|id| self.facts.broker(*id)?.rack.as_ref());
        racks.collect::<BTreeSet<_>>().len()
    }

    fn check_target(&self, step: &Step, (id, directory): (i32, DirectoryId), is_required: bool) {
        let is_open =
            self.is_online((id, directory)) && !self.facts.broker(id).unwrap().cordoned.contains(&directory);
        assert!(
            is_open && !self.facts.is_emptied(id, directory),
            "CORDON: {step:?}"
        );
        let is_fresh = self
            .event_times
            .reported_at
            .get(&id)
            .is_some_and(|at| self.age(*at) <= Duration::from_secs(90));
        let lags = self.partitions().any(|(_, one, _)| {
            let is_behind =
                one.directory_of(id).is_some_and(|own| self.is_online((id, own))) && !one.isr.contains(&id);
            is_behind && one.leader.is_some() && one.mark.is_none() && !one.adding.contains(&id)
        });
        assert!(is_fresh && (is_required || !lags), "FRESH: {step:?}");
        let percent = self.peak_percent(id, directory, self.logs[&at_of(step)].bytes);
        assert!(
            percent <= f64::from(self.facts.settings.disk_percent) + 1e-6,
            "ROOM: {percent} %: {step:?}"
        );
    }

    /// With all bytes on their way, and the foreign bytes that the balancer can know.
    fn peak_percent(&self, broker: i32, directory: DirectoryId, more_bytes: u64) -> f64 {
        let (disk, (_, peak)) = (self.disk(directory), self.usage(broker)[&directory]);
        let known = peak - disk.foreign_bytes + self.event_times.reported_foreign[&directory];
        100.0 * (known + more_bytes) as f64 / disk.capacity_bytes as f64
    }

    fn check_slots(&self, step: &Step) {
        let running = self
            .partitions()
            .filter_map(|(at, partition, _)| Some((at, partition.mark.as_deref()?)));
        // By broker and by the limit of large moves: the number of all moves, and of the large ones.
        let mut counts: BTreeMap<(i32, usize), (usize, usize)> = BTreeMap::new();
        let mut own = Vec::new();
        // Without a leader a move copies nothing, and a new balancer does not know its size.
        let running = running.filter(|(at, _)| self.partition(*at).leader.is_some());
        for (at, mark) in running.chain([(at_of(step), &step.mark)]) {
            let is_large = self.logs[&at].bytes >= 4 * self.facts.settings.bytes_per_second;
            own.clear();
            for (id, _) in targets(mark) {
                match mark.change {
                    BalanceChange::Directory(_) => own.push(((id, 1), is_large)),
                    _ => own.extend([
                        ((id, 2), is_large),
                        ((self.partition(at).leader.unwrap_or(0), 4), is_large),
                    ]),
                }
            }
            for (pool, is_large) in &own {
                let (all, large) = counts.entry(*pool).or_default();
                (*all, *large) = (*all + 1, *large + usize::from(*is_large));
            }
        }
        for (pool, is_large) in own {
            let (all, large) = counts[&pool];
            assert!(
                all <= 64 && (!is_large || large <= pool.1),
                "FEW: {large} of {all} moves on {pool:?}: {step:?}"
            );
        }
    }

    fn earlier_absences(&self, id: i32) -> Duration {
        let absences = self.event_times.absences.get(&id).filter(|_| !self.is_up(id));
        absences.copied().unwrap_or_default()
    }

    fn check_healing(&self, step: &Step) {
        let mut places = self.partition(at_of(step)).places();
        let is_dead = places.any(|(id, directory)| {
            let since = if self.is_up(id) {
                self.event_times.failed_at.get(&directory)
            } else {
                self.event_times.changed_at.get(&id)
            };
            let is_replaced = !step.status.to.contains(&id) || step.status.directory.is_some();
            is_replaced
                && since.is_some_and(|since| {
                    self.age(*since) + self.earlier_absences(id) >= self.facts.settings.dead
                })
        });
        assert!(is_dead, "OUTAGE: no replica is dead: {step:?}");
        let counts =
            |id: &i32| self.is_up(*id) || (self.replica_count(*id) > 0 && !self.facts.is_leaving(*id));
        let counted: Vec<i32> = self
            .facts
            .brokers
            .iter()
            .map(|broker| broker.id)
            .filter(counts)
            .collect();
        let down_count = counted.iter().filter(|id| !self.is_up(**id)).count();
        assert!(
            down_count * 3 <= counted.len(),
            "OUTAGE: {down_count} of {counted:?} are down: {step:?}"
        );
    }

    /// After a round of reports and its turns.
    pub(super) fn check_running_moves(&mut self) {
        let settings = self.facts.settings;
        let running = self
            .partitions()
            .filter_map(|(at, partition, _)| Some((at, partition.mark.clone()?)));
        for (at, mark) in running.collect::<Vec<_>>() {
            assert!(
                mark.goal.mode() <= settings.mode,
                "ENDS: the mode does not allow {mark:?}"
            );
            let is_stalled = !self.is_copying(&mark) || self.partition(at).leader.is_none();
            let since = *self.event_times.stalled_since.entry(at).or_insert(self.now);
            if !is_stalled {
                self.event_times.stalled_since.remove(&at);
            }
            assert!(
                self.now - since <= settings.window * 2,
                "ENDS: {at:?} does not progress: {mark:?}"
            );
            for (id, directory) in targets(&mark) {
                let is_known = self.event_times.reported_at.get(&id) == Some(&self.now)
                    && !matches!(mark.change, BalanceChange::Recreate(_));
                let percent_max = (f64::from(settings.disk_percent) + 100.0) / 2.0;
                assert!(
                    !is_known || self.peak_percent(id, directory, 0) <= percent_max,
                    "ROOM: {at:?} goes on: {mark:?}"
                );
            }
        }
    }

    /// In a settled cluster, each replica that should be elsewhere has an obstacle.
    pub fn check_obstacles(&self) {
        let obstacles = self.status().obstacles;
        for (at, partition, _) in self.partitions() {
            for (id, directory) in partition.target() {
                let must_heal =
                    self.facts.settings.mode >= BalanceMode::Heal && !self.is_online((id, directory));
                let is_explained = obstacles
                    .iter()
                    .any(|one| one.goal <= BalanceGoal::Decommission && one.broker == Some(id));
                assert!(
                    is_explained || !(must_heal || self.facts.is_emptied(id, directory)),
                    "ENDS: {at:?} stays on {id}: {obstacles:#?}"
                );
            }
        }
    }
}
