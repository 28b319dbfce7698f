//! Runs the selected seeds on all cores, and reports those that fail.

use std::io::Write;
use std::ops::ControlFlow;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use super::selection::{Selection, asked_bug, number};
use super::simulation::{DETERMINISM, ENDING, Report, Simulation, Violation, run_seed};
use crate::sync::lock;

/// One in this many seeds runs twice. Seed 0 does not, or a short pass of one seed would take twice as long.
const TWICE_EVERY: u64 = 50;

/// Runs the seeds that the variables select.
pub fn run<S: Simulation>() -> ExitCode {
    let bug = asked_bug::<S>();
    let failures_max = number("FAILURES").unwrap_or(1) as usize;
    let cpu_time = || crate::process_usage().map(|usage| usage.cpu).unwrap_or_default();
    let (started, cpu_before) = (Instant::now(), cpu_time());
    let (results, is_fixed) = match Selection::of::<S>() {
        Selection::One(seed) => return replay::<S>(seed, bug),
        Selection::Range(range) => (run_many::<S>(range, bug, failures_max), false),
        Selection::Short(seeds) => (run_many::<S>(seeds.into_iter(), bug, failures_max), false),
        Selection::Fixed(seeds) => (run_many::<S>(seeds.into_iter(), bug, failures_max), true),
    };
    S::print(&results.figures);
    let count = results.figures.len();
    let (time, cpu) = (started.elapsed(), cpu_time().saturating_sub(cpu_before));
    println!(
        "{}: {count} seeds in {time:.1?}, with {cpu:.1?} of CPU time",
        S::NAME
    );
    for (seed, violation) in &results.failed {
        report_failure::<S>(*seed, bug, violation);
    }
    if !results.failed.is_empty() {
        return ExitCode::FAILURE;
    }
    let unreached = S::unreached(&results.figures);
    if is_fixed && !unreached.is_empty() {
        println!("{}: no seed has reached {}", S::NAME, unreached.join(", "));
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn replay<S: Simulation>(seed: u64, bug: Option<S::Bug>) -> ExitCode {
    let report = run_seed::<S>(seed, bug, true);
    for line in &report.trace {
        println!("{line}");
    }
    println!(
        "seed {seed}: trace {:#018x} {:?}",
        report.trace_hash, report.figures
    );
    let Some(violation) = &report.violation else {
        return ExitCode::SUCCESS;
    };
    report_failure::<S>(seed, bug, violation);
    ExitCode::FAILURE
}

pub(super) fn report_failure<S: Simulation>(seed: u64, bug: Option<S::Bug>, violation: &Violation) {
    let (variable, finding) = match bug {
        Some(bug) => (format!("BUG={bug:?} "), String::new()),
        None => (String::new(), format!("finding: {} {seed}\n", S::NAME)),
    };
    let replay = format!("{variable}SEED={seed} {}", S::command());
    // Not `println!`, which the test harness captures. The first line break ends the harness's own line.
    let text = format!("\nseed {seed}: {violation}\n  replay: {replay}\n{finding}");
    let _ = std::io::stdout().write_all(text.as_bytes());
}

pub(super) struct Results<F> {
    pub(super) figures: Vec<F>,
    /// Sorted by seed.
    pub(super) failed: Vec<(u64, Violation)>,
}

pub(super) fn run_many<S: Simulation>(
    seeds: impl Iterator<Item = u64> + Send,
    bug: Option<S::Bug>,
    failures_max: usize,
) -> Results<S::Figures> {
    let results = Mutex::new(Results {
        figures: Vec::new(),
        failed: Vec::new(),
    });
    on_all_cores(seeds, |seed| {
        let report = run_compared::<S>(seed, bug);
        let mut results = lock(&results);
        results.figures.push(report.figures);
        let Some(violation) = report.violation else {
            return ControlFlow::Continue(());
        };
        // A seed that does not end keeps its core.
        let is_last = violation.invariant == ENDING || results.failed.len() + 1 >= failures_max;
        results.failed.push((seed, violation));
        match is_last {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    let mut results = results.into_inner().unwrap_or_else(PoisonError::into_inner);
    results.failed.sort_by_key(|(seed, _)| *seed);
    results
}

/// Runs some seeds twice, and compares both runs.
fn run_compared<S: Simulation>(seed: u64, bug: Option<S::Bug>) -> Report<S::Figures> {
    let mut report = run_seed::<S>(seed, bug, false);
    if report.violation.is_none() && seed % TWICE_EVERY == 1 {
        let again = run_seed::<S>(seed, bug, false).trace_hash;
        if again != report.trace_hash {
            report.violation = Some(Violation {
                invariant: DETERMINISM,
                text: format!("{:#x} and {again:#x}", report.trace_hash),
            });
        }
    }
    report
}

/// Hands out the seeds in their order, until `work` breaks. All seeds before that one still run to their end, so the
/// first failed seed does not depend on the speed of the threads.
pub fn on_all_cores<T>(seeds: impl Iterator<Item = T> + Send, work: impl Fn(T) -> ControlFlow<()> + Sync) {
    let seeds = Mutex::new(Some(seeds));
    let next = || lock(&seeds).as_mut()?.next();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some(seed) = next() {
                    if work(seed).is_break() {
                        *lock(&seeds) = None;
                    }
                }
            });
        }
    });
}
