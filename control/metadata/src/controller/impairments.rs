//! Decides from the health reports in heartbeats which brokers are impaired. [`super::handover`] draws the consequences.
//!
//! Pure. Each rule compares a broker with the others, because a hand-over cannot help if all have the same trouble.
//!
//! | impairment | evidence, in units of `ringlog.handover.timeout.ms` | unless |
//! |---|---|---|
//! | disk stalled | an fsync takes 1 | half of the others have needed a quarter of its time |
//! | metadata late | it has not received a change of its partitions for 2 | the same |
//! | link broken | a follower has not reached a leader for 2, while both sent heartbeats | no producer waits for it, or most brokers would have to be blamed |
//! | disk full | a log directory has been full for 1/2 | all directories of all brokers are full |

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::ClusterTiming;
use reactor::Instant;
use types::{BrokerEpoch, BrokerId, DirectoryId, LeanCollect};

use super::request::HealthReport;
use crate::image::{BrokerImage, ClusterImage, Impairment};

/// A broker stands out if it waits so many times as long as the others.
const OUTLIER_FACTOR: u32 = 4;
/// Under overload the disks are slow in turns, so a broker is compared with the longest waits of the others in this time.
const PEAK_WINDOW: Duration = Duration::from_secs(10);
const HEARTBEAT_DELAY_MAX: Duration = Duration::from_millis(400);
/// An impairment outlasts its evidence by this time. It doubles with each relapse.
const HOLD_MIN: Duration = Duration::from_secs(3);
const HOLD_MAX: Duration = Duration::from_secs(300);
/// Longer than the default interval at which leaderships return, because only they may bring the fault back.
const RELAPSE_WINDOW: Duration = Duration::from_secs(900);

/// A follower, and the leader that it does not reach.
pub(super) type Link = [BrokerId; 2];

#[derive(Clone, Debug, Default)]
struct Reporter {
    epoch: BrokerEpoch,
    heard_at: Instant,
    /// Since when its heartbeats have come without a gap.
    steady_since: Instant,
    /// The broker's heartbeats have health reports.
    takes_part: bool,
    is_dedicated_controller: bool,
    disk_wait: Duration,
    /// The longest waits of the current and the previous [`PEAK_WINDOW`], and the start of the current one.
    peaks: ([Duration; 2], Instant),
    metadata_wait: Duration,
    /// The broker's full directories and its unreachable peers, each with the time of its first report.
    full: BTreeMap<DirectoryId, Instant>,
    unreachable: BTreeMap<BrokerId, Instant>,
    last_evidence: Option<Instant>,
    hold: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Impairments {
    timeout: Duration,
    /// An older report says nothing about the present.
    age_max: Duration,
    heartbeat_every: Duration,
    reporters: BTreeMap<BrokerId, Reporter>,
}

/// The new state of a broker.
pub(super) struct Verdict<'a> {
    pub(super) broker: &'a BrokerImage,
    pub(super) impairment: Option<Impairment>,
    pub(super) full_log_dirs: Vec<DirectoryId>,
}

impl Impairments {
    pub(super) fn new(timing: &ClusterTiming) -> Impairments {
        let mut impairments = Impairments::default();
        impairments.set_timing(timing, Duration::from_millis(timing.heartbeat_interval_ms));
        impairments
    }

    /// `heartbeat_every` is the interval of the slowest node.
    pub(super) fn set_timing(&mut self, timing: &ClusterTiming, heartbeat_every: Duration) {
        self.timeout = Duration::from_millis(timing.handover_timeout_ms);
        self.age_max = self.timeout.max(heartbeat_every * 2);
        self.heartbeat_every = heartbeat_every;
    }

    pub(super) fn forget(&mut self) {
        self.reporters.clear();
    }

