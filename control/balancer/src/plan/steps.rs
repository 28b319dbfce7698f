//! Finds the best step of one partition for a rebalance.
//!
//! A step's gain is the drop in the cost of the [`super::cost_model`], less its price. The price is that of the difference from the
//! present assignment. So a step that sends a planned replica elsewhere is free, and one that takes it back is refunded.

use config::BalanceGoal;

use super::cost_model::{BYTES, LEADERS, REPLICAS};
use super::draft::{Draft, Slot};
use crate::layout::Availability;
use crate::planted::{self, Bug};

#[derive(Debug, Clone, Copy)]
pub(super) struct Step {
    pub gain: f64,
    pub at: usize,
    /// A position, and the replica that takes it.
    pub replacement: Option<(usize, Slot)>,
    /// The position of the new leader.
    pub leader: usize,
}

/// The steps to consider.
#[derive(Clone, Copy)]
pub(super) struct Options<'a> {
    pub may_copy: bool,
    pub may_lead: bool,
    /// For each host. A step needs a reason on one of its two brokers.
    pub reasons: &'a [Reason],
    /// Open brokers that may get a replica.
    pub targets: &'a [usize],
    pub gain_min: f64,
}

/// The steps that a broker's deviations justify.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Reason {
    pub to_copy: bool,
    pub to_lead: bool,
}

/// The balancer's price for copying a broker's share of bytes. Between two brokers, the gain equals it at deviations of 5 %.
const COPY_PRICE: f64 = 0.2;
/// The price for copying a broker's share of replicas, whatever their size, and for changing its share of leaders.
const STEP_PRICE: f64 = 0.02;

/// Finds the best step of one partition.
struct StepFinder<'d, 'a> {
    draft: &'d Draft<'a>,
    options: Options<'d>,
    slots: &'d [Slot],
    /// The leader's load on top of a follower's.
    leading: (f64, f64),
    copy_price: f64,
    lead_price: f64,
    /// Has the least gain until a step is found.
    best: Step,
}

/// A replica that may leave.
struct Source {
    position: usize,
    /// The cost of a step, but for the target's part: if the target follows, with the position of the leader, and if it leads.
    if_follows: Option<(f64, usize)>,
    if_leads: Option<f64>,
    is_justified: bool,
    /// No other replica is in its rack, so its successor must also have a rack of its own.
    is_alone: bool,
}

impl StepFinder<'_, '_> {
    /// The price of giving `host` the leadership.
    fn price_of_leader(&self, host: usize) -> f64 {
        let home = self.draft.homes[self.best.at][0].host;
        self.lead_price * (f64::from(host != home) - f64::from(self.slots[0].host != home))
    }

    fn price_of_replica(&self, host: usize) -> f64 {
        self.copy_price * f64::from(self.draft.home_on(self.best.at, host).is_none())
    }

    /// Returns the cost of the leader's demotion, and the follower whose promotion costs least, with that cost.
    fn try_leaders(&mut self) -> (f64, Option<(f64, usize)>) {
        let (draft, at, first) = (self.draft, self.best.at, self.slots[0].host);
        let partition = draft.partition(at);
        let leadership = draft
            .cost_model
            .following(at, partition, 0.0)
            .leadership(self.leading);
        let (demotion, rank) = (
            draft.cost_model.cost_of(first, &leadership, -1.0),
            draft.rank(partition, first),
        );
        let mut successor: Option<(f64, usize)> = None;
        for (leader, slot) in self.slots.iter().enumerate().skip(1) {
            if !draft.is_open(slot.host) || draft.rank(partition, slot.host) > rank {
                continue;
            }
            let promotion =
                draft.cost_model.cost_of(slot.host, &leadership, 1.0) + self.price_of_leader(slot.host);
            if successor.is_none_or(|(least, _)| promotion < least) {
                successor = Some((promotion, leader));
            }
            let (gain, reasons) = (-demotion - promotion, self.options.reasons);
            if gain > self.best.gain && (reasons[first].to_lead || reasons[slot.host].to_lead) {
                self.best = Step {
                    gain,
                    leader,
                    ..self.best
                };
            }
        }
        (demotion, successor)
    }

