//! The handle of a simulated disk, for tests.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use super::config::{Faults, Halt};
use super::directory::{Directory, Entries};
use super::machine::{Counts, Machine};

/// A simulated disk, which survives the runs on it. Clones share the disk. The model is in [the module's
/// documentation](super).
#[derive(Clone)]
pub struct SimDisk(Arc<Mutex<Machine>>);

impl std::fmt::Debug for SimDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SimDisk")
    }
}

impl Default for SimDisk {
    fn default() -> SimDisk {
        SimDisk::new()
    }
}

impl SimDisk {
    /// An empty disk.
    pub fn new() -> SimDisk {
        SimDisk(Arc::new(Mutex::new(Machine::new())))
    }

    pub(super) fn machine(&self) -> MutexGuard<'_, Machine> {
        // ignores a poisoned mutex, so that the disk can be inspected after a panic of the tested program
        self.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    /// An independent copy of the disk in its current state.
    pub fn fork(&self) -> SimDisk {
        SimDisk(Arc::new(Mutex::new(self.machine().clone())))
    }

    /// Frees spare capacity and deleted files, which no process may still use. The disk then takes as much memory as a [fork](Self::fork).
    pub fn shrink_to_fit(&self) {
        let mut machine = self.machine();
        for node in std::mem::take(&mut machine.unlinked) {
            machine.forget_if_unnamed(node);
            if machine.nodes.contains_key(&node) {
                machine.unlinked.insert(node);
            }
        }
        *machine = machine.clone();
    }

    /// Whether the machine has halted, or is about to.
    pub fn is_halted(&self) -> bool {
        self.machine().halted.is_some()
    }

    /// A hash of all operations and their results so far, over all runs.
    pub fn trace_hash(&self) -> u64 {
        self.machine().trace.hash()
    }

    /// Adds an event of the tested program to the trace, such as an acknowledgement or a decision.
    pub fn note(&self, text: &str) {
        let mut machine = self.machine();
        machine.trace.mix_bytes(text.as_bytes());
        let now_ns = machine.now_ns();
        machine
            .trace
            .line(|| format!("{:>10}us -- {text}", now_ns / 1000));
    }

    /// Takes the readable lines of runs with [`super::SimConfig::trace`].
    pub fn take_trace(&self) -> Vec<String> {
        self.machine().trace.take_lines()
    }

    /// Limits the total size of all files; `None`: unlimited. A limit below the current size removes nothing.
    pub fn set_limit(&self, bytes: Option<u64>) {
        self.machine().set_limit(bytes);
    }

    /// Pretends that another program's files take `bytes`. They need no memory.
    pub fn set_foreign_bytes(&self, bytes: u64) {
        self.machine().foreign_bytes = bytes;
    }

    /// From now on, a sync of the whole file system succeeds without any effect, as on FUSE.
    pub fn ignore_syncfs(&self) {
        self.machine().ignores_syncfs = true;
    }

    pub(crate) fn can_sync_all(&self) -> bool {
        !self.machine().ignores_syncfs
    }

    /// The size of the file system.
    pub fn total_bytes(&self) -> u64 {
        self.machine().space().0
    }

    /// Another program takes all free blocks. Files still grow into their last block, into blocks that they have
    /// reserved, and into blocks that are freed later. The next call takes those, too.
    pub fn fill(&self) {
        self.machine().fill();
    }

    /// Gives back what [`SimDisk::fill`] has taken.
    pub fn unfill(&self) {
        self.machine().unfill();
    }

    pub fn used_bytes(&self) -> u64 {
        self.machine().used_bytes()
    }

    /// Changes the probabilities of disk errors until the next run.
    pub fn set_faults(&self, faults: Faults) {
        self.machine().faults = faults;
    }

    /// Halts the running machine immediately.
    pub fn halt(&self, halt: Halt) {
        self.machine().halt(halt);
    }

    /// The operations of this run that changed something or synced, see [`super::HaltAfter`].
    pub fn operations(&self) -> u64 {
        self.machine().operations()
    }

    /// Flips a bit of a file, both on the disk and in the cache. Returns false if the file has no such byte.
    pub fn flip_bit(&self, path: &Path, offset: u64, bit: u8) -> bool {
        let mut machine = self.machine();
        let flipped = machine
            .find(path)
            .and_then(|node| machine.file(node))
            .is_ok_and(|content| content.flip_bit(usize::try_from(offset).unwrap_or(usize::MAX), bit));
        machine.counts.bits_flipped += u64::from(flipped);
        flipped
    }

    pub fn counts(&self) -> Counts {
        self.machine().counts
    }

    /// The messages of all panics, over all runs.
    pub fn panics(&self) -> Vec<String> {
        self.machine().panics.clone()
    }

    /// The cached bytes of a file. `None` if it does not exist. Does not count as an operation.
    pub fn cached(&self, path: &Path) -> Option<Vec<u8>> {
        let mut machine = self.machine();
        let node = machine.find(path).ok()?;
        Some(machine.file(node).ok()?.cached().to_vec())
    }

    /// The durable bytes of a file, which survive a power cut. Does not count as an operation.
    pub fn durable(&self, path: &Path) -> Option<Vec<u8>> {
        let mut machine = self.machine();
        let node = machine.find(path).ok()?;
        Some(machine.file(node).ok()?.durable().to_vec())
    }

    /// The names in a directory. Does not count as an operation.
    pub fn names(&self, path: &Path) -> Vec<String> {
        self.names_of(path, Directory::cached)
    }

    /// The names in a directory that are on the disk. Does not count as an operation.
    pub fn durable_names(&self, path: &Path) -> Vec<String> {
        self.names_of(path, Directory::durable)
    }

    fn names_of(&self, path: &Path, entries: fn(&Directory) -> &Entries) -> Vec<String> {
        let mut machine = self.machine();
        let Ok(node) = machine.find(path) else {
            return Vec::new();
        };
        machine
            .directory(node)
            .map(|directory| entries(directory).keys().cloned().collect())
            .unwrap_or_default()
    }
}