    /// The brokers whose heartbeats are on time, and whose disks answer. One that has just vanished still has a session, but must not
    /// become the only in-sync replica.
    pub(super) fn responsive(&self, now: Instant) -> BTreeSet<BrokerId> {
        let found = self.reporters.iter().filter(|(_, known)| {
            now.saturating_since(known.heard_at) <= self.heartbeat_every + HEARTBEAT_DELAY_MAX
                && known.disk_wait <= self.timeout
        });
        found.map(|(id, _)| *id).lean_collect()
    }

    /// The links that followers report as broken, however recently.
    pub(super) fn reported_links(&self) -> BTreeSet<Link> {
        let reporters = self.reporters.iter();
        let links = reporters.flat_map(|(id, known)| known.unreachable.keys().map(|leader| [*id, *leader]));
        links.lean_collect()
    }

    /// `metadata_wait` is the age of the oldest change of its partitions that the broker has not received.
    pub(super) fn reported(
        &mut self,
        now: Instant,
        broker: &BrokerImage,
        report: Option<&HealthReport>,
        metadata_wait: Duration,
    ) {
        let known = self.reporters.entry(broker.id).or_default();
        if !known.takes_part
            || known.epoch != broker.epoch
            || now.saturating_since(known.heard_at) > self.age_max
        {
            known.steady_since = now;
        }
        (known.epoch, known.heard_at, known.takes_part) = (broker.epoch, now, report.is_some());
        known.is_dedicated_controller = broker.is_dedicated_controller();
        let Some(report) = report else { return };
        known.metadata_wait = metadata_wait;
        known.disk_wait = Duration::from_millis(report.disk_wait_ms.into());
        let (peaks, began) = &mut known.peaks;
        if now.saturating_since(*began) >= PEAK_WINDOW {
            (*peaks, *began) = ([Duration::ZERO, peaks[0]], now);
        }
        // A stall that had a verdict was no overload, and must not excuse the next broker.
        match broker.impairment {
            Some(Impairment::DiskStalled) => *peaks = [Duration::ZERO; 2],
            Some(_) | None => peaks[0] = peaks[0].max(known.disk_wait),
        }
        follow(&mut known.full, &report.full_log_dirs, now);
        follow(&mut known.unreachable, &report.unreachable, now);
    }

