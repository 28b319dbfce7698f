//! A reactor's tasks, timers and driver, and the thread-local variable that refers to them.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::mem::ManuallyDrop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Wake, Waker};

use crate::config::Backend;
use crate::driver::Driver;
use crate::lending::Lender;
use crate::metrics::Counters;
use crate::read_ahead::ReadAheads;
use crate::remote::Remote;
use crate::reread::Reread;
use crate::slab::{Key, Slab};
use crate::sync::Budget;
use crate::task::Header;
use crate::timer_heap::TimerHeap;
use crate::turn::TurnBudget;

pub(crate) type BoxedTask = Pin<Box<dyn Future<Output = ()>>>;

/// Taken out of its slot during a poll, so that nothing is borrowed while the task's code runs.
struct Running {
    future: BoxedTask,
    waker: Waker,
}

struct Slot {
    header: Arc<Header>,
    running: Option<Running>,
    aborted: bool,
}

pub(crate) struct Core {
    pub(crate) name: String,
    pub(crate) remote: Arc<Remote>,
    pub(crate) driver: Driver,
    pub(crate) timers: RefCell<TimerHeap>,
    pub(crate) turn: TurnBudget,
    pub(crate) counters: Counters,
    pub(crate) cold: Budget,
    /// One unit: the turn of [`crate::compute()`].
    pub(crate) computing: Budget,
    pub(crate) read_aheads: ReadAheads,
    pub(crate) reread: Reread,
    pub(crate) lender: Lender,
    tasks: RefCell<Slab<Slot>>,
    ready: RefCell<VecDeque<Key>>,
    closing: Cell<bool>,
}

thread_local! {
    /// [`Entered`] empties it. With a destructor, each access would check whether that has run.
    static CURRENT: ManuallyDrop<RefCell<Option<Rc<Core>>>> = const { ManuallyDrop::new(RefCell::new(None)) };
}

/// Calls `f` with this thread's reactor, if there is one.
pub(crate) fn with<R>(f: impl FnOnce(&Rc<Core>) -> R) -> Option<R> {
    CURRENT.with(|current| current.try_borrow().ok()?.as_ref().map(f))
}

/// This thread's reactor. Panics if there is none, which is a bug of the caller.
pub(crate) fn current() -> Rc<Core> {
    with(Rc::clone).expect("this is called on a reactor's thread only (inside reactor::run)")
}

/// Makes `core` this thread's reactor until the result is dropped. `None` if the thread already has one.
pub(crate) fn enter(core: &Rc<Core>) -> Option<Entered> {
    CURRENT.with(|current| {
        let mut current = current.borrow_mut();
        if current.is_some() {
            return None;
        }
        *current = Some(core.clone());
        Some(Entered(()))
    })
}

pub(crate) struct Entered(());

impl Drop for Entered {
    fn drop(&mut self) {
        let core = CURRENT.with(|current| current.borrow_mut().take());
        drop(core);
    }
}

/// Queues a task if it belongs to this thread's reactor: no lock, and no allocation unless the queue grows.
pub(crate) fn queue_if_here(remote: &Arc<Remote>, key: Key) -> bool {
    with(|core| {
        let here = Arc::ptr_eq(&core.remote, remote);
        if here {
            core.ready.borrow_mut().push_back(key);
        }
        here
    })
    .unwrap_or(false)
}

pub(crate) fn count_wake_sent() {
    with(|core| Counters::add(&core.counters.wakes_sent, 1));
}

pub(crate) fn panic_text(panic: &(dyn Any + Send)) -> &str {
    panic
        .downcast_ref::<&str>()
        .copied()
        .or_else(|| panic.downcast_ref::<String>().map(String::as_str))
        .unwrap_or("(no text)")
}

pub(crate) fn report_panic(panic: &(dyn Any + Send)) {
    let text = panic_text(panic);
    with(|core| {
        core.counters
            .tasks_panicked
            .borrow()
            .fetch_add(1, Ordering::Relaxed);
        #[cfg(feature = "simulation")]
        if let Some(driver) = core.driver.sim() {
            driver.note_panic(text);
        }
        tracing::error!(reactor = %core.name, panic = text, "a task panicked and was dropped");
    });
}

pub(crate) fn insert(future: BoxedTask) -> Key {
    current().insert(future)
}

pub(crate) fn abort(key: Key) {
    with(|core| core.abort(key));
}

impl Core {
    pub(crate) fn new(name: String, remote: Arc<Remote>, driver: Driver, cold: Budget) -> Rc<Core> {
        Rc::new(Core {
            name,
            remote,
            driver,
            timers: RefCell::new(TimerHeap::new()),
            turn: TurnBudget::new(),
            counters: Counters::default(),
            cold,
            computing: Budget::new(1),
            read_aheads: ReadAheads::default(),
            reread: Reread::default(),
            lender: Lender::default(),
            tasks: RefCell::new(Slab::new()),
            ready: RefCell::new(VecDeque::new()),
            closing: Cell::new(false),
        })
    }

