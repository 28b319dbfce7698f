//! The scheduler of a world.

use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use super::thread::Thread;
use super::{Ended, World};
use crate::clock::Instant;
use crate::core;
use crate::run::fire_timers;
use crate::sim::config::Halt;
use crate::sim::net::{HostId, ProcessId};

/// There were too many polls, because some task never waits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stuck {
    /// The thread that ran last.
    pub thread: String,
}

impl fmt::Display for Stuck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "too many polls, the last ones of {}", self.thread)
    }
}

impl std::error::Error for Stuck {}

/// Polls of one thread before another one may run.
const BURST_MAX: usize = 4;

/// The state of all threads at one time.
#[derive(Default)]
struct ThreadReadiness {
    runnable: Vec<usize>,
    /// The earliest time at which another thread can run.
    next_ns: Option<u64>,
}

impl World {
    pub fn run_for(&self, duration: Duration) -> Result<(), Stuck> {
        self.run_until(self.now() + duration)
    }

    /// Runs the world until `deadline`.
    ///
    /// # Errors
    /// If the world exceeds its maximum number of polls.
    pub fn run_until(&self, deadline: Instant) -> Result<(), Stuck> {
        self.run_while(deadline, || true).map(|_| ())
    }

    /// Runs until the process has ended. Returns false if it still runs at `deadline`.
    pub fn run_until_ended(&self, process: ProcessId, deadline: Instant) -> Result<bool, Stuck> {
        self.run_while(deadline, || self.is_running(process))?;
        Ok(!self.is_running(process))
    }

    /// Runs while `goes_on` returns true. Returns false if `goes_on` ended the run, true at `deadline`.
    pub fn run_while(&self, deadline: Instant, goes_on: impl Fn() -> bool) -> Result<bool, Stuck> {
        let deadline_ns = deadline.as_nanos();
        let mut readiness = ThreadReadiness::default();
        while goes_on() {
            self.net.deliver_until(self.now_ns.get());
            self.poll_readiness(&mut readiness);
            if !readiness.runnable.is_empty() {
                let next = self.chance.borrow_mut().index(readiness.runnable.len());
                self.run_thread(readiness.runnable[next])?;
                continue;
            }
            let next_ns = match (readiness.next_ns, self.net.next_event_ns()) {
                (Some(a), Some(b)) => Some(a.min(b)),
                (a, b) => a.or(b),
            };
            match next_ns {
                Some(next_ns) if next_ns <= deadline_ns => {
                    self.now_ns.set(next_ns.max(self.now_ns.get()));
                }
                Some(_) | None => {
                    self.now_ns.set(deadline_ns.max(self.now_ns.get()));
                    self.net.pass_until(self.now_ns.get());
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn poll_readiness(&self, readiness: &mut ThreadReadiness) {
        readiness.runnable.clear();
        readiness.next_ns = None;
        let now_ns = self.now_ns.get();
        let hosts = self.hosts.borrow();
        let processes = self.processes.borrow();
        for (index, thread) in self.threads.borrow().iter().enumerate() {
            let context = &thread.context;
            if processes
                .get(&context.process)
                .is_none_or(|process| process.is_paused)
            {
                continue;
            }
            let wanted_ns = if thread.core.is_ready() || thread.core.remote.is_pending() {
                now_ns
            } else {
                match thread.core.timers.borrow().first() {
                    Some(first) => first.as_nanos(),
                    None => continue,
                }
            };
            let host = &hosts[context.host.0];
            let blocked_by = thread.blocked_by.get();
            let unblocked_ns = blocked_by.map_or(0, |requests| host.disk.machine().completion_ns(requests));
            let possible_ns = wanted_ns.max(host.busy_until_ns).max(unblocked_ns);
            if possible_ns <= now_ns {
                readiness.runnable.push(index);
            } else {
                readiness.next_ns = Some(
                    readiness
                        .next_ns
                        .map_or(possible_ns, |next| next.min(possible_ns)),
                );
            }
        }
    }

    fn run_thread(&self, index: usize) -> Result<(), Stuck> {
        let thread = self.threads.borrow()[index].clone();
        let (process, host) = (thread.context.process, thread.context.host);
        let boot = self.processes.borrow()[&process].boot;
        let disk = self.disk(host);
        disk.machine().enter(boot, self.now_ns.get());
        let (polls, is_done) = poll_some(&thread);
        let halted = {
            let mut machine = disk.machine();
            machine.spend_ns(polls * self.config.poll_ns);
            self.hosts.borrow_mut()[host.0].busy_until_ns = machine.now_ns();
            thread.blocked_by.set(machine.take_blocking_requests());
            machine.halted
        };
        self.polls.set(self.polls.get() + polls);
        self.adopt(&thread.context.started_threads);
        match halted {
            Some(halt) => self.halt(host, process, halt),
            None if is_done && thread.is_first => {
                let how = match thread.panic_text() {
                    None => Ended::Returned,
                    Some(text) => Ended::Panicked(text),
                };
                self.end_process(process, how);
            }
            None if is_done => {
                self.threads
                    .borrow_mut()
                    .retain(|other| !Rc::ptr_eq(other, &thread));
                thread.end();
            }
            None => {}
        }
        if self.polls.get() > self.config.polls_max {
            let thread = thread.core.name.clone();
            return Err(Stuck { thread });
        }
        Ok(())
    }

    fn halt(&self, host: HostId, process: ProcessId, halt: Halt) {
        match halt {
            Halt::Kill => self.kill(process),
            Halt::PowerCut => self.power_cut(host),
        }
    }
}

/// Returns the number of polls, and whether the main future is done.
fn poll_some(thread: &Thread) -> (u64, bool) {
    let core = &thread.core;
    let Some(driver) = core.driver.sim() else {
        return (0, false);
    };
    let Some(entered) = core::enter(core) else {
        return (0, false);
    };
    core.drain_remote();
    fire_timers(core);
    let mut polls = 0;
    let mut is_done = false;
    for _ in 0..BURST_MAX {
        core.turn.begin();
        core.with_ready(|ready| driver.shuffle(ready));
        if !core.poll_next(&mut || is_done = thread.poll_main()) {
            break;
        }
        polls += 1;
        let is_blocked = driver.disk().machine().blocking_request_count > 0;
        if is_done || is_blocked || driver.halted().is_some() {
            break;
        }
    }
    drop(entered);
    (polls, is_done)
}
