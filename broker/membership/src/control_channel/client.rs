//! Connections to other members.

use std::io;
use std::rc::Rc;

use config::Endpoint;
use futures_util::future::LocalBoxFuture;
use metadata::service::{Peer, PeerError, Peers};
use net::frame_receiver::LostConnection;
use net::pipeline::Pipeline;
use node::cluster::connector::Connector;
use reactor::SendChunk;

use super::{FRAME_BYTES_MAX, UNANSWERED_MAX, frame};

pub(super) struct MemberPeers {
    pub(super) connector: Connector,
}

impl Peers for MemberPeers {
    fn connect(&self, to: &Endpoint) -> LocalBoxFuture<'static, Result<Rc<dyn Peer>, PeerError>> {
        let (to, connector) = (to.clone(), self.connector.clone());
        Box::pin(async move {
            let transport = connector.connect(&to).await.map_err(|error| match error.kind() {
                io::ErrorKind::ConnectionRefused => PeerError::Refused,
                _ => PeerError::Unreachable(error.to_string()),
            })?;
            let peer: Rc<dyn Peer> = Rc::new(Connection(Pipeline::new(
                transport,
                UNANSWERED_MAX,
                FRAME_BYTES_MAX,
            )));
            Ok(peer)
        })
    }
}

/// Closes when dropped; questions that still wait for answers then fail.
struct Connection(Pipeline);

impl Peer for Connection {
    fn ask(&self, question: Vec<u8>) -> LocalBoxFuture<'static, Result<Vec<u8>, PeerError>> {
        let turn = self.0.turn();
        Box::pin(async move {
            let turn = turn.await.map_err(lost)?;
            let question = frame::question(turn.correlation_id(), &question);
            let answer = turn.ask(vec![SendChunk::Bytes(question)]);
            answer.frame().await.map(Vec::from).map_err(lost)
        })
    }

    fn lost(&self) -> LocalBoxFuture<'static, ()> {
        Box::pin(self.0.lost())
    }
}

fn lost(why: LostConnection) -> PeerError {
    PeerError::Lost(match why {
        LostConnection::Io(kind) => kind.to_string(),
        LostConnection::Frame(_) | LostConnection::UnknownAnswer { .. } => why.to_string(),
    })
}