    /// The brokers whose state in `image` must change. One that is silent keeps its state.
    pub(super) fn judge<'a>(
        &mut self,
        now: Instant,
        controller: BrokerId,
        image: &'a ClusterImage,
    ) -> Vec<Verdict<'a>> {
        self.reporters.retain(|id, _| image.node(*id).is_some());
        let is_enabled = self.is_enabled(now);
        let cut_off = self.blame_for_links(now, controller, image);
        let has_room = self.current(now).any(|(id, known)| {
            image
                .broker(id)
                .is_some_and(|broker| known.full.len() < broker.log_dirs.len())
        });
        let mut verdicts = Vec::new();
        for broker in image.brokers().values() {
            let mut verdict = Verdict {
                broker,
                impairment: None,
                full_log_dirs: Vec::new(),
            };
            if is_enabled {
                let Some(known) = self.report_of(now, broker) else {
                    continue;
                };
                let lasts = |since: &Instant| known.heard_at.saturating_since(*since) >= self.timeout / 2;
                verdict.impairment = match () {
                    () if self.has_stalled_disk(now, broker) => Some(Impairment::DiskStalled),
                    () if self.is_metadata_late(now, broker, known) => Some(Impairment::MetadataLate),
                    () if cut_off.contains(&broker.id) => Some(Impairment::LinkBroken),
                    () if has_room && known.full.values().any(lasts) => {
                        verdict.full_log_dirs.extend(known.full.keys());
                        Some(Impairment::DiskFull)
                    }
                    () => None,
                };
                if self
                    .reporters
                    .get_mut(&broker.id)
                    .is_some_and(|known| known.is_held(now, &verdict))
                {
                    continue;
                }
            }
            if (verdict.impairment, &verdict.full_log_dirs) != (broker.impairment, &broker.full_log_dirs) {
                verdicts.push(verdict);
            }
        }
        verdicts
    }

    pub(super) fn has_stalled_disk(&self, now: Instant, broker: &BrokerImage) -> bool {
        self.report_of(now, broker).is_some_and(|known| {
            known.disk_wait >= self.timeout
                && self.is_enabled(now)
                && self.stands_out(now, broker, known, |one| one.disk_wait)
        })
    }

    /// A fenced broker may have been away, and is unfenced only when it has caught up.
    fn is_metadata_late(&self, now: Instant, broker: &BrokerImage, known: &Reporter) -> bool {
        let wait = known
            .metadata_wait
            .min(known.heard_at.saturating_since(known.steady_since));
        (!broker.fenced || broker.impairment.is_some())
            && wait >= self.timeout * 2
            && self.stands_out(now, broker, known, |one| one.metadata_wait)
    }

    /// As a leader, an earlier release would wait for an impaired follower. As the controller, it would end no impairment.
    fn is_enabled(&self, now: Instant) -> bool {
        !self.timeout.is_zero() && self.current(now).all(|(_, known)| known.takes_part)
    }

    fn current(&self, now: Instant) -> impl Iterator<Item = (BrokerId, &Reporter)> {
        let all = self.reporters.iter().map(|(id, known)| (*id, known));
        all.filter(move |(_, known)| now.saturating_since(known.heard_at) <= self.age_max)
    }

    fn report_of(&self, now: Instant, broker: &BrokerImage) -> Option<&Reporter> {
        let known = self.reporters.get(&broker.id)?;
        (known.epoch == broker.epoch && now.saturating_since(known.heard_at) <= self.age_max).then_some(known)
    }

    /// Compares a wait of one broker with the same wait of the others, and with their disks. They may have stalled since their last report.
    fn stands_out(
        &self,
        now: Instant,
        broker: &BrokerImage,
        known: &Reporter,
        wait: fn(&Reporter) -> Duration,
    ) -> bool {
        let (mut other_count, mut faster_count) = (0, 0);
        // Beside the idle disks of dedicated controllers, all brokers would stand out under load.
        let is_peer = |(id, other): &(BrokerId, &Reporter)| {
            *id != broker.id && other.is_dedicated_controller == known.is_dedicated_controller
        };
        for (_, other) in self.current(now).filter(is_peer) {
            let possible = wait(other) + known.heard_at.saturating_since(other.heard_at);
            let longest = other.peaks.0.into_iter().fold(possible, Duration::max);
            other_count += 1;
            faster_count += usize::from(longest * OUTLIER_FACTOR <= wait(known));
        }
        // A tie changes nothing.
        let was_slow = matches!(
            broker.impairment,
            Some(Impairment::DiskStalled | Impairment::MetadataLate)
        );
        faster_count > 0 && faster_count * 2 + usize::from(was_slow) > other_count
    }

    /// A few brokers without which no broken link is left. Nobody can tell which end of a link has failed. So the blame goes to an end
    /// with a stalled disk, then to the one with more broken links. In a tie it stays where it is, and spares the controller's broker.
    fn blame_for_links(
        &self,
        now: Instant,
        controller: BrokerId,
        image: &ClusterImage,
    ) -> BTreeSet<BrokerId> {
        let mut links = self.broken_links(now, image);
        let has = |id, impairment| {
            image
                .broker(id)
                .is_some_and(|broker| broker.impairment == Some(impairment))
        };
        let was_blamed = |id| has(id, Impairment::LinkBroken);
        // A hand-over ends the wait of producers, so the blame stays while the link is broken.
        links.retain(|(link, _)| link.iter().copied().any(was_blamed) || producers_wait(*link, image));
        let (mut blamed, mut suspect_count) = (BTreeSet::new(), 0);
        loop {
            // For each broker: the links that have been broken for long enough, and all.
            let mut counts = BTreeMap::<BrokerId, (usize, usize)>::new();
            for (link, age) in &links {
                let is_certain = *age >= self.timeout * 2 || link.iter().copied().any(was_blamed);
                for end in link {
                    let (certain, all) = counts.entry(*end).or_default();
                    (*certain, *all) = (*certain + usize::from(is_certain), *all + 1);
                }
            }
            let worst = counts.into_iter().max_by_key(|&(id, (certain, all))| {
                (
                    has(id, Impairment::DiskStalled),
                    certain,
                    was_blamed(id),
                    all,
                    id != controller,
                )
            });
            let Some((suspect, (certain, _))) = worst else {
                break;
            };
            links.retain(|(link, _)| !link.contains(&suspect));
            blamed.extend((certain > 0).then_some(suspect));
            suspect_count += 1;
        }
        let brokers = self
            .current(now)
            .filter(|(_, known)| !known.is_dedicated_controller);
        if suspect_count * 2 > brokers.count() {
            blamed.retain(|id| was_blamed(*id));
        }
        blamed
    }

    /// Each with the time for which both ends have sent heartbeats since it broke. A broker that is silent may still serve its clients,
    /// so only the end of its session takes its partitions (invariant 14).
    fn broken_links(&self, now: Instant, image: &ClusterImage) -> Vec<(Link, Duration)> {
        let active = image
            .active_brokers()
            .filter_map(|broker| Some((broker.id, self.report_of(now, broker)?)));
        let active: BTreeMap<BrokerId, &Reporter> = active.lean_collect();
        let mut links = Vec::new();
        for (id, follower) in &active {
            for (other, since) in &follower.unreachable {
                let Some(leader) = active.get(other) else { continue };
                let since = follower.steady_since.max(leader.steady_since).max(*since);
                links.push((
                    [*id, *other],
                    follower.heard_at.min(leader.heard_at).saturating_since(since),
                ));
            }
        }
        links
    }
}

