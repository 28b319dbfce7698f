//! The search for seeds that find planted bugs. It proves that a simulation can fail.

use std::process::ExitCode;
use std::time::Instant;

use super::runner::{report_failure, run_many};
use super::selection::{asked_bug, number};
use super::simulation::{Simulation, Violation, run_seed};

/// Plants each bug in turn, or only the one that `BUG` names, and searches from seed 0 for the first seed that fails.
/// The variable `SEEDS` limits the seeds per bug.
pub fn hunt<S: Simulation>(bugs: &[S::Bug], seeds_max: u64) -> ExitCode {
    let seeds_max = number("SEEDS").unwrap_or(seeds_max);
    let bugs = asked_bug::<S>().map_or_else(|| bugs.to_vec(), |bug| vec![bug]);
    let mut found = 0;
    for bug in &bugs {
        let began = Instant::now();
        let outcome = find::<S>(*bug, seeds_max);
        let took = began.elapsed();
        match outcome {
            Hunted::Found(seed, violation) => {
                println!("{bug:?}: found by seed {seed} in {took:.1?}: {violation}");
                found += 1;
            }
            Hunted::FailsWithoutBug(seed, violation) => {
                println!("{bug:?}: NOT FOUND, because seed {seed} also fails without it");
                report_failure::<S>(seed, None, &violation);
            }
            Hunted::Missed => println!("{bug:?}: NOT FOUND in {seeds_max} seeds, {took:.1?}"),
        }
    }
    println!("{}: {found} of {} found", S::NAME, bugs.len());
    match found == bugs.len() {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Hunted {
    Found(u64, Violation),
    FailsWithoutBug(u64, Violation),
    Missed,
}

pub(super) fn find<S: Simulation>(bug: S::Bug, seeds_max: u64) -> Hunted {
    let failed = run_many::<S>(0..seeds_max, Some(bug), 1).failed;
    let Some((seed, with_bug)) = failed.into_iter().next() else {
        return Hunted::Missed;
    };
    match run_seed::<S>(seed, None, false).violation {
        None => Hunted::Found(seed, with_bug),
        Some(violation) => Hunted::FailsWithoutBug(seed, violation),
    }
}
