//! Configuration of a simulated run.

/// Probabilities of disk errors, per million operations of that kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    /// Reads that end in EIO.
    pub read_error_ppm: u32,
    /// Writes (and changes of length) that end in EIO.
    pub write_error_ppm: u32,
    /// Syncs of files, directories and file systems that end in EIO, and synced direct writes.
    pub sync_error_ppm: u32,
    /// Whether syncs succeed again after the first one that fails.
    pub is_sync_error_single: bool,
    /// Creations, renames and removals that end in EIO.
    pub directory_error_ppm: u32,
    /// Data that a failed sync lost may stay readable after a restart of the process, as on a machine with free memory.
    /// If false, every restart reads clean data from the disk.
    pub lost_pages_stay: bool,
}

/// How long operations take on the simulated clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Latency {
    pub min_ns: u64,
    pub max_ns: u64,
    /// Operations per million that take `slow_ns` longer.
    pub slow_ppm: u32,
    pub slow_ns: u64,
}

impl Default for Latency {
    /// Approximately an NVMe drive.
    fn default() -> Latency {
        Latency {
            min_ns: 2_000,
            max_ns: 200_000,
            slow_ppm: 1_000,
            slow_ns: 20_000_000,
        }
    }
}

/// How a machine ends unexpectedly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Halt {
    /// Unsynced changes survive, are lost, or are torn.
    PowerCut,
    /// All written data survives.
    Kill,
}

/// Halts the machine in place of operation number `operation` (from 0) of this run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HaltAfter {
    pub halt: Halt,
    pub operation: u64,
}

#[derive(Clone, Copy, Debug)]
pub struct SimConfig {
    pub seed: u64,
    pub faults: Faults,
    pub latency: Latency,
    pub halt_after: Option<HaltAfter>,
    /// Keep a readable trace; see [`super::SimDisk::take_trace`].
    pub trace: bool,
    /// Number of polls after which a run counts as stuck.
    pub polls_max: u64,
}

impl SimConfig {
    /// A healthy machine.
    pub fn new(seed: u64) -> SimConfig {
        SimConfig {
            seed,
            faults: Faults::default(),
            latency: Latency::default(),
            halt_after: None,
            trace: false,
            polls_max: 20_000_000,
        }
    }
}
