//! Helper threads for rare, heavy work, so that it never blocks a reactor.

use std::cell::Cell;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use crate::core::is_simulated;
#[cfg(feature = "simulation")]
use crate::sim;
use crate::{oneshot, sleep, sys};

/// Several syncs must be able to wait for the disk in parallel. More threads would only queue in the kernel. A guess.
const THREADS_MAX: usize = 8;
/// Jobs that wait for a thread. When the queue is full, callers wait (see [`background`]).
const QUEUE_MAX: usize = 1024;
const FULL_RETRY: Duration = Duration::from_millis(1);
const IDLE_MAX: Duration = Duration::from_secs(10);
/// Compaction and scrubbing get one thread for this many shards. Their priority does not protect the shards
/// from a container's CPU quota.
const SHARDS_PER_UPKEEP_THREAD: usize = 4;
/// A few, so that one call that waits for a name server does not hold up all others. A guess.
const FOREIGN_THREADS_MAX: usize = 4;
/// Each lookup thread waits for one answer of a name server. A slow name takes up to five, so the names of 25
/// dead brokers delay no other name.
const LOOKUP_THREADS_MAX: usize = 128;
/// Each waits for one write or sync that a client waits for, and a disk needs many at a time. A guess.
const DISK_THREADS_MAX: usize = 32;
/// A disk frees blocks one request after the other, and writes wait behind them. A few, for several disks. A guess.
const REMOVAL_THREADS_MAX: usize = 4;
/// Next to a busy shard, such a thread gets a tenth of the processor. At equal priority, a checkpoint of 1,000 files
/// delayed the shard's requests until it was done.
const LOW_PRIORITY_NICE: i32 = 10;
/// The longest time slice that Linux grants. A thread that wakes takes the core at once only from one with a longer slice, whatever
/// their priorities. Measured beside a thread at nice 10 that computes 30 % of the time: a producer's p99 of 1.3 ms rose to 4.6 ms
/// with the default slice, to 3.5 ms with `SCHED_IDLE`, and to 1.9 ms with this slice.
const LOWERED_SLICE: Duration = Duration::from_millis(100);

type Job = Box<dyn FnOnce() + Send>;

#[derive(Default)]
struct State {
    queue: VecDeque<Job>,
    threads: usize,
    idle: usize,
}

/// The priority of a pool's threads.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Ordinary,
    /// Low priority for the processor, ordinary priority for the disk.
    LowPriority,
    /// Low priority for the processor and the disk. With the idle priorities, a busy broker would hardly compact its logs.
    Upkeep,
    /// Calls libraries of the system that may wait for other machines. Ordinary jobs, such as syncs, never wait behind it.
    Foreign,
    /// Resolves host names.
    Lookup,
    /// Writes and syncs of the epoll driver, and of new partitions. They never wait behind long jobs.
    Disk,
    /// Unlinks files. Retention may delete thousands at once, and no sync must wait behind them.
    Removal,
    /// All jobs of threads that have lowered their priority. A helper inherits the priority of the thread that starts it, and
    /// cannot raise it again, so such a thread must not start a helper that clients wait for.
    OfLowered,
}

static UPKEEP_THREADS_MAX: AtomicUsize = AtomicUsize::new(1);

/// Gives [`background_upkeep`] enough threads for a process with so many shards.
pub fn scale_upkeep(shard_count: usize) {
    UPKEEP_THREADS_MAX.fetch_max(shard_count.div_ceil(SHARDS_PER_UPKEEP_THREAD), Ordering::Relaxed);
}

thread_local!(static IS_LOWERED: Cell<bool> = const { Cell::new(false) });

/// Gives this thread and its helpers low priority for the processor (nice 10), for good. Other threads that wake do not wait
/// for the end of its time slice.
pub fn lower_priority() {
    if is_simulated() {
        return;
    }
    IS_LOWERED.set(true);
    if let Err(error) = lower_cpu_priority() {
        tracing::warn!(%error, "cannot lower the priority of a thread");
    }
}

fn lower_cpu_priority() -> std::io::Result<()> {
    // A seccomp profile may forbid the first call.
    sys::thread::set_nice_and_slice(LOW_PRIORITY_NICE, LOWERED_SLICE)
        .or_else(|_| sys::thread::set_nice(LOW_PRIORITY_NICE))
}

struct Pool {
    class: Class,
    state: Mutex<State>,
    work: Condvar,
}

