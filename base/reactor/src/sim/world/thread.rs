//! A simulated thread: a reactor that the world polls.

use std::cell::{Cell, RefCell};
use std::future::Future;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use super::context::ProcessContext;
use crate::core::{self, Core};
use crate::driver::Driver as AnyDriver;
use crate::oneshot;
use crate::remote::Remote;
use crate::sim::Driver;
use crate::sim::device_delay::DeviceRequests;
use crate::sim::disk::SimDisk;
use crate::slab::Key;
use crate::sync::Budget;
use crate::task::Header;

type Main = Pin<Box<dyn Future<Output = ()>>>;

pub(crate) struct Thread {
    pub(super) context: ProcessContext,
    pub(super) core: Rc<Core>,
    /// The first thread of its process. The process ends with it.
    pub(super) is_first: bool,
    /// The thread does not run until the disk has completed these.
    pub(super) blocked_by: Cell<Option<DeviceRequests>>,
    main: RefCell<Option<Main>>,
    header: Arc<Header>,
    waker: Waker,
    outcome: Outcome,
    end_sender: Cell<Option<oneshot::Sender<()>>>,
}

/// `None` while the thread runs. The error is the text of a panic.
type Outcome = Arc<Mutex<Option<Result<(), String>>>>;

/// The part of [`crate::ThreadHandle`] for a simulated thread.
pub(crate) struct SimThread(Outcome);

impl SimThread {
    /// `None` while the thread runs.
    pub(crate) fn outcome(&self) -> Option<Result<(), String>> {
        self.0
            .lock()
            .unwrap_or_else(|poisoned| poisoned.into_inner())
            .clone()
    }
}

/// Starts a thread of the current process. The receiver resolves when the thread ends.
pub(crate) fn start_thread(
    driver: &Driver,
    name: &str,
    main: impl Future<Output = ()> + 'static,
) -> io::Result<(SimThread, oneshot::Receiver<()>)> {
    let Some(context) = driver.context() else {
        return Err(crate::driver::sim_only(
            "threads are simulated in a sim::World only",
        ));
    };
    let (end_sender, end) = oneshot::channel();
    let thread = Thread::new(
        driver.disk().clone(),
        driver.random_u64(),
        context.clone(),
        name,
        main,
        Some(end_sender),
    )?;
    let handle = SimThread(thread.outcome.clone());
    context.started_threads.borrow_mut().push(Rc::new(thread));
    Ok((handle, end))
}

impl Thread {
    pub(super) fn new(
        disk: SimDisk,
        seed: u64,
        context: ProcessContext,
        name: &str,
        main: impl Future<Output = ()> + 'static,
        end_sender: Option<oneshot::Sender<()>>,
    ) -> io::Result<Thread> {
        let remote = Arc::new(Remote::new()?);
        let is_first = end_sender.is_none();
        let core = Core::new(
            format!("{}/{name}", context.name),
            remote.clone(),
            AnyDriver::Sim(Rc::new(Driver::in_world(disk, seed, context.clone()))),
            Budget::new(0),
        );
        let header = Header::new(Key::NONE, remote);
        let waker = Waker::from(header.clone());
        waker.wake_by_ref();
        Ok(Thread {
            context,
            core,
            is_first,
            blocked_by: Cell::new(None),
            main: RefCell::new(Some(Box::pin(main))),
            header,
            waker,
            outcome: Arc::default(),
            end_sender: Cell::new(end_sender),
        })
    }

    /// Polls the main future. True if it is done.
    pub(super) fn poll_main(&self) -> bool {
        self.header.begin_poll();
        let Some(mut main) = self.main.borrow_mut().take() else {
            return false;
        };
        let mut context = Context::from_waker(&self.waker);
        let outcome = match catch_unwind(AssertUnwindSafe(|| main.as_mut().poll(&mut context))) {
            Ok(Poll::Pending) => {
                *self.main.borrow_mut() = Some(main);
                return false;
            }
            Ok(Poll::Ready(())) => Ok(()),
            Err(panic) => {
                core::report_panic(&*panic);
                Err(core::panic_text(&*panic).to_owned())
            }
        };
        drop_quietly(main);
        self.set_outcome(outcome);
        true
    }

    fn set_outcome(&self, outcome: Result<(), String>) {
        let mut slot = self
            .outcome
            .lock()
            .unwrap_or_else(|poisoned| poisoned.into_inner());
        slot.get_or_insert(outcome);
    }

    pub(super) fn panic_text(&self) -> Option<String> {
        let handle = SimThread(self.outcome.clone());
        handle.outcome()?.err()
    }

    /// Drops all tasks of the thread, and wakes those that wait for its end. Call it outside of a reactor.
    pub(super) fn end(&self) {
        let Some(entered) = core::enter(&self.core) else {
            return;
        };
        let main = self.main.borrow_mut().take();
        if let Some(main) = main {
            drop_quietly(main);
        }
        self.core.drop_tasks();
        drop(entered);
        self.set_outcome(Err("the process has ended".to_owned()));
        drop(self.end_sender.take());
    }
}

fn drop_quietly(main: Main) {
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| drop(main))) {
        core::report_panic(&*panic);
    }
}
