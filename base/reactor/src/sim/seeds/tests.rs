use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::hunt::{Hunted, find};
use super::runner::run_many;
use super::selection::parse_found;
use super::*;

const BROKEN: u64 = 40;
const PANICS: u64 = 41;
const DIFFERS: u64 = 51;
const ENDLESS: u64 = 52;

/// A scenario whose bug is a number: the first seed that fails with it. That seed is slow, so that later ones
/// fail earlier.
struct Toy<const SEED_MAX_MS: u64>;
type LongTimeout = Toy<600_000>;

impl<const SEED_MAX_MS: u64> Simulation for Toy<SEED_MAX_MS> {
    type Figures = ();
    type Bug = u64;
    const NAME: &'static str = "toy";
    const SEEDS: u64 = 0;
    const SEED_MAX: Duration = Duration::from_millis(SEED_MAX_MS);

    fn command() -> String {
        String::new()
    }

    fn bugs() -> Vec<u64> {
        Vec::new()
    }

    fn run(seed: u64, bug: Option<u64>, _: bool) -> Report<()> {
        static RUNS: AtomicU64 = AtomicU64::new(0);
        let mut report = Report::default();
        match seed {
            PANICS => panic!("out of bounds"),
            DIFFERS => report.trace_hash = RUNS.fetch_add(1, Ordering::Relaxed),
            ENDLESS => loop {
                std::thread::park();
            },
            _ if bug == Some(seed) => std::thread::sleep(Duration::from_millis(50)),
            _ => {}
        }
        report.violation = (seed == BROKEN || bug.is_some_and(|first| seed >= first)).then(lost);
        report
    }

    fn print(_: &[()]) {}
}

fn lost() -> Violation {
    Violation {
        invariant: "nothing is lost",
        text: String::new(),
    }
}

#[test]
fn a_hunt_names_the_lowest_seed() {
    assert_eq!(find::<LongTimeout>(7, 30), Hunted::Found(7, lost()));
    assert_eq!(find::<LongTimeout>(30, 30), Hunted::Missed);
}

/// Breaks in production: a real bug that only a hunt meets would stay unknown.
#[test]
fn a_hunt_reports_a_seed_that_fails_without_the_bug() {
    assert_eq!(
        find::<LongTimeout>(45, 49),
        Hunted::FailsWithoutBug(BROKEN, lost())
    );
}

#[test]
fn panics_differing_runs_and_endless_seeds_are_failures() {
    let invariants = |failed: Vec<(u64, Violation)>| -> Vec<_> {
        let failed = failed.into_iter();
        failed.map(|(seed, found)| (seed, found.invariant)).collect()
    };
    let failed = run_many::<LongTimeout>(PANICS..=DIFFERS, None, 10).failed;
    assert_eq!(failed[0].1.text, "out of bounds");
    assert_eq!(invariants(failed), [(PANICS, NO_PANIC), (DIFFERS, DETERMINISM)]);
    let failed = run_many::<Toy<10>>(ENDLESS..=ENDLESS, None, 10).failed;
    assert_eq!(invariants(failed), [(ENDLESS, ENDING)]);
}

/// A line that is skipped would be a regression test that never runs.
#[test]
fn found_seeds_have_a_name_and_a_number() {
    let found = parse_found("# why\n\nengine 7 # torn tail\n shares\t9223372036854775807\n");
    let expected = vec![("engine".to_owned(), 7), ("shares".to_owned(), (1 << 63) - 1)];
    assert_eq!(found, Ok(expected));
    for line in ["engine", "engine seven", "engine -7", "engine 7 8"] {
        let why = parse_found(&format!("engine 1\n{line}")).unwrap_err();
        assert!(why.starts_with("line 2: "), "{why}");
    }
}
