//! Configuration of a world.

use crate::sim::config::{Faults, Latency};
use crate::sim::net::NetConfig;

#[derive(Clone, Copy, Debug)]
pub struct WorldConfig {
    pub seed: u64,
    pub net: NetConfig,
    /// Faults of the hosts' disks, until [`World::set_faults`](super::World::set_faults) changes them.
    pub faults: Faults,
    pub latency: Latency,
    /// Keep readable traces.
    pub trace: bool,
    /// Number of polls, over all tasks, after which the world counts as stuck.
    pub polls_max: u64,
    /// Processor time of one poll.
    pub poll_ns: u64,
}

impl WorldConfig {
    /// A healthy world.
    pub fn new(seed: u64) -> WorldConfig {
        WorldConfig {
            seed,
            net: NetConfig::default(),
            faults: Faults::default(),
            latency: Latency::default(),
            trace: false,
            polls_max: 50_000_000,
            poll_ns: 2_000,
        }
    }
}
