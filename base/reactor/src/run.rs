//! Starts a reactor on a thread, and runs its event loop.

use std::future::Future;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::task::{Context, Waker};

use futures_util::future::LocalBoxFuture;

use crate::config::{Backend, BackendChoice, Config};
use crate::core::{self, Core};
use crate::driver::Driver;
use crate::metrics::Counters;
use crate::remote::Remote;
#[cfg(feature = "simulation")]
use crate::sim::{self, SimThread};
use crate::slab::Key;
use crate::sync::Budget;
use crate::task::Header;
use crate::turn::TURN_POLLS_MAX;
use crate::{oneshot, sys, uring};

/// The driver that a [`BackendChoice`] selects on this machine, with the reason.
#[derive(Clone, Debug)]
pub struct Probe {
    pub backend: Backend,
    /// Text for operators: "io_uring works", or the missing feature.
    pub reason: String,
}

/// Selects a driver. Tests io_uring with a small ring that has our flags, and checks the operations that we need.
///
/// # Errors
/// `Unsupported` with the reason, if `choice` is `Uring` and io_uring does not work.
pub fn probe(choice: BackendChoice) -> io::Result<Probe> {
    if core::is_simulated() {
        return Ok(Probe {
            backend: Backend::Sim,
            reason: "this thread is simulated".to_owned(),
        });
    }
    let (backend, reason) = match choice {
        BackendChoice::Epoll => (Backend::Epoll, "configured".to_owned()),
        BackendChoice::Auto | BackendChoice::Uring => match (uring::probe(), choice) {
            (Ok(()), _) => (Backend::Uring, "io_uring works".to_owned()),
            (Err(why), BackendChoice::Uring) => {
                return Err(io::Error::new(io::ErrorKind::Unsupported, why));
            }
            (Err(why), _) => (Backend::Epoll, format!("no io_uring: {why}")),
        },
    };
    Ok(Probe { backend, reason })
}

/// Runs `main` in a new reactor on this thread. After `main` ends, drops all spawned tasks, cancels the requests that
/// are still in the kernel, and returns.
///
/// # Errors
/// If the reactor cannot be built, if this thread already runs one, or if a system call of the event loop fails.
///
/// # Panics
/// If `main` panics, after the same clean-up. Panics of spawned tasks do not end the reactor: [`crate::Task`].
pub fn run<F: Future>(config: Config, main: F) -> io::Result<F::Output> {
    let mut output = None;
    build_and_run(config, Box::pin(async { output = Some(main.await) }))?;
    Ok(output.expect("the reactor ends without an error only after its main future"))
}

/// A thread with a reactor. Dropping the handle detaches the thread.
pub struct ThreadHandle {
    thread: Kind,
    backend: Backend,
    /// Resolves when the thread ends, because the thread then drops the sender.
    end: oneshot::Receiver<()>,
}

enum Kind {
    Os(std::thread::JoinHandle<io::Result<()>>),
    #[cfg(feature = "simulation")]
    Sim(SimThread),
}

impl ThreadHandle {
    /// The driver of the thread's reactor. With [`BackendChoice::Auto`] it can be epoll although [`probe`] selects io_uring.
    pub fn backend(&self) -> Backend {
        self.backend
    }

    /// Blocks until the thread's main future is done, so do not call it on a reactor. A simulated thread cannot be
    /// waited for in this way: the call returns at once, with the result if there is one.
    ///
    /// # Errors
    /// As [`run`], or `Other` if the main future panicked.
    pub fn join(self) -> io::Result<()> {
        match self.thread {
            Kind::Os(thread) => match thread.join() {
                Ok(result) => result,
                Err(_) => Err(panicked()),
            },
            #[cfg(feature = "simulation")]
            Kind::Sim(thread) => match thread.outcome() {
                Some(Err(_)) => Err(panicked()),
                Some(Ok(())) | None => Ok(()),
            },
        }
    }

    /// Like [`ThreadHandle::join`], but does not block the reactor that awaits it.
    pub async fn ended(mut self) -> io::Result<()> {
        // the sender is dropped, never used; after that the thread only returns, so `join` is short
        let _dropped = (&mut self.end).await;
        self.join()
    }

    pub fn is_finished(&self) -> bool {
        match &self.thread {
            Kind::Os(thread) => thread.is_finished(),
            #[cfg(feature = "simulation")]
            Kind::Sim(thread) => thread.outcome().is_some(),
        }
    }
}

fn panicked() -> io::Error {
    io::Error::other("the reactor's main future panicked")
}

/// Starts a thread with a reactor, pinned if `config.core` is set, and runs the future that `main` returns on it.
/// Returns after the reactor is built. On a simulated thread, starts another simulated thread.
///
/// # Errors
/// If the thread or its reactor cannot be built.
pub fn thread<F, Fut>(config: Config, main: F) -> io::Result<ThreadHandle>
where
    F: FnOnce() -> Fut + Send + 'static,
    Fut: Future<Output = ()> + 'static,
{
    start_thread(config, Box::new(|| Box::pin(main())))
}

/// Like [`thread`], for a reactor that only starts and completes disk requests that other reactors wait for. It has this thread's driver,
/// runs on any core, and takes that core from a busy shard at once.
pub fn io_thread<F, Fut>(name: &str, main: F) -> io::Result<ThreadHandle>
where
    F: FnOnce() -> Fut + Send + 'static,
    Fut: Future<Output = ()> + 'static,
{
    let config = Config {
        backend: match current().map(|current| current.backend) {
            Some(Backend::Epoll) => BackendChoice::Epoll,
            _ => BackendChoice::Auto,
        },
        name: name.to_owned(),
        recv_buffer_count: 1,
        ..Config::default()
    };
    thread(config, || {
        if !core::is_simulated() {
            // A seccomp profile may forbid these calls. The thread then only waits longer for a core.
            let _unpinned = sys::thread::unpin();
            let _shortened = sys::thread::set_shortest_slice();
        }
        main()
    })
}

