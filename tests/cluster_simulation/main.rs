//! Simulates whole clusters from one seed: real brokers with stores, clients and faults, on simulated machines.
//! `docs/internals/simulations.md` describes its use.
//!
//! Read in this order: `scenario` runs a seed, `faults` is the largest scenario, `plan` chooses its parameters, `cluster` starts machines
//! and brokers, `nemesis` causes faults. `producer` and `reader` are the clients, `model` checks the responses that they receive,
//! `invariants` names the rules.

mod access;
mod balance;
mod checkpoint;
mod cluster;
mod damage;
mod faults;
mod first_requests;
mod flapping;
mod full_disk;
mod full_store;
mod groups;
mod invariants;
mod isolation;
mod late_fetch;
mod logs;
mod metadata;
mod mirror;
mod model;
mod nemesis;
mod plan;
mod planted;
mod predecessor;
mod producer;
mod reader;
mod repeatable;
mod replicas;
mod requests;
mod restarts;
mod restore;
mod scenario;
mod schema_registry;
mod share_history;
mod share_member;
mod share_session;
mod shares;
mod steps;
mod suspension;
mod takeover;
mod tiering;
mod transactional_producer;
mod transactions;

use std::process::ExitCode;

use reactor::sim::seeds;

use crate::scenario::{Entry, Scenario};

static SCENARIOS: [Entry; 23] = [
    Entry::of::<first_requests::FirstRequests>(),
    Entry::of::<late_fetch::LateFetch>(),
    Entry::of::<predecessor::Predecessor>(),
    Entry::of::<checkpoint::Checkpoint>(),
    Entry::of::<suspension::Suspension>(),
    Entry::of::<takeover::Takeover>(),
    Entry::of::<restarts::Restarts>(),
    Entry::of::<isolation::Isolations>(),
    Entry::of::<transactions::Transactions>(),
    Entry::of::<groups::Groups>(),
    Entry::of::<shares::Shares>(),
    Entry::of::<schema_registry::Registry>(),
    Entry::of::<full_store::FullStore>(),
    Entry::of::<full_disk::FullDisk>(),
    Entry::of::<tiering::LongOutage>(),
    Entry::of::<tiering::Tiered>(),
    Entry::of::<restore::Restore>(),
    Entry::of::<mirror::Mirror>(),
    Entry::of::<balance::MoveRate>(),
    Entry::of::<balance::Balance>(),
    Entry::of::<damage::RepairRetry>(),
    Entry::of::<damage::Damage>(),
    Entry::of::<faults::Faults>(),
];

/// Names of the other simulations in `tests/found-seeds.txt`.
const OTHER_SIMULATIONS: [&str; 2] = ["engine", "quorum"];

fn main() -> ExitCode {
    std::panic::set_hook(Box::new(|_| {})); // the violation reports the panic with its seed
    let word = std::env::args().skip(1).find(|word| !word.starts_with('-'));
    match word.as_deref() {
        None => run_all(|_| true),
        // `faults` takes the most time, so the gate runs it apart from the others.
        Some("except-faults") => run_all(|scenario| scenario.name != faults::Faults::NAME),
        Some("planted") => planted::hunt_all(),
        Some("flapping") => {
            let seed = std::env::var("SEED").ok().and_then(|text| text.parse().ok());
            flapping::measure(seed.unwrap_or(1));
            ExitCode::SUCCESS
        }
        Some(word) => match scenario_named(word) {
            Some(scenario) => (scenario.run)(),
            None => {
                let names = SCENARIOS.each_ref().map(|scenario| scenario.name);
                eprintln!(
                    "unknown scenario \"{word}\": expected except-faults, planted, flapping or one of {names:?}"
                );
                ExitCode::FAILURE
            }
        },
    }
}

fn scenario_named(name: &str) -> Option<&'static Entry> {
    SCENARIOS.iter().find(|scenario| scenario.name == name)
}

fn run_all(is_wanted: fn(&&Entry) -> bool) -> ExitCode {
    let checks = [
        check_found_seeds,
        planted::check_claims,
        planted::run_schedules,
        planted::hunt_in_registry,
    ];
    let scenarios = SCENARIOS.iter().filter(is_wanted).map(|scenario| scenario.run);
    joined(checks.into_iter().chain(scenarios).map(|run| run()))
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
