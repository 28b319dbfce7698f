//! The broker's side of the watchdog: starts it, and sends heartbeats.

use std::convert::Infallible;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use metadata::service::Session;
use rustix::process::{PTracer, Pid, set_ptracer};

use super::interval;

/// Pause before the watchdog is started again after it was killed.
const RESTART_AFTER: Duration = Duration::from_secs(1);

/// Keeps a watchdog running until it is dropped. The watchdog disconnects clients while the broker is
/// suspended or out of service.
#[derive(Debug)]
pub struct Guard {
    /// Dropping it ends the heartbeats and the watchdog.
    held: Option<Sender<Infallible>>,
    thread: Option<JoinHandle<()>>,
}

impl Guard {
    /// Starts the watchdog. If that fails, logs it and continues without one.
    pub fn start(timeout: Duration, listeners: Vec<SocketAddr>, session: Arc<Session>) -> Guard {
        let (held, end) = channel();
        let thread = std::thread::Builder::new()
            .name("watchdog".to_owned())
            .spawn(move || keep(timeout, &listeners, &session, &end));
        if let Err(error) = &thread {
            tracing::warn!(%error, "cannot start the watchdog's thread");
        }
        Guard {
            held: Some(held),
            thread: thread.ok(),
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.held = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the watchdog's thread has panicked");
        }
    }
}

/// Keeps a watchdog running until the sender of `end` is dropped.
fn keep(timeout: Duration, listeners: &[SocketAddr], session: &Session, end: &Receiver<Infallible>) {
    let mut is_logged = false; // log it once: the reasons (no /proc, process limit) persist
    loop {
        match Watchdog::start(timeout, listeners) {
            Ok(mut watchdog) => {
                is_logged = false;
                match watchdog.beat(interval(timeout), session, end) {
                    None => return,
                    // The watchdog has logged the reason, and would fail again.
                    Some(status) if status.code().is_some() => return,
                    Some(status) => tracing::warn!(%status, "the watchdog has ended; another one is started"),
                }
            }
            Err(error) if !is_logged => {
                tracing::warn!(%error, "cannot start the watchdog process; trying again without further messages");
                is_logged = true;
            }
            Err(_) => {}
        }
        if end.recv_timeout(RESTART_AFTER) == Err(RecvTimeoutError::Disconnected) {
            return;
        }
    }
}

struct Watchdog {
    process: Child,
    beats: Option<ChildStdin>,
}

impl Watchdog {
    fn start(timeout: Duration, listeners: &[SocketAddr]) -> io::Result<Watchdog> {
        // This is the running program even after an upgrade or a rollback has replaced its file, so it knows these flags.
        let mut command = Command::new("/proc/self/exe");
        command
            .arg0("ringlog-watchdog")
            .args(["watchdog", "--timeout-ms", &timeout.as_millis().to_string()])
            .args(listeners.iter().map(|address| format!("--listener={address}")))
            // the terminal's signals to the broker's process group must not reach the watchdog
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null());
        let mut process = command.spawn()?;
        let beats = process.stdin.take();
        if let Some(beats) = &beats {
            rustix::io::ioctl_fionbio(beats, true)?;
        }
        if let Some(pid) = i32::try_from(process.id()).ok().and_then(Pid::from_raw) {
            // the result does not matter: only kernels with Yama support this, and the watchdog checks its
            // access
            let _allowed = set_ptracer(PTracer::ProcessID(pid));
        }
        Ok(Watchdog { process, beats })
    }

    /// Sends heartbeats until `end` is dropped (`None`), or until the watchdog has ended.
    fn beat(
        &mut self,
        interval: Duration,
        session: &Session,
        end: &Receiver<Infallible>,
    ) -> Option<ExitStatus> {
        loop {
            // A hung disk may block the shards, and then only the watchdog can close their connections.
            if !session.is_out_of_service(reactor::now()) {
                // If the pipe is full, it has enough heartbeats. Whether the watchdog still runs is checked below.
                let _beaten = self.beats.as_mut().map(|beats| beats.write(b"."));
            }
            if let Ok(Some(status)) = self.process.try_wait() {
                return Some(status);
            }
            if end.recv_timeout(interval) == Err(RecvTimeoutError::Disconnected) {
                return None;
            }
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        drop(self.beats.take()); // it ends when its standard input closes
        // Kill it, because it may be suspended itself, and the broker must not wait for it.
        let _killed = self.process.kill();
        if let Err(error) = self.process.wait() {
            tracing::warn!(%error, "cannot wait for the end of the watchdog process");
        }
    }
}
