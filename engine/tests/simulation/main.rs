//! The storage engine on a simulated machine, against a model of what a log must be. `docs/internals/simulations.md` tells how to use it.
//!
//! In the order of reading: `seed` is one seed from beginning to end, `boot` one life of the process in it, `workload` what
//! the process does, `transactional` its transactions, `model` what its logs must be and `transactions` what is decided in them,
//! `invariants` and `isolation` what is checked, `faults` and `journal_disk` what goes wrong.

mod boot;
mod faults;
mod invariants;
mod isolation;
mod journal_disk;
mod model;
mod seed;
mod transactional;
mod transactions;
mod workload;
mod world;

use std::process::ExitCode;
use std::time::Duration;

use engine::planted::{Bug, plant};
use reactor::sim::seeds::{self, Asked, Report, Simulation};

use crate::world::Figures;

/// A hunt must find each planted bug within this number of seeds.
const HUNTED_SEEDS_MAX: u64 = 5_000;

struct Engine;

impl Simulation for Engine {
    type Figures = Figures;
    type Bug = Bug;
    const NAME: &'static str = "engine";
    const SEEDS: u64 = 2_000;
    const SHORT_SEEDS: u64 = 150;
    /// One takes some 30 ms.
    const SEED_MAX: Duration = Duration::from_secs(300);

    fn command() -> String {
        "cargo test --test simulation".to_owned()
    }

    fn bugs() -> Vec<Bug> {
        Bug::ALL.to_vec()
    }

    fn run(seed: u64, bug: Option<Bug>, is_traced: bool) -> Report<Figures> {
        plant(bug);
        seed::run_seed(seed, is_traced)
    }

    fn print(figures: &[Figures]) {
        world::print_sum(figures);
    }

    fn unreached(figures: &[Figures]) -> Vec<&'static str> {
        world::unreached(figures)
    }
}

fn main() -> ExitCode {
    std::panic::set_hook(Box::new(|_| {})); // a panic is a violation, told with its seed
    match seeds::asked() {
        Asked::Named(word) if word == "planted" => seeds::hunt::<Engine>(Bug::OF_ENGINE, HUNTED_SEEDS_MAX),
        Asked::Named(_) | Asked::Nothing => ExitCode::SUCCESS,
        Asked::All => seeds::run::<Engine>(),
    }
}