    pub(crate) fn tasks_live(&self) -> usize {
        self.tasks.borrow().len()
    }

    fn insert(&self, future: BoxedTask) -> Key {
        let key = self.add(future);
        if let Some(slot) = self.tasks.borrow_mut().get_mut(key) {
            slot.header.wake_by_ref();
        }
        key
    }

    /// Adds a task and polls it, inside the poll of the calling task. Returns its key if it has not ended.
    pub(crate) fn start(&self, future: BoxedTask) -> Option<Key> {
        let key = self.add(future);
        self.turn.as_other_task(|| self.poll(key));
        self.tasks.borrow_mut().get_mut(key).map(|_| key)
    }

    /// Adds a task that is not ready.
    fn add(&self, future: BoxedTask) -> Key {
        if self.closing.get() {
            drop(future); // its handle sees Lost::Aborted
            return Key::NONE;
        }
        self.tasks.borrow_mut().insert_with(|key| {
            let header = Header::new(key, self.remote.clone());
            let waker = Waker::from(header.clone());
            Slot {
                header,
                running: Some(Running { future, waker }),
                aborted: false,
            }
        })
    }

    fn abort(&self, key: Key) {
        let running = {
            let mut tasks = self.tasks.borrow_mut();
            let Some(slot) = tasks.get_mut(key) else { return };
            match slot.running.take() {
                Some(running) => {
                    tasks.remove(key);
                    Some(running)
                }
                None => {
                    slot.aborted = true; // the task is being polled; `poll` drops it afterwards
                    None
                }
            }
        };
        if let Some(running) = running {
            drop_quietly(running);
        }
    }

    /// Polls one ready task. `Key::NONE` stands for the reactor's main future, which `main` polls.
    pub(crate) fn poll_next(&self, main: &mut dyn FnMut()) -> bool {
        let Some(key) = self.ready.borrow_mut().pop_front() else {
            return false;
        };
        self.turn.begin_task();
        Counters::add(&self.counters.polls, 1);
        if key == Key::NONE {
            main();
        } else {
            self.poll(key);
        }
        true
    }

    fn poll(&self, key: Key) {
        let mut running = {
            let mut tasks = self.tasks.borrow_mut();
            let Some(slot) = tasks.get_mut(key) else { return };
            let Some(running) = slot.running.take() else {
                return;
            };
            slot.header.begin_poll();
            running
        };
        let mut cx = Context::from_waker(&running.waker);
        let poll = catch_unwind(AssertUnwindSafe(|| running.future.as_mut().poll(&mut cx)));
        let poll = poll.unwrap_or_else(|panic| {
            report_panic(&*panic);
            Poll::Ready(())
        });
        let finished = {
            let mut tasks = self.tasks.borrow_mut();
            match tasks.get_mut(key) {
                Some(slot) if poll.is_pending() && !slot.aborted => {
                    slot.running = Some(running);
                    None
                }
                Some(_) => {
                    tasks.remove(key);
                    Some(running)
                }
                None => Some(running),
            }
        };
        if let Some(running) = finished {
            drop_quietly(running);
        }
    }

    /// Lets the simulation reorder the ready tasks.
    #[cfg(feature = "simulation")]
    pub(crate) fn with_ready(&self, f: impl FnOnce(&mut VecDeque<Key>)) {
        f(&mut self.ready.borrow_mut());
    }

    pub(crate) fn is_ready(&self) -> bool {
        !self.ready.borrow().is_empty()
    }

    pub(crate) fn drain_remote(&self) {
        self.remote.drain(&mut self.ready.borrow_mut());
    }

    /// Drops every task. Tasks that they spawn while being dropped are dropped at once.
    pub(crate) fn drop_tasks(&self) {
        self.closing.set(true);
        self.read_aheads.clear();
        let keys = self.tasks.borrow().keys();
        for key in keys {
            self.abort(key);
        }
        self.ready.borrow_mut().clear();
    }
}

/// Catches a panic while a future is dropped, so that the other tasks survive.
fn drop_quietly(running: Running) {
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| drop(running))) {
        report_panic(&*panic);
    }
}

/// Whether this thread runs a reactor.
pub(crate) fn is_entered() -> bool {
    with(|_| ()).is_some()
}

/// Whether this thread runs on a simulated machine.
pub(crate) fn is_simulated() -> bool {
    with(|core| core.driver.backend()) == Some(Backend::Sim)
}

/// Yields once if the task or the turn has used up its share; see [`TurnBudget`].
pub(crate) fn poll_proceed(cx: &mut Context<'_>) -> Poll<()> {
    if with(|core| core.turn.may_proceed()).unwrap_or(true) {
        return Poll::Ready(());
    }
    cx.waker().wake_by_ref();
    Poll::Pending
}
