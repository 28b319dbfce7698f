//! The simulation must find every planted bug.

use std::fmt;
use std::process::ExitCode;

use balancer::planted as planner;
use coordinator::planted as coordinators;
use engine::planted as broker;
use metadata::quorum::planted as quorum;
use mirror::planted as mirrors;
use reactor::sim::seeds;
use registry::planted as schemas;
use tiered::planted as remote;

use crate::balance::{Balance, MoveRate};
use crate::checkpoint::Checkpoint;
use crate::controllers::{Controllers, UnreachableController};
use crate::costs::{SlowLink, UnequalShards};
use crate::damage::{AbsentFiles, Damage, DamagedOffsets, RepairRetry};
use crate::faults::Faults;
use crate::groups::Groups;
use crate::harm::LeaderChanges;
use crate::identity::{
    BlindBroker, BlindLeader, ControllerCopy, LateWitness, OutdatedCopy, SecondProcess, VoterCopy,
    WrongAddress,
};
use crate::late_fetch::LateFetch;
use crate::liveness::Liveness;
use crate::lone_coordinator::LoneCoordinator;
use crate::may_stop::MayStop;
use crate::mirror::Mirror;
use crate::predecessor::Predecessor;
use crate::promises::{DeposedCoordinator, HungElection, UnansweredJoin};
use crate::restore::Restore;
use crate::same_answers::{Absence, Clocks, LastCopy};
use crate::scenario::{Scenario, Simulated};
use crate::schema_registry::Registry;
use crate::shares::Shares;
use crate::store_move::{StoreMistakes, StoreMove};
use crate::tiering::{LongOutage, Tiered};
use crate::transactions::Transactions;

/// The simulation must find each bug within this number of seeds.
const SEEDS_MAX: u64 = 1_000;
/// Three times all episodes. A seed takes seconds.
const BALANCE_SEEDS_MAX: u64 = 24;

/// Bugs of the quorum that this simulation must find, too. The quorum's own simulation finds all of them. The others need schedules that
/// occur here once in thousands of seeds.
const OF_QUORUM: &[quorum::Bug] = &[quorum::Bug::UngrantedVoteCounts];

/// Bugs of the storage engine that clients of a cluster can observe.
const OF_ENGINE: &[broker::Bug] = &[
    broker::Bug::AcknowledgeBeforeSync,
    broker::Bug::CrcSkippedInRecovery,
    broker::Bug::DuplicateNotCommitted,
];

/// Lists of bugs that the tests of `engine` and `metadata` go through.
const OF_OTHER_TESTS: (&[&[broker::Bug]], &[&[quorum::Bug]]) = (
    &[
        broker::Bug::OF_ENGINE,
        broker::Bug::OF_DISK_SCHEDULES,
        broker::Bug::OF_TRANSACTION_SCHEDULES,
        broker::Bug::OF_REPLICA_SCHEDULES,
        broker::Bug::OF_CONTROLLER_SCHEDULES,
        broker::Bug::OF_ELECTION_SCHEDULES,
    ],
    &[quorum::Bug::OF_QUORUM, quorum::Bug::OF_HOST],
);

/// Lists of bugs that the tests of `balancer` go through.
const OF_PLANNER_TESTS: &[&[planner::Bug]] = &[planner::Bug::OF_PLANNER, planner::Bug::OF_STEERING];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Planted {
    Balancer(planner::Bug),
    Broker(broker::Bug),
    Coordinator(coordinators::Bug),
    Mirror(mirrors::Bug),
    Quorum(quorum::Bug),
    Registry(schemas::Bug),
    Tiered(remote::Bug),
}

impl fmt::Debug for Planted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Planted::Balancer(bug) => bug.fmt(f),
            Planted::Broker(bug) => bug.fmt(f),
            Planted::Coordinator(bug) => bug.fmt(f),
            Planted::Mirror(bug) => bug.fmt(f),
            Planted::Quorum(bug) => write!(f, "Quorum{bug:?}"),
            Planted::Registry(bug) => bug.fmt(f),
            Planted::Tiered(bug) => bug.fmt(f),
        }
    }
}

impl Planted {
    pub fn all() -> Vec<Planted> {
        let brokers = broker::Bug::ALL.iter().copied().map(Planted::Broker);
        let coordinators = coordinators::Bug::ALL.iter().copied().map(Planted::Coordinator);
        let quorum = quorum::Bug::ALL.iter().copied().map(Planted::Quorum);
        let tiered = remote::Bug::ALL.iter().copied().map(Planted::Tiered);
        let registry = schemas::Bug::ALL.iter().copied().map(Planted::Registry);
        let mirrors = mirrors::Bug::ALL.iter().copied().map(Planted::Mirror);
        let balancer = planner::Bug::ALL.iter().copied().map(Planted::Balancer);
        let bugs = brokers.chain(coordinators).chain(quorum).chain(balancer);
        bugs.chain(registry).chain(tiered).chain(mirrors).collect()
    }