fn start_thread(
    config: Config,
    main: Box<dyn FnOnce() -> LocalBoxFuture<'static, ()> + Send>,
) -> io::Result<ThreadHandle> {
    let tasks_panicked = core::with(|core| core.counters.tasks_panicked.borrow().clone()).unwrap_or_default();
    let main = move || {
        core::current().counters.tasks_panicked.replace(tasks_panicked);
        main()
    };
    #[cfg(feature = "simulation")]
    if let Some(driver) = core::with(|core| core.driver.sim().cloned()).flatten() {
        let (thread, end) = sim::start_thread(&driver, &config.name, async move { main().await })?;
        let thread = Kind::Sim(thread);
        return Ok(ThreadHandle {
            thread,
            backend: Backend::Sim,
            end,
        });
    }
    let (built, wait_built) = mpsc::sync_channel(1);
    let (end_sender, end) = oneshot::channel();
    let mut builder = std::thread::Builder::new().name(config.name.clone());
    if let Some(stack_bytes) = config.stack_bytes {
        builder = builder.stack_size(stack_bytes);
    }
    let thread = builder.spawn(move || {
        let _end_sender: oneshot::Sender<()> = end_sender;
        let core = match build(config) {
            Ok(core) => core,
            Err(e) => {
                let _ = built.send(Err(e));
                return Ok(());
            }
        };
        let _ = built.send(Ok(core.driver.backend()));
        run_on(&core, Box::pin(async move { main().await }))
    })?;
    let thread = Kind::Os(thread);
    match wait_built.recv() {
        Ok(result) => result.map(|backend| ThreadHandle { thread, backend, end }),
        Err(_) => Err(io::Error::other("the thread ended before its reactor was ready")),
    }
}

/// Name and driver of this thread's reactor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Current {
    pub name: String,
    pub backend: Backend,
}

pub fn current() -> Option<Current> {
    core::with(|core| Current {
        name: core.name.clone(),
        backend: core.driver.backend(),
    })
}

fn build(config: Config) -> io::Result<Rc<Core>> {
    if core::is_entered() {
        return Err(io::Error::other("this thread runs a reactor already"));
    }
    if let Some(cpu) = config.core
        && let Err(error) = sys::thread::pin_to(cpu)
    {
        tracing::warn!(reactor = %config.name, cpu, %error, "cannot pin the thread to its CPU, so it runs unpinned");
    }
    crate::signal::ignore_broken_pipe();
    let remote = Arc::new(Remote::new()?);
    let backend = probe(config.backend)?.backend;
    let driver = match Driver::new(backend, remote.clone(), config.recv_buffer_count) {
        Err(error) if backend == Backend::Uring && config.backend == BackendChoice::Auto => {
            // the probe's small ring worked, this larger one did not: too little memory, or a low limit of locked
            // memory
            tracing::warn!(reactor = %config.name, %error, "cannot create an io_uring ring, using epoll");
            Driver::new(Backend::Epoll, remote.clone(), config.recv_buffer_count)?
        }
        other => other?,
    };
    let cold = Budget::new(config.cold_read_bytes);
    Ok(Core::new(config.name, remote, driver, cold))
}

/// Not generic, or the loop would be compiled again for each of the many commands that start a reactor.
fn build_and_run(config: Config, main: LocalBoxFuture<'_, ()>) -> io::Result<()> {
    run_on(&build(config)?, main)
}

fn run_on(core: &Rc<Core>, main: LocalBoxFuture<'_, ()>) -> io::Result<()> {
    let Some(entered) = core::enter(core) else {
        return Err(io::Error::other("this thread runs a reactor already"));
    };
    // The panic is caught because the kernel may still use buffers of tasks. Their requests are cancelled before the
    // panic continues.
    let outcome = {
        let mut main = main; // dropped here, while the reactor still runs
        catch_unwind(AssertUnwindSafe(|| turns(core, main.as_mut())))
    };
    core.drop_tasks();
    core.driver.finish();
    drop(entered);
    match outcome {
        Ok(result) => result,
        Err(panic) => resume_unwind(panic),
    }
}

fn turns(core: &Core, mut future: Pin<&mut (dyn Future<Output = ()> + '_)>) -> io::Result<()> {
    let header = Header::new(Key::NONE, core.remote.clone());
    let waker = Waker::from(header.clone());
    waker.wake_by_ref();
    let mut has_ended = false;
    loop {
        Counters::add(&core.counters.turns, 1);
        core.turn.begin();
        core.drain_remote();
        fire_timers(core);
        for _ in 0..TURN_POLLS_MAX {
            let mut main = || {
                header.begin_poll();
                has_ended = future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready();
            };
            let polled = core.poll_next(&mut main);
            if has_ended {
                return Ok(());
            }
            if !polled || core.turn.is_spent() {
                break;
            }
        }
        if !core.is_ready() && core.remote.try_sleep() {
            let until = core.timers.borrow().first();
            Counters::add(&core.counters.sleeps, 1);
            let slept = core.driver.sleep(until);
            core.remote.awake();
            slept?;
        } else {
            core.driver.turn()?;
        }
    }
}

pub(crate) fn fire_timers(core: &Core) {
    if core.timers.borrow().len() == 0 {
        return;
    }
    let now = core.driver.now();
    loop {
        let due = core.timers.borrow_mut().pop_due(now);
        match due {
            Some(waker) => waker.wake(),
            None => return,
        }
    }
}
