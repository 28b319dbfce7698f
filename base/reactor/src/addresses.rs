//! Connects to a host that has several addresses. Its server may listen on only one of them.

use std::future::{Future, poll_fn};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use crate::timers::timeout;

/// An attempt runs alone for this time, and then beside the next one. RFC 8305 recommends this value.
const NEXT_ATTEMPT_AFTER: Duration = Duration::from_millis(250);

type Attempt<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + 'a>>;

/// Calls `connect` for the addresses in their order, and returns the first connection. An address that does not answer
/// delays the next one only briefly.
///
/// # Errors
/// `ConnectionRefused` only if every address has refused: callers conclude from it that the server's process has ended.
/// `AddrNotAvailable` if there is no address.
pub async fn connect_to_any<'a, T, F>(
    addresses: &[SocketAddr],
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T>
where
    F: Future<Output = io::Result<T>> + 'a,
{
    let mut waiting = addresses.iter().copied();
    let mut running: Vec<Attempt<'a, T>> = Vec::new();
    let mut failure: Option<io::Error> = None;
    loop {
        if let Some(address) = waiting.next() {
            running.push(Box::pin(connect(address)));
        }
        if running.is_empty() {
            return Err(failure.unwrap_or_else(|| io::ErrorKind::AddrNotAvailable.into()));
        }
        let ended = match waiting.len() {
            0 => Ok(first_to_end(&mut running).await),
            _ => timeout(NEXT_ATTEMPT_AFTER, first_to_end(&mut running)).await,
        };
        match ended {
            Ok(Ok(connection)) => return Ok(connection),
            Ok(Err(error))
                if failure
                    .as_ref()
                    .is_none_or(|known| weight(known) < weight(&error)) =>
            {
                failure = Some(error);
            }
            Ok(Err(_)) | Err(_) => {}
        }
    }
}

/// Removes the first attempt that ends, and returns its result.
async fn first_to_end<T>(running: &mut Vec<Attempt<'_, T>>) -> io::Result<T> {
    poll_fn(|context| {
        for at in 0..running.len() {
            if let Poll::Ready(result) = running[at].as_mut().poll(context) {
                drop(running.remove(at));
                return Poll::Ready(result);
            }
        }
        Poll::Pending
    })
    .await
}

/// Ranks errors: the caller gets the heaviest. A handshake error is the most informative, because it comes from the server.
fn weight(error: &io::Error) -> u8 {
    match error.kind() {
        io::ErrorKind::ConnectionRefused => 0,
        io::ErrorKind::AddrNotAvailable
        | io::ErrorKind::NetworkUnreachable
        | io::ErrorKind::HostUnreachable
        | io::ErrorKind::TimedOut => 1,
        _ => 2,
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind::{AddrNotAvailable, ConnectionRefused, InvalidData, NetworkUnreachable};

    use super::*;
    use crate::{Config, run};

    #[derive(Clone, Copy)]
    enum Address {
        Accepts,
        Fails(io::ErrorKind),
        IsSilent,
    }
    use Address::{Accepts, Fails, IsSilent};

    /// The number of the address that gave the connection.
    fn connected(host: &[Address]) -> Result<u16, io::ErrorKind> {
        let addresses: Vec<SocketAddr> = (0..host.len() as u16)
            .map(|number| ([127, 0, 0, 1], number).into())
            .collect();
        let connecting = connect_to_any(&addresses, |address| async move {
            match host[usize::from(address.port())] {
                Accepts => Ok(address.port()),
                Fails(kind) => Err(kind.into()),
                IsSilent => std::future::pending().await,
            }
        });
        let connected = run(Config::default(), connecting).expect("a reactor");
        connected.map_err(|error| error.kind())
    }

    /// Breaks in production: brokers listen on IPv4, their names have an IPv6 address first, and no follower reaches a leader.
    #[test]
    fn later_addresses_are_tried() {
        assert_eq!(connected(&[Accepts, Accepts]), Ok(0));
        assert_eq!(connected(&[Fails(ConnectionRefused), Accepts]), Ok(1));
        assert_eq!(connected(&[IsSilent, Fails(NetworkUnreachable), Accepts]), Ok(2));
        assert_eq!(connected(&[]), Err(AddrNotAvailable));
    }

    /// Breaks in production: the controller takes a broker for dead that it only cannot reach, and two brokers lead.
    #[test]
    fn a_host_refuses_only_if_all_its_addresses_do() {
        let (refuses, is_cut_off) = (Fails(ConnectionRefused), Fails(NetworkUnreachable));
        assert_eq!(connected(&[refuses, refuses]), Err(ConnectionRefused));
        assert_eq!(connected(&[refuses, is_cut_off]), Err(NetworkUnreachable));
        assert_eq!(connected(&[is_cut_off, refuses]), Err(NetworkUnreachable));
        assert_eq!(connected(&[is_cut_off, Fails(InvalidData)]), Err(InvalidData));
    }
}
