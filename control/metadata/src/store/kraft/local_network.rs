//! An in-memory network for tests, between replicas on one thread.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use futures_util::future::LocalBoxFuture;

use super::network::{QuorumNetwork, QuorumPeers, QuorumServer};
use crate::quorum::{NoAnswer, Request, Response, UpdateVoter, Voter, VoterChange};
use config::Endpoint;

/// How requests to and from an isolated replica fail.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Cut {
    /// No answer, as with an unplugged cable.
    Silent,
    /// The connection is refused, as after the death of a process.
    Refused,
}

thread_local! {
    /// By port.
    static SERVERS: RefCell<BTreeMap<u16, QuorumServer>> = const { RefCell::new(BTreeMap::new()) };
    static CUT: Cell<Option<(u16, Cut)>> = const { Cell::new(None) };
}

/// A replica's place in the network, identified by its endpoint's port.
#[derive(Debug)]
pub struct LocalNetwork {
    port: u16,
}

impl LocalNetwork {
    pub fn at(port: u16) -> LocalNetwork {
        LocalNetwork { port }
    }

    /// Isolates one replica from all others; `None` ends that.
    pub fn cut(one: Option<(u16, Cut)>) {
        CUT.set(one);
    }

    /// Removes all replicas from this thread's network.
    pub fn forget() {
        SERVERS.take();
        CUT.take();
    }
}

impl QuorumNetwork for LocalNetwork {
    fn open(&self, server: QuorumServer) -> Rc<dyn QuorumPeers> {
        SERVERS.with_borrow_mut(|servers| servers.insert(self.port, server));
        Rc::new(LocalPeers { port: self.port })
    }
}

struct LocalPeers {
    port: u16,
}

impl QuorumPeers for LocalPeers {
    fn ask(&self, to: &Endpoint, request: Request) -> LocalBoxFuture<'static, Result<Response, NoAnswer>> {
        let (from, to) = (self.port, to.port);
        Box::pin(async move {
            reactor::yield_now().await;
            pass(from, to, NoAnswer::Refused).await?;
            let server = SERVERS.with_borrow(|servers| servers.get(&to).cloned());
            let server = server.ok_or(NoAnswer::Refused)?;
            if server.0.strong_count() == 0 {
                return Err(NoAnswer::Refused);
            }
            let answer = server.serve(request).await;
            // the request has taken effect, but the answer is lost
            pass(from, to, NoAnswer::Lost).await?;
            answer.ok_or(NoAnswer::Lost)
        })
    }

    fn update_voter(&self, to: &Endpoint, voter: Voter) -> LocalBoxFuture<'static, bool> {
        let (from, to) = (self.port, to.port);
        Box::pin(async move {
            let change = VoterChange::Update(UpdateVoter { voter });
            let Some(server) = SERVERS.with_borrow(|servers| servers.get(&to).cloned()) else {
                return false;
            };
            pass(from, to, NoAnswer::Refused).await.is_ok() && server.change_voters(change).await.is_ok()
        })
    }
}

/// Returns at once if neither replica is isolated.
async fn pass(from: u16, to: u16, refusal: NoAnswer) -> Result<(), NoAnswer> {
    match CUT.get() {
        Some((port, Cut::Silent)) if port == from || port == to => std::future::pending().await,
        Some((port, Cut::Refused)) if port == from || port == to => Err(refusal),
        _ => Ok(()),
    }
}
