//! The fault of a seed, and the brokers that it hits.

use std::time::Duration;

use reactor::sim::Chance;

use super::fault::{Fault, Victim};
use crate::plan::{Plan, StoreKind};

/// The number of low seeds, which enumerate the cases with one victim in one role.
pub const ENUMERATED_SEEDS: u64 = 160;

/// The targets of ringlog with its default settings.
const LEADER_DISK_STALL_MAX: Duration = Duration::from_secs(10);
const FOLLOWER_DISK_STALL_MAX: Duration = Duration::from_secs(5);
const NETWORK_STALL_MAX: Duration = Duration::from_secs(15);

/// Longer than the longest stall plus `replica.lag.time.max.ms`, after which a victim may return and stall the partition again.
const WATCH: Duration = Duration::from_secs(60);
/// Longer than `leader.imbalance.check.interval.seconds`, after which the controller prefers the first replica again.
const LONG_WATCH: Duration = Duration::from_secs(330);
/// The default of `ringlog.store.lease.ms`.
const STORE_LEASE: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub struct Case {
    pub fault: Fault,
    pub role: Role,
    /// The first victim is the controller when the fault begins.
    pub is_controller: bool,
    pub store: StoreKind,
    /// The fault of a second victim, in a cluster of five.
    pub second_fault: Option<Fault>,
    pub shards: usize,
    /// The time for which the producers are watched under the fault.
    pub watch: Duration,
}

/// The role of a victim in its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
    Both,
}

impl Case {
    pub fn of_seed(seed: u64) -> Case {
        let cases = Case::enumerate();
        assert_eq!(cases.len() as u64, ENUMERATED_SEEDS);
        if seed < ENUMERATED_SEEDS {
            return cases[seed as usize];
        }
        let mut chance = Chance::new(seed);
        let case = chance.pick(&cases);
        let has_second = Fault::OF_ONE_HOST.contains(&case.fault) && chance.coin();
        Case {
            role: chance.pick(&[case.role, Role::Both]),
            second_fault: has_second.then(|| chance.pick(&Fault::OF_ONE_HOST)),
            shards: chance.pick(&[1, 2]),
            watch: if chance.below(8) == 0 { LONG_WATCH } else { WATCH },
            ..case
        }
    }

    /// The fault changes fastest, so that the first seeds have one of each.
    fn enumerate() -> Vec<Case> {
        let mut cases = Vec::new();
        for is_controller in [false, true] {
            for role in [Role::Leader, Role::Follower] {
                for store in [StoreKind::Memory, StoreKind::Quorum] {
                    cases.extend(Fault::all().map(|fault| Case {
                        fault,
                        role,
                        is_controller,
                        store,
                        second_fault: None,
                        shards: 1,
                        watch: WATCH,
                    }));
                }
            }
        }
        cases.retain(Case::is_distinct);
        cases
    }

    fn is_distinct(&self) -> bool {
        match self.fault {
            // Without an external store, this is the cut of a host.
            Fault::CutFromBrokers(_) => self.store == StoreKind::Memory,
            Fault::CutFromController(_) => !self.is_controller,
            Fault::BlindSuccessor => self.role == Role::Follower,
            Fault::AllDisksSlow => self.role == Role::Leader,
            _ => true,
        }
    }

    pub fn plan(&self) -> Plan {
        let victim_count = 1 + usize::from(self.second_fault.is_some());
        Plan {
            store: self.store,
            store_lease: STORE_LEASE,
            shards: self.shards,
            // On such disks, a log that closes between any two requests spends longer on reopening than a seed lasts.
            properties: match self.fault {
                Fault::AllDisksSlow => &["ringlog.log.idle.ms=300000"],
                _ => &[],
            },
            ..Plan::quiet(self.broker_count(), victim_count * self.role.orders().len())
        }
    }

    fn broker_count(&self) -> usize {
        match self.fault {
            _ if self.second_fault.is_some() || self.is_cut_from_voters() => 5,
            // The controller needs a broker without a replica.
            Fault::CutFromReplicas(_) => 4,
            _ => 3,
        }
    }

    fn is_cut_from_voters(&self) -> bool {
        self.store == StoreKind::Quorum && matches!(self.fault, Fault::CutFromStore | Fault::BlindSuccessor)
    }

    /// Chooses them so that a majority of the brokers, and of the voters, stays healthy. The voters have the lowest indexes.
    pub fn victims(&self, controller: usize) -> Vec<Victim> {
        let mut healthy: Vec<usize> = (0..self.broker_count())
            .filter(|index| *index != controller)
            .collect();
        let first = match self.fault {
            _ if self.is_controller => controller,
            Fault::CutFromReplicas(_) => healthy.pop().expect("four brokers"),
            _ => healthy.remove(0),
        };
        let second = self
            .second_fault
            .map(|fault| (healthy.pop().expect("five brokers"), fault));
        if self.is_cut_from_voters() {
            // The victim must still reach the other replicas, so they are no voters.
            healthy.reverse();
        }
        if !self.is_controller {
            healthy.push(controller);
        }
        let victim = |(broker, fault)| Victim {
            broker,
            fault,
            peers: [healthy[0], healthy[1]],
            controller,
        };
        std::iter::once((first, self.fault))
            .chain(second)
            .map(victim)
            .collect()
    }

    /// The replicas of each partition, with its leader first.
    pub fn assignment(&self, victims: &[Victim]) -> Vec<[usize; 3]> {
        let mut assignment = Vec::new();
        for victim in victims {
            let brokers = [victim.broker, victim.peers[0], victim.peers[1]];
            assignment.extend(self.role.orders().iter().map(|order| order.map(|at| brokers[at])));
        }
        assignment
    }

    /// The longest stall of a partition that had this leader. The fault of one victim may delay the handling of the other's.
    pub fn stall_max(victims: &[Victim], leader: usize) -> Duration {
        let of_victim = |victim: &Victim| match victim.fault {
            Fault::HungDisk | Fault::SlowDisk | Fault::FullDisk if victim.broker == leader => {
                LEADER_DISK_STALL_MAX
            }
            Fault::HungDisk | Fault::SlowDisk | Fault::FullDisk => FOLLOWER_DISK_STALL_MAX,
            _ => NETWORK_STALL_MAX,
        };
        victims.iter().map(of_victim).max().expect("a victim")
    }
}

impl Role {
    /// The order of the replicas in each partition: 0 is the victim, 1 and 2 are its peers. A victim that follows is the next leader.
    fn orders(self) -> &'static [[usize; 3]] {
        match self {
            Role::Leader => &[[0, 1, 2], [0, 2, 1]],
            Role::Follower => &[[1, 0, 2], [2, 0, 1]],
            Role::Both => &[[0, 1, 2], [0, 2, 1], [1, 0, 2], [2, 0, 1]],
        }
    }
}