impl Verdict<'_> {
    /// Whether it affects fewer log directories than the broker's present impairment.
    fn is_narrower(&self) -> bool {
        let before = &self.broker.full_log_dirs;
        self.impairment == Some(Impairment::DiskFull)
            && self.broker.impairment.is_some()
            && (before.is_empty() || before.len() > self.full_log_dirs.len())
    }
}

impl Reporter {
    /// Whether the broker keeps an impairment for which there is no evidence any more.
    fn is_held(&mut self, now: Instant, verdict: &Verdict<'_>) -> bool {
        let was_impaired = verdict.broker.impairment.is_some();
        if verdict.impairment.is_none() || verdict.is_narrower() {
            // A new controller knows nothing of the past.
            return was_impaired
                && now.saturating_since(*self.last_evidence.get_or_insert(now)) < self.hold.max(HOLD_MIN);
        }
        let pause = self.last_evidence.replace(now).map(|at| now.saturating_since(at));
        self.hold = match pause {
            // Without a pause, the store has rejected the last verdict.
            Some(pause) if was_impaired || pause < HOLD_MIN => self.hold,
            Some(pause) if pause < RELAPSE_WINDOW => (self.hold * 2).clamp(HOLD_MIN, HOLD_MAX),
            Some(_) | None => HOLD_MIN,
        };
        false
    }
}

/// Whether the follower is in the ISR of one of the leader's partitions, or that ISR is too small for `acks=all`.
fn producers_wait([follower, leader]: Link, image: &ClusterImage) -> bool {
    image.partitions_of(follower).any(|(_, _, partition)| {
        // The metadata lists such replicas only while the ISR is too small.
        let is_too_small =
            !partition.eligible_leader_replicas.is_empty() || !partition.last_known_elr.is_empty();
        partition.leader == Some(leader) && (partition.isr.contains(&follower) || is_too_small)
    })
}

fn follow<K: Copy + Ord>(since: &mut BTreeMap<K, Instant>, reported: &[K], now: Instant) {
    *since = reported
        .iter()
        .map(|key| (*key, since.get(key).copied().unwrap_or(now)))
        .lean_collect();
}