    /// Activates the bug on this thread.
    pub fn plant(self) {
        match self {
            Planted::Balancer(bug) => planner::plant(Some(bug)),
            Planted::Broker(bug) => broker::plant(Some(bug)),
            Planted::Coordinator(bug) => coordinators::plant(Some(bug)),
            Planted::Mirror(bug) => mirrors::plant(Some(bug)),
            Planted::Quorum(bug) => quorum::plant(Some(bug)),
            Planted::Registry(bug) => schemas::plant(Some(bug)),
            Planted::Tiered(bug) => remote::plant(Some(bug)),
        }
    }
}

/// Bugs that a scenario has to find.
struct Hunt {
    bugs: Vec<Planted>,
    run: fn(&[Planted], u64) -> ExitCode,
}

impl Hunt {
    fn of<S: Scenario>(brokers: &[&[broker::Bug]], coordinators: &[coordinators::Bug]) -> Hunt {
        let brokers = brokers.iter().copied().flatten().copied().map(Planted::Broker);
        let coordinators = coordinators.iter().copied().map(Planted::Coordinator);
        Hunt {
            bugs: brokers.chain(coordinators).collect(),
            run: seeds::hunt::<Simulated<S>>,
        }
    }

    fn and(mut self, tiered: &[remote::Bug]) -> Hunt {
        self.bugs.extend(tiered.iter().copied().map(Planted::Tiered));
        self
    }
}

fn of_controllers() -> Hunt {
    let mut hunt = Hunt::of::<Controllers>(&[], &[]);
    hunt.bugs
        .extend(quorum::Bug::OF_CONTROLLERS.iter().copied().map(Planted::Quorum));
    hunt
}

fn of_registry() -> Hunt {
    let mut hunt = Hunt::of::<Registry>(&[], &[]);
    let lists = [schemas::Bug::OF_REGISTRY, schemas::Bug::OF_COMPACTION].concat();
    hunt.bugs.extend(lists.into_iter().map(Planted::Registry));
    hunt
}

fn of_mirror() -> Hunt {
    let mut hunt = Hunt::of::<Mirror>(&[broker::Bug::OF_MIRROR_REPLICA], &[]);
    let rules = mirrors::Bug::OF_MIRROR.iter().copied();
    hunt.bugs.extend(rules.map(Planted::Mirror));
    hunt
}

fn of_balance() -> Hunt {
    let mut hunt = Hunt::of::<Balance>(&[broker::Bug::OF_BALANCE], &[]);
    let rules = planner::Bug::OF_CLUSTERS.iter().copied();
    hunt.bugs.extend(rules.map(Planted::Balancer));
    hunt.run = |bugs, _| seeds::hunt::<Simulated<Balance>>(bugs, BALANCE_SEEDS_MAX);
    hunt
}

/// A hunt whose first seed must find `bugs`. The gate does not run this schedule, because a move or a repair
/// that never ends takes long to show.
fn long_schedule<S: Scenario>(bugs: &[broker::Bug]) -> Hunt {
    let mut hunt = Hunt::of::<S>(&[bugs], &[]);
    hunt.run = |bugs, _| seeds::hunt::<Simulated<S>>(bugs, 1);
    hunt
}

fn schedules() -> [Hunt; 23] {
    [
        Hunt::of::<LateFetch>(&[broker::Bug::OF_LATE_FETCH], &[]),
        Hunt::of::<Predecessor>(&[broker::Bug::OF_PREDECESSOR], &[]),
        Hunt::of::<LoneCoordinator>(&[broker::Bug::OF_LONE_COORDINATOR], &[]),
        Hunt::of::<DeposedCoordinator>(&[broker::Bug::OF_DEPOSED_COORDINATOR], &[]),
        Hunt::of::<UnansweredJoin>(&[broker::Bug::OF_UNANSWERED_JOIN], &[]),
        Hunt::of::<HungElection>(&[broker::Bug::OF_HUNG_ELECTION], &[]),
        Hunt::of::<Clocks>(&[broker::Bug::OF_CLOCKS], &[]),
        Hunt::of::<Absence>(&[broker::Bug::OF_ABSENCE], &[]),
        Hunt::of::<AbsentFiles>(&[broker::Bug::OF_ABSENT_FILES], &[]),
        Hunt::of::<LastCopy>(&[broker::Bug::OF_LAST_COPY], &[]),
        Hunt::of::<SecondProcess>(&[broker::Bug::OF_SECOND_PROCESS], &[]),
        Hunt::of::<BlindLeader>(&[broker::Bug::OF_BLIND_LEADER], &[]),
        Hunt::of::<BlindBroker>(&[broker::Bug::OF_BLIND_BROKER], &[]),
        Hunt::of::<ControllerCopy>(&[broker::Bug::OF_CONTROLLER_COPY], &[]),
        Hunt::of::<VoterCopy>(&[broker::Bug::OF_VOTER_COPY], &[]),
        Hunt::of::<OutdatedCopy>(&[broker::Bug::OF_OUTDATED_COPY], &[]),
        Hunt::of::<WrongAddress>(&[broker::Bug::OF_WRONG_ADDRESS], &[]),
        Hunt::of::<LateWitness>(&[broker::Bug::OF_LATE_WITNESS], &[]),
        Hunt::of::<SlowLink>(&[broker::Bug::OF_SLOW_LINK], &[]),
        Hunt::of::<UnequalShards>(&[broker::Bug::OF_UNEQUAL_SHARDS], &[]),
        Hunt::of::<LeaderChanges>(&[broker::Bug::OF_LEADER_CHANGES], &[]),
        Hunt::of::<UnreachableController>(&[broker::Bug::OF_UNREACHABLE_CONTROLLER], &[]),
        Hunt::of::<Checkpoint>(&[&[broker::Bug::CheckpointWithoutSync]], &[]),
    ]
}

