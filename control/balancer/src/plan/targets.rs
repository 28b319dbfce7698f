//! Chooses the broker for a replica that has to move, or for an additional one.

use std::cmp::Reverse;

use config::BalanceGoal;

use super::draft::{Draft, Slot};
use crate::goal::{fill_percent, is_required};
use crate::layout::{Availability, Cooldown, Mobility};
use crate::obstacle::Cause;

/// The brokers that could take one replica.
#[derive(Default)]
pub(super) struct Targets {
    /// The best place, and the partition's number of racks with it.
    pub best: Option<(Slot, usize)>,
    /// Why each other broker cannot take it now, and the partition's number of racks with that broker.
    pub refusals: Vec<(Cause, usize)>,
}

impl Targets {
    /// Without any target, the cause that ends soonest.
    pub fn cause(&self) -> Cause {
        let causes = self.refusals.iter().map(|(cause, _)| *cause);
        let soonest = causes.max_by_key(|cause| (cause.is_transient(), *cause == Cause::NoRoom, *cause));
        soonest.unwrap_or(Cause::TooFewBrokers)
    }
}

impl Draft<'_> {
    /// Compares the brokers for the replica at `position`, which may be behind the last one. The most racks come first, then the best
    /// rack for the leader, then the balance. In a tie, the lowest id wins.
    pub fn targets(&self, at: usize, position: usize, goal: BalanceGoal) -> Targets {
        let (partition, slots) = (self.partition(at), &self.slots[at]);
        let reads = slots.get(position).map_or(0.0, |slot| slot.reads);
        let mut part = self.cost_model.following(at, partition, reads);
        if position == 0 {
            part = part.leading(self.cost_model.leading(at, partition, slots.len()));
        }
        let rack_count = self.rack_count(self.hosts_of(at));
        let present_rank = slots.first().map(|leader| self.rank(partition, leader.host));
        let (mut targets, mut best) = (Targets::default(), None);
        for host in 0..self.hosts.len() {
            if !self.hosts[host].is_member()
                || self.position_of(at, host).is_some()
                || self.home_on(at, host).is_some()
            {
                continue;
            }
            let hosts = self.hosts_with(at, position, host);
            let racks = self.rack_count(hosts.clone());
            let rank = hosts.map(|host| self.rank(partition, host)).min();
            let admitted = match !is_required(goal) && (racks < rack_count || rank > present_rank) {
                true => Err(Cause::WouldLoseRack),
                false => self.admit(at, host, goal),
            };
            match admitted {
                Ok(directory) => {
                    let merit = Some((racks, Reverse(rank), -self.cost_model.cost_of(host, &part, 1.0)));
                    if merit > best {
                        best = merit;
                        targets.best = Some((
                            Slot {
                                host,
                                directory,
                                reads,
                            },
                            racks,
                        ));
                    }
                }
                Err(cause) => targets.refusals.push((cause, racks)),
            }
        }
        targets
    }

    /// The log directory in which `host` can take a replica now. `None` if its directories are unknown.
    pub fn admit(&self, at: usize, host: usize, goal: BalanceGoal) -> Result<Option<usize>, Cause> {
        match self.hosts[host].availability {
            _ if !self.hosts[host].is_member() => return Err(Cause::TooFewBrokers),
            Availability::Open => {}
            Availability::Lagging if is_required(goal) => {}
            Availability::InCooldown => return Err(Cause::TargetsInCooldown),
            Availability::Silent => return Err(Cause::NoReport),
            Availability::Lagging | Availability::Down if !is_required(goal) => return Err(Cause::NotStable),
            Availability::Lagging | Availability::Down | Availability::Cordoned | Availability::Dead => {
                return Err(Cause::TooFewBrokers);
            }
        }
        if self.disks.of(host).is_empty() {
            return Ok(None);
        }
        let emptiest = self
            .disks
            .emptiest(host, self.partition(at), self.fill_percent(goal));
        emptiest.map(Some).ok_or(Cause::NoRoom)
    }

    pub fn fill_percent(&self, goal: BalanceGoal) -> f64 {
        fill_percent(
            self.goal
                .balancer_goals
                .as_ref()
                .map_or(100, |balancer_goals| balancer_goals.disk_percent),
            goal,
        )
    }

    /// Whether a goal that is not required may change the partition at all.
    pub fn may_change(&self, at: usize) -> bool {
        let partition = self.partition(at);
        partition.mobility != Mobility::Fixed
            && partition.cooldown != Cooldown::Pinned
            && partition.lost.is_empty()
    }

    /// Whether a goal that is not required may give the partition a new broker.
    pub fn may_reassign(&self, at: usize) -> bool {
        self.may_change(at) && self.inner_moves(at).next().is_none()
    }
}
