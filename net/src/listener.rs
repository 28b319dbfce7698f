//! Accepting connections.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use reactor::{DetachedSocket, Socket};

use crate::tls::{Acceptor, TlsServer};
use crate::transport::Transport;

/// An address that accepts connections, on the reactor that has bound it. It knows the security protocol of its
/// connections.
pub struct Listener {
    socket: reactor::Listener,
    tls: Option<TlsServer>,
    accepts_plaintext: bool,
}

impl Listener {
    /// Port 0 picks a free one, see [`Listener::local_addr`].
    pub fn bind(address: SocketAddr) -> io::Result<Listener> {
        reactor::Listener::bind(address).map(Listener::new)
    }

    /// Like [`Listener::bind`], but connections are refused until [`Listener::listen`].
    pub fn reserve(address: SocketAddr) -> io::Result<Listener> {
        reactor::Listener::reserve(address).map(Listener::new)
    }

    fn new(socket: reactor::Listener) -> Listener {
        Listener {
            socket,
            tls: None,
            accepts_plaintext: true,
        }
    }

    pub fn listen(&mut self) -> io::Result<()> {
        self.socket.listen()
    }

    /// Requires TLS from the listener's clients.
    pub fn with_tls(mut self, tls: TlsServer) -> Listener {
        self.tls = Some(tls);
        self.accepts_plaintext = false;
        self
    }

    /// Accepts only plaintext clients.
    pub fn without_tls(mut self) -> Listener {
        self.tls = None;
        self.accepts_plaintext = true;
        self
    }

    /// Offers TLS to the listener's clients. The first byte of a connection shows whether its client uses
    /// TLS.
    pub fn with_optional_tls(mut self, tls: TlsServer) -> Listener {
        self.tls = Some(tls);
        self
    }

    pub fn local_addr(&self) -> SocketAddr {
        self.socket.local_addr()
    }

    /// The next connection. One task at a time. Without a free descriptor it waits, and clients stay in the backlog.
    ///
    /// # Errors
    /// Only those that another try does not heal.
    pub async fn accept(&self) -> io::Result<Incoming> {
        let (socket, peer) = self.socket.accept().await?;
        let tls = self.tls.as_ref().map(TlsServer::acceptor);
        Ok(Incoming {
            socket,
            peer,
            tls,
            accepts_plaintext: self.accepts_plaintext,
        })
    }
}

/// The address under which limits count a client. A machine with IPv6 can choose any address of its /64.
pub fn machine_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address @ IpAddr::V4(_) => address,
    }
}

/// Both ends of a connection inside this process. No other process can get hold of either.
pub async fn connect_to_self() -> io::Result<(Transport, Incoming)> {
    // The loopback interface may have only an IPv6 address.
    let listener = Listener::bind((Ipv4Addr::LOCALHOST, 0).into())
        .or_else(|error| Listener::bind((Ipv6Addr::LOCALHOST, 0).into()).map_err(|_| error))?;
    let socket = Socket::connect(listener.local_addr()).await?;
    let own = socket.local_addr()?;
    loop {
        // Another process may have connected first.
        let incoming = listener.accept().await?;
        if incoming.peer == own {
            return Ok((Transport::plaintext(socket), incoming));
        }
    }
}

/// A connection that belongs to no reactor yet: it may be sent to the one that will serve it.
#[derive(Debug)]
pub struct Incoming {
    socket: DetachedSocket,
    peer: SocketAddr,
    tls: Option<Arc<Acceptor>>,
    accepts_plaintext: bool,
}

impl Incoming {
    pub fn peer_addr(&self) -> SocketAddr {
        self.peer
    }

    /// Makes it a connection of the current reactor, and returns when the client may send requests. The listener's
    /// task must not wait for this: a handshake takes as long as the client likes.
    ///
    /// # Errors
    /// With a [`HandshakeError`](crate::tls::HandshakeError) if client and listener do not accept each other.
    pub async fn accept(self) -> io::Result<Transport> {
        let socket = self.socket.attach()?;
        match self.tls {
            Some(tls) => Transport::accept_tls(socket, &tls, self.accepts_plaintext).await,
            None => Ok(Transport::plaintext(socket)),
        }
    }
}
