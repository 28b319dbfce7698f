//! A member of the cluster turns its connection into that of a user. The console asks other brokers in this way.
//!
//! ```text
//! member -> the browser's address (16 bytes, IPv4 mapped), its port (2 bytes), the user's name (UTF-8)
//! server <- one byte: a `Verdict`. It closes the connection if the client has not proved its membership
//! ```
//! The request follows the [proof](crate::member_proof), in the same kind of frame. ApiVersions does not list it, and nothing
//! undoes it.

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use bytes::Bytes;
use types::Principal;

use crate::member_proof;
use crate::transport::Transport;

/// API key of the request.
pub const ACT_AS: i16 = 32_016;
const VERSION: i16 = 0;

/// The client that authorization, quotas and the audit trail see.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Actor {
    /// Only a name: an actor can never be a member.
    pub user: String,
    pub peer: SocketAddr,
}

/// The server's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Accepted = 0,
    /// The actor is anonymous, and the clients of this broker must authenticate.
    NeedsAuthentication = 1,
}

impl Actor {
    pub fn principal(&self) -> Principal {
        Principal::user(&self.user)
    }

    /// The member's half, on a connection without other requests.
    ///
    /// # Errors
    /// A broker of an earlier release closes the connection.
    #[reactor::boxed(?Send)]
    pub async fn announce(&self, transport: &Transport) -> io::Result<Verdict> {
        let answer = member_proof::exchange(transport, ACT_AS, VERSION, 0, &self.encode()).await?;
        let mut verdicts = [Verdict::Accepted, Verdict::NeedsAuthentication].into_iter();
        let verdict = verdicts.find(|verdict| answer[..] == [*verdict as u8]);
        verdict.ok_or_else(|| io::ErrorKind::InvalidData.into())
    }

    fn encode(&self) -> Vec<u8> {
        let ip = match self.peer.ip() {
            IpAddr::V4(ip) => ip.to_ipv6_mapped(),
            IpAddr::V6(ip) => ip,
        };
        let port = self.peer.port().to_be_bytes();
        [&ip.octets()[..], &port, self.user.as_bytes()].concat()
    }

    /// `None`: the request is malformed, or of an unknown version.
    pub fn decode(version: i16, body: &[u8]) -> Option<Actor> {
        let (ip, rest) = body.split_first_chunk::<16>()?;
        let (port, user) = rest.split_first_chunk::<2>()?;
        let user = std::str::from_utf8(user).ok()?.to_owned();
        let peer = SocketAddr::new(Ipv6Addr::from(*ip).to_canonical(), u16::from_be_bytes(*port));
        (version == VERSION).then_some(Actor { user, peer })
    }
}

impl Verdict {
    pub fn frame(self, correlation_id: i32) -> Bytes {
        member_proof::answer(correlation_id, &[self as u8])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an ACL with a host sees another address than the browser's.
    #[test]
    fn an_actor_arrives_as_it_was_sent() {
        for peer in ["192.0.2.7:5000", "[2001:db8::7]:1"] {
            let actor = Actor {
                user: "CN=Zoë,O=Ops".to_owned(),
                peer: peer.parse().expect("an address"),
            };
            let body = actor.encode();
            assert_eq!(Actor::decode(VERSION, &body), Some(actor));
            assert_eq!(Actor::decode(VERSION + 1, &body), None);
            assert_eq!(Actor::decode(VERSION, &body[..17]), None);
        }
    }
}
