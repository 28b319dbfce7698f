//! Accepts connections, and passes them to the core that serves them.

use std::cell::Cell;
use std::io;
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::time::Duration;

use crate::clock::{Instant, now};
use crate::core;
use crate::driver::Driver;
#[cfg(feature = "simulation")]
use crate::driver::{NO_NETWORK, sim_only};
use crate::file_error::FileError;
#[cfg(feature = "simulation")]
use crate::sim::{SimEnd, SimListener};
use crate::socket::Socket;
use crate::{epoll, sleep, sys, uring};

/// Pause after an accept failed for lack of descriptors or memory. An immediate retry would fail again, in a busy loop.
const EXHAUSTED_PAUSE: Duration = Duration::from_millis(50);

/// How often the log repeats the warning that connections cannot be accepted.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

enum Kind {
    /// `None` after [`Listener::listen`] has failed.
    Reserved(Option<OwnedFd>),
    Uring(uring::Listener),
    Epoll(epoll::Listener),
    #[cfg(feature = "simulation")]
    Sim(SimListener),
}

/// Listens for TCP connections. Belongs to the reactor that it was bound on.
pub struct Listener {
    kind: Kind,
    local: SocketAddr,
    warned_at: Cell<Option<Instant>>,
}

impl Listener {
    fn new(kind: Kind, local: SocketAddr) -> Listener {
        Listener {
            kind,
            local,
            warned_at: Cell::new(None),
        }
    }

    /// Binds to an address. Port 0 selects a free port, see [`Listener::local_addr`].
    pub fn bind(address: SocketAddr) -> io::Result<Listener> {
        let mut listener = Listener::reserve(address)?;
        listener.listen()?;
        Ok(listener)
    }

    /// Like [`Listener::bind`], but connections are refused until [`Listener::listen`].
    pub fn reserve(address: SocketAddr) -> io::Result<Listener> {
        #[cfg(feature = "simulation")]
        if let Driver::Sim(driver) = &core::current().driver {
            let context = driver.context().ok_or_else(|| sim_only(NO_NETWORK))?;
            let (listener, local) = SimListener::bind(&context.net, context.host, context.process, address)?;
            return Ok(Listener::new(Kind::Sim(listener), local));
        }
        let socket = sys::socket::reserve(address)?;
        let local = sys::socket::local_address(&socket)?;
        Ok(Listener::new(Kind::Reserved(Some(socket)), local))
    }

    /// Lets clients connect. A second call changes nothing.
    pub fn listen(&mut self) -> io::Result<()> {
        let socket = match &mut self.kind {
            Kind::Reserved(socket) => socket.take().ok_or(io::ErrorKind::NotConnected)?,
            Kind::Uring(_) | Kind::Epoll(_) => return Ok(()),
            #[cfg(feature = "simulation")]
            Kind::Sim(listener) => return listener.listen(),
        };
        sys::socket::listen(&socket)?;
        self.kind = match &core::current().driver {
            Driver::Uring(driver) => Kind::Uring(uring::Listener::new(driver, socket)),
            Driver::Epoll(driver) => Kind::Epoll(epoll::Listener::new(driver, socket)?),
            #[cfg(feature = "simulation")]
            Driver::Sim(_) => return Err(sim_only(NO_NETWORK)),
        };
        Ok(())
    }

    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Waits for the next connection. Only one task may call it at a time. If the process has no free descriptor, logs
    /// a warning and tries again instead of failing. Clients wait in the backlog until other connections close.
    ///
    /// # Errors
    /// Only errors that a retry cannot fix.
    pub async fn accept(&self) -> io::Result<(DetachedSocket, SocketAddr)> {
        loop {
            let accepted = match &self.kind {
                Kind::Reserved(_) => return Err(io::ErrorKind::NotConnected.into()),
                Kind::Uring(listener) => listener.accept().await,
                Kind::Epoll(listener) => listener.accept().await,
                #[cfg(feature = "simulation")]
                Kind::Sim(listener) => {
                    let (connection, peer) = listener.accept().await?;
                    let kind = Detached::Sim(SimEnd::new(connection));
                    return Ok((DetachedSocket { kind }, peer));
                }
            };
            match accepted {
                // a peer that has already closed the connection has no address: ignore it
                Ok(socket) => match sys::socket::peer_address(&socket) {
                    Ok(peer) => {
                        let kind = Detached::Os(socket);
                        return Ok((DetachedSocket { kind }, peer));
                    }
                    Err(_) => continue,
                },
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if FileError::of(&error) == FileError::Shortage => {
                    if self.should_warn() {
                        tracing::warn!(local = %self.local, %error, "cannot accept connections, retrying");
                    }
                    sleep(EXHAUSTED_PAUSE).await;
                }
                Err(error) => match error.raw_os_error() {
                    // errors of the new connection or of the network, see accept(2)
                    Some(
                        libc::ECONNABORTED
                        | libc::EPROTO
                        | libc::EPERM
                        | libc::ENETDOWN
                        | libc::ENOPROTOOPT
                        | libc::EHOSTDOWN
                        | libc::ENONET
                        | libc::EHOSTUNREACH
                        | libc::ENETUNREACH
                        | libc::ETIMEDOUT,
                    ) => {}
                    _ => return Err(error),
                },
            }
        }
    }

    fn should_warn(&self) -> bool {
        let now = now();
        let is_due = self
            .warned_at
            .get()
            .is_none_or(|warned_at| now.saturating_since(warned_at) >= WARNING_INTERVAL);
        if is_due {
            self.warned_at.set(Some(now));
        }
        is_due
    }
}

/// A connection that belongs to no reactor yet. It can be sent to the one that will serve it.
#[derive(Debug)]
pub struct DetachedSocket {
    kind: Detached,
}

#[derive(Debug)]
enum Detached {
    Os(OwnedFd),
    #[cfg(feature = "simulation")]
    Sim(SimEnd),
}

impl DetachedSocket {
    /// Turns it into a socket of the current reactor.
    pub fn attach(self) -> io::Result<Socket> {
        match self.kind {
            Detached::Os(socket) => Socket::new(socket),
            #[cfg(feature = "simulation")]
            Detached::Sim(end) => Socket::of_simulated(end),
        }
    }
}