fn pool(class: Class) -> &'static Pool {
    static ORDINARY: OnceLock<Pool> = OnceLock::new();
    static LOW_PRIORITY: OnceLock<Pool> = OnceLock::new();
    static UPKEEP: OnceLock<Pool> = OnceLock::new();
    static FOREIGN: OnceLock<Pool> = OnceLock::new();
    static LOOKUP: OnceLock<Pool> = OnceLock::new();
    static DISK: OnceLock<Pool> = OnceLock::new();
    static REMOVAL: OnceLock<Pool> = OnceLock::new();
    static OF_LOWERED: OnceLock<Pool> = OnceLock::new();
    let class = if IS_LOWERED.get() { Class::OfLowered } else { class };
    let pool = match class {
        Class::Ordinary => &ORDINARY,
        Class::LowPriority => &LOW_PRIORITY,
        Class::Upkeep => &UPKEEP,
        Class::Foreign => &FOREIGN,
        Class::Lookup => &LOOKUP,
        Class::Disk => &DISK,
        Class::Removal => &REMOVAL,
        Class::OfLowered => &OF_LOWERED,
    };
    pool.get_or_init(|| Pool {
        class,
        state: Mutex::default(),
        work: Condvar::new(),
    })
}

impl Pool {
    fn lock(&self) -> MutexGuard<'_, State> {
        // No caller's code runs under the lock, so a poisoned state is still valid.
        self.state.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }

    /// Queues a job. Returns it if the queue is full.
    fn submit(&'static self, job: Job) -> Result<(), Job> {
        let mut state = self.lock();
        if state.queue.len() >= QUEUE_MAX {
            return Err(job);
        }
        state.queue.push_back(job);
        let (name, threads_max) = match self.class {
            Class::Ordinary => ("helper", THREADS_MAX),
            Class::LowPriority | Class::OfLowered => ("nice-helper", THREADS_MAX),
            Class::Upkeep => ("upkeep-helper", UPKEEP_THREADS_MAX.load(Ordering::Relaxed)),
            Class::Foreign => ("library-helper", FOREIGN_THREADS_MAX),
            Class::Lookup => ("name-helper", LOOKUP_THREADS_MAX),
            Class::Disk => ("disk-helper", DISK_THREADS_MAX),
            Class::Removal => ("removal-helper", REMOVAL_THREADS_MAX),
        };
        if state.idle < state.queue.len() && state.threads < threads_max {
            let spawned = std::thread::Builder::new()
                .name(name.to_owned())
                .spawn(|| self.work());
            match spawned {
                Ok(_) => state.threads += 1,
                // the existing threads will run the job; without any, the caller gets it back and tries again
                Err(_) if state.threads > 0 => {}
                Err(error) => {
                    tracing::error!(%error, "cannot start a helper thread");
                    if let Some(job) = state.queue.pop_back() {
                        return Err(job);
                    }
                }
            }
        }
        drop(state);
        self.work.notify_one();
        Ok(())
    }

    fn work(&self) {
        // This thread works for all shards. On the core of the one that started it, it would wait while others are idle.
        if let Err(error) = sys::thread::unpin() {
            tracing::warn!(%error, "cannot unpin a helper thread");
        }
        // With the short slice of a journal's thread, it would take the core from a shard whenever it wakes.
        if self.class != Class::OfLowered {
            let _forbidden_by_seccomp = sys::thread::reset_slice();
        }
        let lowered = match self.class {
            Class::Ordinary | Class::Foreign | Class::Lookup | Class::Disk | Class::Removal => Ok(()),
            Class::LowPriority | Class::OfLowered => sys::thread::set_nice(LOW_PRIORITY_NICE),
            Class::Upkeep => lower_cpu_priority().and(sys::thread::lower_disk_priority()),
        };
        if let Err(error) = lowered {
            tracing::warn!(%error, "cannot lower the priority of a helper thread");
        }
        let mut state = self.lock();
        loop {
            if let Some(job) = state.queue.pop_front() {
                drop(state);
                job(); // catches its own panics
                state = self.lock();
                continue;
            }
            state.idle += 1;
            let (guard, timeout) = self
                .work
                .wait_timeout(state, IDLE_MAX)
                .unwrap_or_else(|poisoned| poisoned.into_inner());
            state = guard;
            state.idle -= 1;
            if timeout.timed_out() && state.queue.is_empty() {
                state.threads -= 1;
                return;
            }
        }
    }
}

/// Runs `f` on a helper thread. For recovery, syncs and compaction, never for work per request. At most 8 jobs run
/// in the process and 1,024 wait. Beyond that, this call waits. Once `f` is queued, dropping the future does not stop
/// it.
///
/// # Panics
/// With the panic of `f`, in the task that awaits.
pub async fn background<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_on(Class::Ordinary, f).await
}

/// Whether a call of [`background`] would begin at once. For optional work that clients wait for.
pub fn has_free_helper() -> bool {
    if is_simulated() {
        return true;
    }
    let state = pool(Class::Ordinary).lock();
    state.idle > state.queue.len() || state.threads < THREADS_MAX
}

/// Like [`background`], on a thread with low priority for the processor (nice 10), but not for the disk. For long work
/// such as checkpoints, which no client waits for.
///
/// # Panics
/// With the panic of `f`, in the task that awaits.
pub async fn background_low_priority<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_on(Class::LowPriority, f).await
}