fn hunts() -> Vec<Hunt> {
    let mut faults = Hunt::of::<Faults>(&[broker::Bug::OF_CLUSTERS, OF_ENGINE], &[]);
    faults.bugs.extend(OF_QUORUM.iter().copied().map(Planted::Quorum));
    let searches = [
        faults,
        of_controllers(),
        of_registry(),
        of_mirror(),
        of_balance(),
        long_schedule::<MoveRate>(broker::Bug::OF_MOVE_RATE),
        long_schedule::<RepairRetry>(broker::Bug::OF_REPAIR_RETRY),
        long_schedule::<DamagedOffsets>(broker::Bug::OF_DAMAGED_OFFSETS),
        Hunt::of::<Liveness>(&[broker::Bug::OF_LIVENESS], &[]),
        Hunt::of::<MayStop>(&[broker::Bug::OF_MAY_STOP], &[]),
        Hunt::of::<StoreMove>(&[broker::Bug::OF_STORE_MOVE], &[]),
        Hunt::of::<StoreMistakes>(&[broker::Bug::OF_STORE_MISTAKES], &[]),
        Hunt::of::<Damage>(&[broker::Bug::OF_DAMAGE], &[]),
        Hunt::of::<Tiered>(&[broker::Bug::OF_TIERED], &[]).and(remote::Bug::OF_TIERED),
        Hunt::of::<LongOutage>(&[], &[]).and(remote::Bug::OF_OUTAGE),
        Hunt::of::<Restore>(&[], &[]).and(remote::Bug::OF_RESTORE),
        Hunt::of::<Transactions>(
            &[broker::Bug::OF_TRANSACTIONS],
            coordinators::Bug::OF_TRANSACTIONS,
        ),
        Hunt::of::<Groups>(&[broker::Bug::OF_GROUPS], &[]),
        Hunt::of::<Shares>(
            &[broker::Bug::OF_SHARE_GROUPS],
            coordinators::Bug::OF_SHARE_GROUPS,
        ),
    ];
    searches.into_iter().chain(schedules()).collect()
}

/// Searches for all bugs, or for the one that `BUG=Name` selects.
pub fn hunt_all() -> ExitCode {
    let hunts = hunts();
    if let Some(bug) = seeds::asked_bug::<Simulated<Faults>>() {
        let scenario = hunts.iter().position(|hunt| hunt.bugs.contains(&bug));
        return (hunts[scenario.unwrap_or(0)].run)(&[bug], SEEDS_MAX);
    }
    crate::joined(hunts.iter().map(|hunt| (hunt.run)(&hunt.bugs, SEEDS_MAX)))
}

/// A directed scenario needs no search: its first seed must find its bugs.
pub fn run_schedules() -> ExitCode {
    crate::joined(schedules().iter().map(|hunt| (hunt.run)(&hunt.bugs, 1)))
}

/// A bug that no test switches on proves nothing. This test sees the bugs of all crates.
pub fn check_claims() -> ExitCode {
    let (brokers, quorum) = OF_OTHER_TESTS;
    let mut claimed: Vec<Planted> = hunts().into_iter().flat_map(|hunt| hunt.bugs).collect();
    claimed.extend(brokers.concat().into_iter().map(Planted::Broker));
    claimed.extend(quorum.concat().into_iter().map(Planted::Quorum));
    claimed.extend(OF_PLANNER_TESTS.concat().into_iter().map(Planted::Balancer));
    let mut unclaimed = Planted::all();
    unclaimed.retain(|bug| !claimed.contains(bug));
    if unclaimed.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("no hunt and no schedule plants {unclaimed:?}");
    ExitCode::FAILURE
}
