//! Many simulated hosts in one world, with one seed and one clock, on one real thread.
//!
//! A host has a [`SimDisk`], the address 10.0.0.n, its own wall clock, and processes. A process has a main future,
//! which runs as under [`crate::run`], and the threads that it starts with [`crate::thread`]. Each thread has its own
//! tasks, timers and random numbers. A test advances the clock with [`World::run_until`], and causes faults in between.
//! During a task only one fault can happen: the halt at a disk operation ([`World::halt_after`]).
//!
//! A host has one processor. The work of its threads takes time, which also passes on the other hosts. The module `net`
//! has the rules of the network. Only one process per host may use the disk's locks and direct writes. Other processes
//! are for clients.

mod config;
mod context;
mod faults;
mod process;
mod schedule;
mod thread;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use super::disk::SimDisk;
use super::net::{HostId, Net, NetCounts, ProcessId};
use super::trace::Trace;
use crate::chance::Chance;
use crate::clock::Instant;
use process::Process;
use thread::Thread;

pub use config::WorldConfig;
pub(crate) use context::ProcessContext;
pub use process::Ended;
pub use schedule::Stuck;
pub(crate) use thread::{SimThread, start_thread};

/// A set of simulated hosts, see the module's documentation. Dropping it kills all running processes.
pub struct World {
    config: WorldConfig,
    chance: RefCell<Chance>,
    net: Rc<Net>,
    hosts: RefCell<Vec<Host>>,
    processes: RefCell<BTreeMap<ProcessId, Process>>,
    next_process: Cell<u64>,
    threads: RefCell<Vec<Rc<Thread>>>,
    now_ns: Cell<u64>,
    polls: Cell<u64>,
}

struct Host {
    name: String,
    disk: SimDisk,
    faults: super::config::Faults,
    latency: super::config::Latency,
    /// The processor is busy until this time.
    busy_until_ns: u64,
}

impl World {
    /// An empty world.
    ///
    /// # Panics
    /// If this thread already runs a reactor.
    pub fn new(config: WorldConfig) -> World {
        assert!(
            !crate::core::is_entered(),
            "a world has a thread of the real machine to itself"
        );
        let mut trace = Trace::default();
        trace.is_readable = config.trace;
        World {
            config,
            chance: RefCell::new(Chance::new(config.seed)),
            net: Rc::new(Net::new(config.net, config.seed ^ NET_SEED, trace)),
            hosts: RefCell::default(),
            processes: RefCell::default(),
            next_process: Cell::new(0),
            threads: RefCell::default(),
            now_ns: Cell::new(START_NS),
            polls: Cell::new(0),
        }
    }

    /// Adds a host with an empty disk, powered on. Other hosts reach it by name or address.
    pub fn add_host(&self, name: &str) -> HostId {
        let disk = SimDisk::new();
        {
            let mut machine = disk.machine();
            machine.trace = self.net.sibling_trace();
            machine.advance_to(self.now_ns.get());
        }
        self.hosts.borrow_mut().push(Host {
            name: name.to_owned(),
            disk,
            faults: self.config.faults,
            latency: self.config.latency,
            busy_until_ns: 0,
        });
        self.net.add_host(name)
    }

    pub fn now(&self) -> Instant {
        Instant::from_nanos(self.now_ns.get())
    }

    pub fn disk(&self, host: HostId) -> SimDisk {
        self.hosts.borrow()[host.0].disk.clone()
    }

    /// Random numbers for the test, from the same seed.
    pub fn random_u64(&self) -> u64 {
        self.chance.borrow_mut().next_u64()
    }

    pub fn net_counts(&self) -> NetCounts {
        self.net.counts()
    }

    pub fn polls(&self) -> u64 {
        self.polls.get()
    }

    /// Adds an event of the test or of a tested program to the trace.
    pub fn note(&self, text: &str) {
        self.net.note(text);
    }

    /// A hash of all events on the network and all disks.
    pub fn trace_hash(&self) -> u64 {
        let mut whole = Trace::default();
        whole.mix(self.net.trace_hash());
        whole.mix(self.polls.get());
        for host in &*self.hosts.borrow() {
            whole.mix(host.disk.trace_hash());
        }
        whole.hash()
    }

    /// Takes the readable lines of a world with [`WorldConfig::trace`], in the order of events.
    pub fn take_trace(&self) -> Vec<String> {
        let mut lines = self.net.take_lines();
        for host in &*self.hosts.borrow() {
            let own = host.disk.machine().trace.take_numbered_lines();
            lines.extend(
                own.into_iter()
                    .map(|(number, line)| (number, format!("{line} @{}", host.name))),
            );
        }
        lines.sort_by_key(|(number, _)| *number);
        lines.into_iter().map(|(_, line)| line).collect()
    }

    /// The messages of all panics, with the host's name.
    pub fn panics(&self) -> Vec<String> {
        let hosts = self.hosts.borrow();
        let of = |host: &Host| {
            let panics = host.disk.panics();
            let named = panics.into_iter().map(|text| format!("{}: {text}", host.name));
            named.collect::<Vec<_>>()
        };
        hosts.iter().flat_map(of).collect()
    }
}

impl Drop for World {
    fn drop(&mut self) {
        let running: Vec<ProcessId> = self.processes.borrow().keys().copied().collect();
        for process in running {
            self.kill(process);
        }
    }
}

/// Gives the network other random numbers than the world.
const NET_SEED: u64 = 0x6e65_7477_6f72_6b21;
/// Not zero, so that no code can rely on a clock that starts at zero.
const START_NS: u64 = 1_000_000_000;

#[cfg(test)]
mod tests;
