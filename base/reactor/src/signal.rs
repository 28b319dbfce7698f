//! SIGTERM and SIGINT, the two signals that ask a process to end.
//!
//! Uses a signal handler and an eventfd instead of a signalfd. A signalfd works only if every thread blocks the
//! signals, also threads of libraries and threads that started earlier. Otherwise the signal kills the process.

#![allow(unsafe_code, reason = "installs a signal handler")]

use std::future::Future;
use std::os::fd::{AsRawFd, OwnedFd};
use std::rc::Rc;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, Ordering::SeqCst};

#[cfg(feature = "simulation")]
use crate::sim;
use crate::{core, sys};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGTERM, or SIGHUP after [`take_hangup`]
    Terminate,
    /// SIGINT
    Interrupt,
}

static BELL: OnceLock<OwnedFd> = OnceLock::new();
/// The eventfd that the handler writes to; -1 until it exists.
static BELL_FD: AtomicI32 = AtomicI32::new(-1);
/// The latest signal that [`shutdown_signal`] has not returned yet; 0 if none.
static ARRIVED: AtomicI32 = AtomicI32::new(0);

/// Arrival of that signal, in seconds of the monotonic clock.
static ARRIVED_AT: AtomicI64 = AtomicI64::new(0);
/// See [`end_when_stuck`].
static ENDS_WHEN_STUCK: AtomicBool = AtomicBool::new(false);

/// From now on, a second signal can end a process that hangs. If the first signal is still not taken after a second,
/// the reactor hangs in a call, such as a write to a pipe that nobody reads. The next signal then ends the process at
/// once, with the usual exit code for the signal. It does not end the process earlier, because `timeout` sends two
/// signals at a time.
pub fn end_when_stuck() {
    ENDS_WHEN_STUCK.store(true, SeqCst);
}

extern "C" fn handle(signal: libc::c_int) {
    // Only async-signal-safe calls are allowed here, and errno belongs to the interrupted code.
    // SAFETY: errno's location is valid for the thread.
    let errno = unsafe { *libc::__errno_location() };
    let now = monotonic_seconds();
    if ARRIVED.swap(signal, SeqCst) == 0 {
        ARRIVED_AT.store(now, SeqCst);
    } else if ENDS_WHEN_STUCK.load(SeqCst) && now - ARRIVED_AT.load(SeqCst) > 1 {
        // SAFETY: ends the process without running any more of its code.
        unsafe { libc::_exit(128 + signal) };
    }
    sys::fd::ring_bell(&BELL_FD.load(SeqCst));
    // SAFETY: as above.
    unsafe { *libc::__errno_location() = errno };
}

/// Async-signal-safe.
fn monotonic_seconds() -> i64 {
    let mut now = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: the pointer is valid for the call.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC, &mut now) };
    now.tv_sec
}

/// Waits for SIGTERM or SIGINT. From this call on, they no longer end the process. Only one reactor of the process may
/// use it. Call it again to wait for the next signal.
///
/// # Panics
/// If the process has no free descriptor for the eventfd.
pub fn shutdown_signal() -> impl Future<Output = Signal> {
    let simulated = core::is_simulated();
    let bell = (!simulated).then(os_bell);
    async move {
        match bell {
            Some(bell) => os_signal(bell).await,
            None => {
                #[cfg(feature = "simulation")]
                if let Some(context) = sim::current_context() {
                    return context.bell.wait().await;
                }
                std::future::pending().await
            }
        }
    }
}

fn os_bell() -> &'static OwnedFd {
    BELL.get_or_init(|| {
        let bell = sys::fd::event().expect("a descriptor for the signals' eventfd");
        BELL_FD.store(bell.as_raw_fd(), SeqCst);
        install(libc::SIGTERM, handle as *const () as libc::sighandler_t);
        install(libc::SIGINT, handle as *const () as libc::sighandler_t);
        bell
    })
}

async fn os_signal(bell: &'static OwnedFd) -> Signal {
    loop {
        match ARRIVED.swap(0, SeqCst) {
            libc::SIGTERM | libc::SIGHUP => return Signal::Terminate,
            libc::SIGINT => return Signal::Interrupt,
            _ => {}
        }
        // Drain the eventfd before the second check, so that a later signal makes it readable again.
        sys::fd::silence_bell(bell);
        if ARRIVED.load(SeqCst) != 0 {
            continue;
        }
        let driver = core::current().driver.clone();
        let waited = match bell.try_clone() {
            Ok(bell) => driver.readable(Rc::new(bell)).await,
            Err(e) => Err(e),
        };
        if let Err(error) = waited {
            tracing::warn!(%error, "cannot wait for signals, checking once a second");
            crate::sleep(std::time::Duration::from_secs(1)).await;
        }
    }
}

/// sendfile has no MSG_NOSIGNAL, so without this a closed connection could end the process. Rust programs already
/// ignore SIGPIPE at the start. A handler that somebody has installed stays.
pub(crate) fn ignore_broken_pipe() {
    replace_default(libc::SIGPIPE, libc::SIG_IGN);
}

/// From now on, [`shutdown_signal`] also returns when the terminal closes, unless `nohup` has started the process.
pub fn take_hangup() {
    os_bell();
    replace_default(libc::SIGHUP, handle as *const () as libc::sighandler_t);
}

fn replace_default(signal: libc::c_int, handler: libc::sighandler_t) {
    // SAFETY: sigaction is plain data, for which zero is valid; with no new action it only writes the old one.
    let current = unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &mut action);
        action.sa_sigaction
    };
    if current == libc::SIG_DFL {
        install(signal, handler);
    }
}

fn install(signal: libc::c_int, handler: libc::sighandler_t) {
    // SAFETY: sigaction is plain data, for which zero is valid; `handler` is SIG_IGN or an async-signal-safe
    // function of the right type that lives as long as the program.
    let result = unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = handler;
        action.sa_flags = libc::SA_RESTART;
        libc::sigemptyset(&mut action.sa_mask);
        libc::sigaction(signal, &action, std::ptr::null_mut())
    };
    assert_eq!(result, 0, "sigaction takes a valid signal and handler");
}
