//! Simulates whole clusters from one seed: real brokers with stores, clients and faults, on simulated machines.
//! `docs/internals/simulations.md` describes its use.
//!
//! Read in this order: `scenario` runs a seed, `faults` is the largest scenario, `plan` chooses its parameters, `cluster` starts machines
//! and brokers, `nemesis` causes faults. `producer` and `reader` are the clients, `model` checks the responses that they receive,
//! `invariants` names the rules.

mod abandoned_shares;
mod access;
mod balance;
mod checkpoint;
mod churn;
mod cluster;
mod controllers;
mod costs;
mod cut_off;
mod damage;
mod faults;
mod first_requests;
mod flapping;
mod floods;
mod follower_stream;
mod full_disk;
mod full_store;
mod groups;
mod harm;
mod heap;
mod identity;
mod invariants;
mod isolation;
mod late_fetch;
mod liveness;
mod log_mover;
mod logs;
mod lone_coordinator;
mod may_stop;
mod member;
mod metadata;
mod mirror;
mod model;
mod nemesis;
mod offsets_steps;
mod plan;
mod planted;
mod predecessor;
mod producer;
mod promises;
mod reader;
mod repeatable;
mod replicas;
mod requests;
mod restarts;
mod restore;
mod same_answers;
mod scenario;
mod schema_registry;
mod share_history;
mod share_member;
mod share_session;
mod shares;
mod stalled_work;
mod steps;
mod store_move;
mod suspension;
mod takeover;
mod tiering;
mod transactional_producer;
mod transactions;

use std::ops::ControlFlow;
use std::process::{Command, ExitCode};
use std::sync::Mutex;

use reactor::sim::seeds::{self, Asked};
use reactor::sync::lock;

use crate::scenario::Entry;

/// The longer ones come last.
static SCENARIOS: [Entry; 67] = [
    Entry::of::<first_requests::FirstRequests>(),
    Entry::of::<late_fetch::LateFetch>(),
    Entry::of::<follower_stream::FollowerStream>(),
    Entry::of::<predecessor::Predecessor>(),
    Entry::of::<lone_coordinator::LoneCoordinator>(),
    Entry::of::<promises::DeposedCoordinator>(),
    Entry::of::<promises::UnansweredJoin>(),
    Entry::of::<promises::HungElection>(),
    Entry::of::<cut_off::CutOff>(),
    Entry::of::<controllers::UnreachableController>(),
    Entry::of::<abandoned_shares::AbandonedShares>(),
    Entry::of::<checkpoint::Checkpoint>(),
    Entry::of::<costs::SlowDirectory>(),
    Entry::of::<costs::DirectoryMoves>(),
    Entry::of::<costs::BusyNeighbour>(),
    Entry::of::<costs::ReturningFollower>(),
    Entry::of::<costs::DistantReplicas>(),
    Entry::of::<costs::SlowLink>(),
    Entry::of::<same_answers::Clocks>(),
    Entry::of::<same_answers::LastCopy>(),
    Entry::of::<same_answers::Absence>(),
    Entry::of::<identity::SecondProcess>(),
    Entry::of::<identity::BlindLeader>(),
    Entry::of::<identity::BlindBroker>(),
    Entry::of::<identity::ControllerCopy>(),
    Entry::of::<identity::VoterCopy>(),
    Entry::of::<identity::OutdatedCopy>(),
    Entry::of::<identity::WrongAddress>(),
    Entry::of::<identity::LateWitness>(),
    Entry::of::<identity::RestoredVoters>(),
    Entry::of::<suspension::Suspension>(),
    Entry::of::<stalled_work::StalledWork>(),
    Entry::of::<takeover::Takeover>(),
    Entry::of::<restarts::Restarts>(),
    Entry::of::<may_stop::MayStop>(),
    Entry::of::<harm::TwoElections>(),
    Entry::of::<harm::OrdinaryDay>(),
    Entry::of::<harm::LeaderChanges>(),
    Entry::of::<isolation::Isolations>(),
    Entry::of::<damage::AbsentFiles>(),
    Entry::of::<damage::DamagedOffsets>(),
    Entry::of::<transactions::Transactions>(),
    Entry::of::<groups::Groups>(),
    Entry::of::<shares::Shares>(),
    Entry::of::<schema_registry::Registry>(),
    Entry::of::<churn::Churn>(),
    Entry::of::<floods::Floods>(),
    Entry::of::<store_move::StoreMove>(),
    Entry::of::<store_move::StoreMistakes>(),
    Entry::of::<controllers::Controllers>(),
    Entry::of::<full_store::FullStore>(),
    Entry::of::<full_disk::FullDisk>(),
    Entry::of::<liveness::Liveness>(),
    Entry::of::<tiering::OtherUrl>(),
    Entry::of::<tiering::LongOutage>(),
    Entry::of::<tiering::Tiered>(),
    Entry::of::<restore::Restore>(),
    Entry::of::<costs::UnequalShards>(),
    Entry::of::<costs::ManyShards>(),
    Entry::of::<mirror::MirrorCompaction>(),
    Entry::of::<mirror::Mirror>(),
    Entry::of::<balance::MoveRate>(),
    Entry::of::<balance::Balance>(),
    Entry::of::<damage::ScatteredDamage>(),
    Entry::of::<damage::RepairRetry>(),
    Entry::of::<damage::Damage>(),
    Entry::of::<faults::Faults>(),
];

