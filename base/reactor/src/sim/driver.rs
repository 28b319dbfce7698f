//! The simulation's driver for the reactor.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use super::config::Halt;
use super::disk::SimDisk;
use super::net::{Net, ProcessId};
use super::world::ProcessContext;
use crate::chance::Chance;
use crate::clock::Instant;
use crate::core;
use crate::slab::Key;

pub(crate) struct Driver {
    disk: SimDisk,
    /// Random numbers for the program and for the order of its tasks. The disk has its own.
    chance: RefCell<Chance>,
    /// Set in a [`World`](super::World). Without it the machine has no network.
    context: Option<ProcessContext>,
}

/// The disk of this thread's simulated machine, if there is one.
pub(crate) fn current_disk() -> Option<SimDisk> {
    core::with(|core| core.driver.sim().map(|driver| driver.disk.clone())).flatten()
}

/// The context of this thread's process, if it runs in a world.
pub(crate) fn current_context() -> Option<ProcessContext> {
    core::with(|core| core.driver.sim()?.context.clone()).flatten()
}

pub(crate) fn current_net() -> Option<Rc<Net>> {
    current_context().map(|context| context.net)
}

pub(crate) fn current_host_name() -> Option<String> {
    current_context().map(|context| context.net.name_of(context.host))
}

pub(crate) fn current_process() -> Option<ProcessId> {
    current_context().map(|context| context.process)
}

/// Writes a line with the thread's name into the trace of this thread's world. For logs.
pub fn trace_line(line: &str) {
    let named = core::with(|core| {
        let context = core.driver.sim()?.context()?.clone();
        Some((context.net, core.name.clone()))
    });
    if let Some((net, name)) = named.flatten() {
        net.line(|| format!("{name}: {line}"));
    }
}

impl Driver {
    pub(super) fn new(disk: SimDisk, seed: u64) -> Driver {
        Driver {
            disk,
            chance: RefCell::new(Chance::new(!seed)),
            context: None,
        }
    }

    pub(super) fn in_world(disk: SimDisk, seed: u64, context: ProcessContext) -> Driver {
        Driver {
            context: Some(context),
            ..Driver::new(disk, seed)
        }
    }

    pub(super) fn disk(&self) -> &SimDisk {
        &self.disk
    }

    pub(crate) fn context(&self) -> Option<&ProcessContext> {
        self.context.as_ref()
    }

    pub(crate) fn now(&self) -> Instant {
        Instant::from_nanos(self.disk.machine().now_ns())
    }

    pub(crate) fn wall_ms(&self) -> i64 {
        self.disk.machine().wall_ms()
    }

    pub(crate) fn random_u64(&self) -> u64 {
        self.chance.borrow_mut().next_u64()
    }

    /// Moves the clock to `until`, because nothing happens before.
    pub(super) fn jump_to(&self, until: Instant) {
        self.disk.machine().advance_to(until.as_nanos());
    }

    pub(super) fn halted(&self) -> Option<Halt> {
        self.disk.machine().halted
    }

    /// Selects a random ready task as the next one, so that no code can rely on their order.
    pub(super) fn shuffle(&self, ready: &mut VecDeque<Key>) {
        if ready.len() > 1 {
            let next = self.chance.borrow_mut().index(ready.len());
            ready.swap(0, next);
        }
    }

    pub(crate) fn note_panic(&self, text: &str) {
        self.disk.machine().panics.push(text.to_owned());
    }
}