/// Like [`background`], on a thread with low priority for the processor (nice 10) and the disk. Several shards share each such
/// thread ([`scale_upkeep`]), so split long work into steps of some milliseconds.
///
/// # Panics
/// With the panic of `f`, in the task that awaits.
pub async fn background_upkeep<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_on(Class::Upkeep, f).await
}

/// Like [`background`], for calls of libraries that may wait for other machines. At most 4 of them run.
///
/// # Panics
/// With the panic of `f`, in the task that awaits.
pub async fn background_foreign<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_on(Class::Foreign, f).await
}

/// Like [`background`], for a few writes or syncs that a client waits for. Up to 32 run, so a file system can commit them together.
///
/// # Panics
/// With the panic of `f`, in the task that awaits.
pub async fn background_disk<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_on(Class::Disk, f).await
}

/// Like [`background`], for one step of the removal of a file.
pub(crate) async fn background_removal<T: Send + 'static>(f: impl FnOnce() -> T + Send + 'static) -> T {
    run_on(Class::Removal, f).await
}

/// Runs `f` like [`background_foreign`], and nobody waits for it. If the queue is full, it runs here.
pub(crate) fn abandon_to_foreign(f: impl FnOnce() + Send + 'static) {
    if let Err(job) = pool(Class::Foreign).submit(Box::new(f)) {
        job();
    }
}

/// Runs the lookup of a host name, and nobody waits for it. If the queue is full, `f` is dropped.
pub(crate) fn start_lookup(f: impl FnOnce() + Send + 'static) {
    // A simulated machine takes a wait for a real thread for a deadlock.
    if is_simulated() {
        return f();
    }
    let _rejected = pool(Class::Lookup).submit(Box::new(f));
}

async fn run_on<T: Send + 'static>(class: Class, f: impl FnOnce() -> T + Send + 'static) -> T {
    let (sender, receiver) = oneshot::channel();
    let job = move || drop(sender.send(catch_unwind(AssertUnwindSafe(f))));
    submit(class, Box::new(job)).await;
    match receiver.await {
        Ok(Ok(value)) => value,
        Ok(Err(panic)) => resume_unwind(panic),
        Err(oneshot::Dropped) => unreachable!("a queued job always runs and answers"),
    }
}

/// Not generic, so that all types of jobs share its code.
async fn submit(class: Class, mut job: Job) {
    #[cfg(feature = "simulation")]
    if let Some(disk) = sim::current_disk() {
        return disk.submit_to_helper(job).await;
    }
    while let Err(refused) = pool(class).submit(job) {
        job = refused;
        sleep(FULL_RETRY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A pool of its own, because other tests may have started the threads of the common ones.
    fn own_pool(class: Class) -> &'static Pool {
        Box::leak(Box::new(Pool {
            class,
            state: Mutex::default(),
            work: Condvar::new(),
        }))
    }

    /// Breaks in production: one thread compacts the logs of 64 shards, and the disk fills up.
    #[test]
    fn upkeep_threads_follow_the_shards() {
        static GATE: Mutex<()> = Mutex::new(());
        let _closed = GATE.lock().unwrap();
        for (shard_count, thread_count) in [(4, 1), (40, 10)] {
            scale_upkeep(shard_count);
            let pool = own_pool(Class::Upkeep);
            for _ in 0..shard_count {
                assert!(pool.submit(Box::new(|| drop(GATE.lock()))).is_ok());
            }
            assert_eq!(pool.lock().threads, thread_count);
        }
    }

    /// Breaks in production: compaction gets a seventieth of one busy core, while the other cores are idle.
    #[test]
    fn helpers_do_not_inherit_the_core_of_a_shard() {
        let all = sys::thread::allowed();
        let pool = own_pool(Class::Upkeep);
        let (sender, found) = std::sync::mpsc::channel();
        let core = all[0];
        let shard = std::thread::spawn(move || {
            sys::thread::pin_to(core).unwrap();
            let job = Box::new(move || sender.send(sys::thread::allowed()).unwrap());
            assert!(pool.submit(job).is_ok());
        });
        shard.join().unwrap();
        assert_eq!(found.recv().unwrap(), all);
    }

    /// Breaks in production: the helpers that a journal's thread starts interrupt the shards, and do so for all later jobs.
    #[test]
    fn helpers_do_not_inherit_the_time_slice_of_a_journal() {
        for class in [Class::Ordinary, Class::LowPriority, Class::Disk] {
            let (sender, found) = std::sync::mpsc::channel();
            std::thread::spawn(move || {
                sys::thread::set_shortest_slice().unwrap();
                let job = Box::new(move || sender.send(sys::thread::slice()).unwrap());
                assert!(own_pool(class).submit(job).is_ok());
            });
            assert_eq!(found.recv().unwrap(), sys::thread::slice());
        }
    }
}
