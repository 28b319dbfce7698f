//! One seed: a disk, the logs on it and what they must be, and the first thing that was wrong.

use std::cell::{Cell, RefCell};

use engine::journal::JournalConfig;
use reactor::sim::seeds::Violation;
use reactor::sim::{Chance, Faults, SimDisk};

use crate::model::LogModel;

pub struct World {
    pub disk: SimDisk,
    pub logs: Vec<RefCell<LogModel>>,
    /// The journal's configuration and the bytes of a shard's record cache, if there is a journal.
    pub journal: Option<(JournalConfig, u64)>,
    /// Logs reuse their segments, so lives are longer, and what ends a reuse is rarer.
    pub is_reusing: bool,
    chance: RefCell<Chance>,
    violation: RefCell<Option<Violation>>,
    /// Whether this run's disk may fail operations, or is full.
    pub may_fail: Cell<bool>,
    /// The disk faults that are active now.
    pub faults: Cell<Faults>,
    pub may_be_full: Cell<bool>,
    /// Within a run.
    pub is_running: Cell<bool>,
    pub figures: RefCell<Figures>,
}

/// Counters of the situations that the seeds have reached, to prove their coverage.
macro_rules! figures {
    ($($name:ident,)*) => {
        #[derive(Clone, Copy, Debug, Default)]
        pub struct Figures {
            $(pub $name: u64,)*
        }

        /// Prints the sums, and in how many seeds each came up at all.
        pub fn print_sum(figures: &[Figures]) {
            $(
                let sum: u64 = figures.iter().map(|figures| figures.$name).sum();
                let seeds = figures.iter().filter(|figures| figures.$name > 0).count();
                let percent = seeds * 100 / figures.len().max(1);
                println!("{:>21} {sum:>9}  in {percent:>3} % of the seeds", stringify!($name));
            )*
        }

        /// The figures that came up in no seed.
        pub fn unreached(figures: &[Figures]) -> Vec<&'static str> {
            let all = [$((stringify!($name), figures.iter().any(|figures| figures.$name > 0)),)*];
            all.iter().filter(|(_, is_reached)| !is_reached).map(|(name, _)| *name).collect()
        }
    };
}

figures! {
    boots,
    clean_stops,
    appends,
    transactional,
    commits,
    aborts,
    acknowledged,
    duplicates,
    refused_full,
    offline,
    refused_starts,
    truncations,
    compactions,
    retained,
    deletes,
    rolls,
    cuts,
    checkpoints,
    idempotence,
    rotted,
    power_cuts,
    kills,
    sync_errors,
    write_errors,
    read_errors,
    replayed,
    page_cache,
    product_thresholds,
    arena_buffers,
    split_direct_writes,
    writes_behind,
    direct_writes_behind,
    readers_forgotten,
    epochs_of_large_logs,
    checkpoint_portions,
    file_system_syncs,
    segments_reused,
    receipts,
    shared_journals,
    external_journals,
    failed_journal_disks,
    hung_journal_disks,
    lost_journals,
}

impl World {
    pub fn new(seed: u64, logs: Vec<LogModel>, journal: Option<(JournalConfig, u64)>) -> World {
        World {
            disk: SimDisk::new(),
            logs: logs.into_iter().map(RefCell::new).collect(),
            journal,
            is_reusing: false,
            chance: RefCell::new(Chance::new(seed ^ 0x5eed)),
            violation: RefCell::new(None),
            may_fail: Cell::new(false),
            faults: Cell::default(),
            may_be_full: Cell::new(false),
            is_running: Cell::new(false),
            figures: RefCell::default(),
        }
    }

    /// No bit was flipped.
    pub fn is_whole(&self) -> bool {
        !self.logs.iter().any(|log| log.borrow().rotted)
    }

    /// Asks chance; never across an await.
    pub fn chance<T>(&self, f: impl FnOnce(&mut Chance) -> T) -> T {
        f(&mut self.chance.borrow_mut())
    }

    pub fn one_in(&self, n: u64) -> bool {
        self.chance(|chance| chance.below(n) == 0)
    }

    pub fn count(&self, f: impl FnOnce(&mut Figures)) {
        f(&mut self.figures.borrow_mut());
    }

    /// The first violation is the one that is told.
    /// A violation that a process sees while its machine halts does not count.
    pub fn violate(&self, invariant: &'static str, text: impl FnOnce() -> String) {
        if self.is_running.get() && self.disk.is_halted() {
            return;
        }
        let mut violation = self.violation.borrow_mut();
        if violation.is_none() {
            let text = text();
            self.disk.note(&format!("VIOLATION {invariant}: {text}"));
            *violation = Some(Violation { invariant, text });
        }
    }

    pub fn require(&self, holds: bool, invariant: &'static str, text: impl FnOnce() -> String) -> bool {
        if !holds {
            self.violate(invariant, text);
        }
        holds
    }

    pub fn is_violated(&self) -> bool {
        self.violation.borrow().is_some()
    }

    pub fn violation(&self) -> Option<Violation> {
        self.violation.borrow().clone()
    }
}