    /// `leaders` is the result of `try_leaders`, if the leader may change.
    fn try_copies(&mut self, leaders: Option<(f64, Option<(f64, usize)>)>) {
        let (draft, at, slots, reasons) = (self.draft, self.best.at, self.slots, self.options.reasons);
        let (partition, leading) = (draft.partition(at), self.leading);
        let costs = |host: usize, reads: f64, sign: f64| {
            let follower = draft.cost_model.following(at, partition, reads);
            (
                draft.cost_model.cost_of(host, &follower, sign),
                draft.cost_model.cost_of(host, &follower.leading(leading), sign),
            )
        };
        let is_small = draft.cost_model.following(at, partition, 0.0).whole[REPLICAS] >= 1.0;
        let has_reason = |host: usize| reasons[host].to_copy || (is_small && reasons[host].to_lead);
        let sources = slots
            .iter()
            .enumerate()
            .filter(|(_, slot)| draft.hosts[slot.host].has_share());
        let sources = sources.map(|(position, slot)| {
            let (as_follower, as_leader) = costs(slot.host, slot.reads, -1.0);
            let cost = if position == 0 { as_leader } else { as_follower } - self.price_of_replica(slot.host);
            let (if_follows, if_leads) = match position {
                0 => (
                    leaders
                        .and_then(|(_, successor)| successor)
                        .map(|(promotion, successor)| (cost + promotion, successor)),
                    Some(cost),
                ),
                _ => (Some((cost, 0)), leaders.map(|(demotion, _)| cost + demotion)),
            };
            Source {
                position,
                if_follows,
                if_leads,
                is_justified: has_reason(slot.host),
                is_alone: self.rack_mates(slot.host).is_some_and(|(count, _)| count == 1)
                    && !planted::is(Bug::RacksIgnored),
            }
        });
        let sources: Vec<Source> = sources.collect();
        let is_any_justified = sources.iter().any(|source| source.is_justified);
        for host in self.options.targets {
            let (host, is_justified) = (*host, has_reason(*host));
            if !(is_justified || is_any_justified) || draft.position_of(at, host).is_some() {
                continue;
            }
            let mates = self.rack_mates(host);
            // The costs on the target depend on the source only through its consumers.
            let mut arrival: Option<(f64, (f64, f64))> = None;
            for source in &sources {
                let is_alone = matches!(mates, Some((count, last)) if count == 0 || (count == 1 && last == source.position));
                if !(is_justified || source.is_justified) || (source.is_alone && !is_alone) {
                    continue;
                }
                let reads = slots[source.position].reads;
                let (as_follower, as_leader) = match arrival {
                    Some((known, costs)) if known == reads => costs,
                    _ => {
                        let ((as_follower, as_leader), price) =
                            (costs(host, reads, 1.0), self.price_of_replica(host));
                        arrival
                            .insert((
                                reads,
                                (
                                    as_follower + price,
                                    as_leader + price + self.price_of_leader(host),
                                ),
                            ))
                            .1
                    }
                };
                if let Some((cost, leader)) = source.if_follows {
                    self.offer(cost + as_follower, source.position, host, leader);
                }
                if let Some(cost) = source.if_leads {
                    self.offer(cost + as_leader, source.position, host, source.position);
                }
            }
        }
    }

    /// The number of replicas in the rack of `host`, and the position of the last one. `None` if it has no rack.
    fn rack_mates(&self, host: usize) -> Option<(usize, usize)> {
        let (rack, mut mates) = (self.draft.hosts[host].rack?, (0, 0));
        for (position, slot) in self.slots.iter().enumerate() {
            if matches!(self.draft.hosts[slot.host].rack, Some(own) if own == rack) {
                mates = (mates.0 + 1, position);
            }
        }
        Some(mates)
    }

    #[inline]
    fn offer(&mut self, cost: f64, position: usize, host: usize, leader: usize) {
        if -cost > self.best.gain
            && let Some(slot) = self.draft.arrival(self.best.at, position, host, leader)
        {
            (self.best.gain, self.best.replacement, self.best.leader) =
                (-cost, Some((position, slot)), leader);
        }
    }
}

impl Draft<'_> {
    pub fn best_step(&self, at: usize, options: Options<'_>) -> Option<Step> {
        let (partition, slots) = (self.partition(at), &self.slots[at]);
        let may_lead = options.may_lead && self.hosts[slots.first()?.host].has_share();
        let (copy_price, lead_price) = self.prices(partition.bytes);
        let mut finder = StepFinder {
            draft: self,
            options,
            slots,
            leading: self.cost_model.leading(at, partition, slots.len()),
            copy_price,
            lead_price,
            best: Step {
                gain: options.gain_min,
                at,
                replacement: None,
                leader: 0,
            },
        };
        let leaders = may_lead.then(|| finder.try_leaders());
        if options.may_copy {
            finder.try_copies(leaders);
        }
        (finder.best.gain > options.gain_min).then_some(finder.best)
    }

    /// The prices of a copy and of another leader. A command pays only so much that it changes no leader in a tie.
    fn prices(&self, bytes: u64) -> (f64, f64) {
        let means = &self.cost_model.means;
        match self.goal.balancer_goals {
            Some(_) => (
                COPY_PRICE * bytes as f64 / means[BYTES] + STEP_PRICE / means[REPLICAS],
                STEP_PRICE / means[LEADERS],
            ),
            None => (0.0, 1e-9),
        }
    }

    pub fn changes_leaders(&self) -> bool {
        self.goal
            .balancer_goals
            .as_ref()
            .is_none_or(|balancer_goals| balancer_goals.changes_leaders)
    }

    pub fn is_open(&self, host: usize) -> bool {
        self.hosts[host].availability == Availability::Open && self.hosts[host].has_share()
    }

    /// The replica on `host` that can replace the one at `position`, if the racks that should lead and the room allow it.
    fn arrival(&self, at: usize, position: usize, host: usize, leader: usize) -> Option<Slot> {
        let (partition, slots) = (self.partition(at), &self.slots[at]);
        let (rank, best_rank) = (self.rank(partition, host), self.rank(partition, slots[0].host));
        // The controller prefers the best rack, whatever the order says.
        let keeps_rank = if leader == position {
            rank <= best_rank
        } else {
            rank >= best_rank
        };
        if !keeps_rank {
            return None;
        }
        let directory = match self.home_on(at, host) {
            // Another goal may have taken the replica from there.
            Some(_) if self.goals[at].is_some_and(|goal| goal != BalanceGoal::ReplicationFactor) => {
                return None;
            }
            // Through another position, the partition would get a new order and so a new leader.
            Some(_)
                if !self.changes_leaders()
                    && self.homes[at].get(position).is_none_or(|home| home.host != host) =>
            {
                return None;
            }
            Some(home) => home.directory,
            None => self.admit(at, host, BalanceGoal::Load).ok()?,
        };
        Some(Slot {
            host,
            directory,
            ..slots[position]
        })
    }

    /// Returns the earlier slots.
    pub fn take(&mut self, step: &Step) -> Vec<Slot> {
        let mut slots = self.slots[step.at].clone();
        if let Some((position, slot)) = step.replacement {
            slots[position] = slot;
        }
        slots.swap(0, step.leader);
        self.assign(step.at, slots)
    }
}
