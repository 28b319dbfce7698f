//! Lets a client tell a server a small number through the source port of its connection, before any handshake.
//!
//! Linux gives even ports to sockets that only connect, and odd ones to sockets that bind first. So an odd port carries the number, and
//! ordinary clients carry none. The kernel still chooses each port, from the range that firewalls expect.

/// The source ports that stand for `number`, which is below `count`.
#[derive(Clone, Copy, Debug)]
pub struct PortClass {
    pub number: usize,
    pub count: usize,
}

impl PortClass {
    /// The number that a source port carries. It is arbitrary after NAT, or if the client has another `count` or another system.
    pub fn number_of(port: u16, count: usize) -> Option<usize> {
        usize::from(port / 2).checked_rem(count).filter(|_| port % 2 == 1)
    }

    pub(crate) fn contains(self, port: u16) -> bool {
        PortClass::number_of(port, self.count) == Some(self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Listener, Socket};

    /// Breaks in production: each fetch of a follower is forwarded to another core of its leader.
    #[test]
    fn the_server_reads_the_number_that_the_client_has_chosen() {
        let connected = crate::run(Config::default(), async {
            let listener = Listener::bind(([127, 0, 0, 1], 0).into()).unwrap();
            for (number, count) in [(0, 2), (1, 2), (4, 7), (63, 64)] {
                let class = Some(PortClass { number, count });
                let socket = Socket::connect_from(listener.local_addr(), class).await.unwrap();
                assert_eq!(
                    PortClass::number_of(socket.local_addr().unwrap().port(), count),
                    Some(number)
                );
            }
        });
        connected.unwrap();
    }
}
