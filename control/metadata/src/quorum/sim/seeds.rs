//! Random schedules of the quorum.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Duration;

use reactor::sim::seeds::{self, Report, Simulation, Violation};

use super::world::{World, hard};
use crate::quorum::planted::{Bug, plant};

const SAFE_AND_LIVE: &str = "the quorum keeps its committed records, and recovers";

/// Each seed runs a plan of any kind, and then a harsh one.
struct Quorum;

#[derive(Debug, Default)]
struct Figures {
    elections: usize,
    committed: i64,
}

impl Simulation for Quorum {
    type Figures = Figures;
    type Bug = Bug;
    const NAME: &'static str = "quorum";
    const SEEDS: u64 = 3_000;
    const SHORT_SEEDS: u64 = 200;
    /// One takes some milliseconds.
    const SEED_MAX: Duration = Duration::from_secs(300);

    fn command() -> String {
        "cargo test --lib nothing_committed_is_ever_lost -- --nocapture".to_owned()
    }

    fn bugs() -> Vec<Bug> {
        Bug::ALL.to_vec()
    }

    fn run(seed: u64, bug: Option<Bug>, is_traced: bool) -> Report<Figures> {
        plant(bug);
        let mut report = Report::<Figures>::default();
        let mut hasher = DefaultHasher::new();
        for plan in [None, Some(hard(seed))] {
            let mut world = World::new(seed, plan);
            world.trace = is_traced.then(Vec::new);
            report.violation = match catch_unwind(AssertUnwindSafe(|| world.run())) {
                Ok(outcome) => outcome.err().map(|text| Violation {
                    invariant: SAFE_AND_LIVE,
                    text,
                }),
                Err(panic) => Some(Violation::of_panic(&*panic)),
            };
            report.figures.elections += world.checker.elections;
            report.figures.committed += world.checker.committed_end.0;
            report.trace.extend(world.trace.take().unwrap_or_default());
            (world.now.as_nanos(), world.described()).hash(&mut hasher);
            if report.violation.is_some() {
                break;
            }
        }
        report.trace_hash = hasher.finish();
        report
    }

    fn print(figures: &[Figures]) {
        let elections: usize = figures.iter().map(|figures| figures.elections).sum();
        let committed: i64 = figures.iter().map(|figures| figures.committed).sum();
        println!("{elections} elections, {committed} records committed");
    }

    fn unreached(figures: &[Figures]) -> Vec<&'static str> {
        let has_worked = |figures: &Figures| figures.elections > 0 && figures.committed > 0;
        match figures.iter().any(has_worked) {
            true => Vec::new(),
            false => vec!["an election and a commit"],
        }
    }
}

/// Breaks in production: the cluster's metadata would differ between brokers, or acknowledged changes would
/// be lost.
#[test]
fn nothing_committed_is_ever_lost_or_changed() -> ExitCode {
    seeds::run::<Quorum>()
}