/// Names of the other simulations in `tests/found-seeds.txt`.
const OTHER_SIMULATIONS: [&str; 2] = ["engine", "quorum"];

fn main() -> ExitCode {
    std::panic::set_hook(Box::new(|_| {})); // the violation reports the panic with its seed
    let word = match seeds::asked() {
        Asked::All => return run_all(),
        Asked::Nothing => return ExitCode::SUCCESS,
        Asked::Named(word) => word,
    };
    match word.as_str() {
        "planted" => planted::hunt_all(),
        "schedules" => planted::run_schedules(),
        "flapping" => {
            let seed = std::env::var("SEED").ok().and_then(|text| text.parse().ok());
            flapping::measure(seed.unwrap_or(1));
            ExitCode::SUCCESS
        }
        word => scenario_named(word).map_or_else(|| unknown(word), |scenario| (scenario.run)()),
    }
}

/// In `cargo test WORD`, the word may name another program's test. A user who chooses seeds has meant a scenario.
fn unknown(word: &str) -> ExitCode {
    let names = SCENARIOS.each_ref().map(|scenario| scenario.name).join(", ");
    println!("0 scenarios: \"{word}\" is none of planted, schedules, flapping, {names}");
    match ["SEED", "SEEDS", "FIRST_SEED"]
        .iter()
        .any(|name| std::env::var_os(name).is_some())
    {
        true => ExitCode::FAILURE,
        false => ExitCode::SUCCESS,
    }
}

fn scenario_named(name: &str) -> Option<&'static Entry> {
    SCENARIOS.iter().find(|scenario| scenario.name == name)
}

/// Scenarios run side by side, because a short pass of one has too few seeds for all cores. Each gets a process, which keeps its output
/// together and measures its CPU time.
fn run_all() -> ExitCode {
    let outcomes = Mutex::new(vec![check_found_seeds(), planted::check_claims()]);
    let program = std::env::current_exe().expect("the path of this program");
    seeds::on_all_cores(SCENARIOS.iter().rev(), |scenario| {
        let output = Command::new(&program)
            .arg(scenario.name)
            .output()
            .expect("this program starts");
        print!(
            "{}",
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat())
        );
        if !output.status.success() {
            println!("FAILED {}: {}", scenario.name, output.status);
            lock(&outcomes).push(ExitCode::FAILURE);
        }
        ControlFlow::Continue(())
    });
    joined(lock(&outcomes).drain(..))
}

/// No simulation would replay a line with an unknown name.
fn check_found_seeds() -> ExitCode {
    let is_known = |name: &str| OTHER_SIMULATIONS.contains(&name) || scenario_named(name).is_some();
    let Some((name, seed)) = seeds::found_seeds().into_iter().find(|(name, _)| !is_known(name)) else {
        return ExitCode::SUCCESS;
    };
    println!("tests/found-seeds.txt: no simulation is called {name}, so seed {seed} never runs");
    ExitCode::FAILURE
}

/// Takes all outcomes, also those after a failure.
fn joined(outcomes: impl Iterator<Item = ExitCode>) -> ExitCode {
    match outcomes.filter(|outcome| *outcome != ExitCode::SUCCESS).count() {
        0 => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}
