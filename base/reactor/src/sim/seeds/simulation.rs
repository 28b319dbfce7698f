//! A simulation, and the run of one of its seeds.

use std::fmt::{self, Debug};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// Invariant: the same seed gives the same run.
pub const DETERMINISM: &str = "the same seed is the same run";
/// Invariant: every seed ends. A task that never yields would break it.
pub const ENDING: &str = "every seed ends";
/// Invariant: neither the tested code nor its model panics.
pub const NO_PANIC: &str = "nothing panics";
/// Stack of a seed's thread, which runs whole brokers.
const STACK_BYTES: usize = 16 << 20;

/// A simulation that a seed determines completely.
pub trait Simulation: 'static {
    type Figures: Debug + Default + Send + 'static;
    type Bug: Copy + Debug + Send + Sync + 'static;
    /// The word in `tests/found-seeds.txt` and in findings.
    const NAME: &'static str;
    /// Number of fixed seeds.
    const SEEDS: u64;
    /// Number of those that `cargo test` runs.
    const SHORT_SEEDS: u64 = 1;
    /// Time limit of one seed.
    const SEED_MAX: Duration;

    /// The command that runs this simulation alone.
    fn command() -> String;

    /// The bugs that `BUG` may name.
    fn bugs() -> Vec<Self::Bug>;

    /// Runs a seed on a thread of its own, on which it plants `bug`.
    fn run(seed: u64, bug: Option<Self::Bug>, is_traced: bool) -> Report<Self::Figures>;

    fn print(figures: &[Self::Figures]);

    /// The cases that none of these seeds has reached. The fixed seeds must reach all.
    fn unreached(_figures: &[Self::Figures]) -> Vec<&'static str> {
        Vec::new()
    }
}

/// A named invariant that did not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub invariant: &'static str,
    pub text: String,
}

impl Violation {
    /// Takes the message from the payload of a panic.
    pub fn of_panic(panic: &(dyn std::any::Any + Send)) -> Violation {
        let formatted = panic.downcast_ref::<String>().map(String::as_str);
        let text = formatted.or_else(|| panic.downcast_ref::<&str>().copied());
        Violation {
            invariant: NO_PANIC,
            text: text.unwrap_or("a panic without a message").to_owned(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.text)
    }
}

/// The result of one seed.
#[derive(Default)]
pub struct Report<F> {
    pub violation: Option<Violation>,
    /// Counters of the tested cases, to show that the simulation tests anything.
    pub figures: F,
    pub trace_hash: u64,
    /// Empty unless a trace was requested.
    pub trace: Vec<String>,
}

/// Runs a seed on its own thread, because there the standard library's hash maps start with the same keys. A thread
/// that exceeds the time limit cannot be stopped, and runs until the process ends.
pub(super) fn run_seed<S: Simulation>(seed: u64, bug: Option<S::Bug>, is_traced: bool) -> Report<S::Figures> {
    let (sender, receiver) = mpsc::channel();
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
    let running = thread
        .spawn(move || drop(sender.send(S::run(seed, bug, is_traced))))
        .expect("a thread");
    let violation = match receiver.recv_timeout(S::SEED_MAX) {
        Ok(report) => return report,
        Err(RecvTimeoutError::Timeout) => Violation {
            invariant: ENDING,
            text: format!("not within {:?}", S::SEED_MAX),
        },
        Err(RecvTimeoutError::Disconnected) => {
            Violation::of_panic(&*running.join().expect_err("only a panic prevents the report"))
        }
    };
    Report {
        violation: Some(violation),
        ..Report::default()
    }
}
