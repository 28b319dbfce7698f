//! The quorum of the metadata log on the network: Kafka's KRaft protocol between the control threads of its members.
//!
//! ```text
//! Core asks      -> peers     -> requests (as Kafka's messages) -> ConnectionPool -> another member's control listener
//! control listener -> apis    -> requests (back)                -> QuorumServer -> Core answers -> responses
//! ```
//! Operators use the control listener, too (`kafka-metadata-quorum --bootstrap-controller`). A voter that does not
//! lead forwards their requests to the leader.

mod apis;
mod asks;
mod bootstrap;
mod describe;
mod mapping;
mod peers;
mod responses;
mod tagged;
mod voter_changes;

pub use apis::QuorumApis;
pub use bootstrap::find_voters;
pub use describe::{at_version as describe_at_version, described as describe, refused as describe_refused};
pub use peers::{WireNetwork, peers};
pub use voter_changes::RaftVoterRequest;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use metadata::store::kraft::QuorumServer;
use node::cluster::connector::Connector;
use uuid::Uuid;

/// The topic of the metadata log in the protocol.
const TOPIC: &str = "__cluster_metadata";
/// `Uuid.METADATA_TOPIC_ID`
const TOPIC_ID: Uuid = Uuid::from_u128(1);
/// Kafka's default name of its controllers' listener.
const LISTENER: &str = "CONTROLLER";

/// Where the control listener finds this member's replica. Both are configured on the main thread, and used on the
/// control thread. In a simulation one thread has many members, hence the number.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Meeting(u64);

/// Everything that requests to a replica need.
#[derive(Clone)]
struct Replica {
    server: QuorumServer,
    connector: Connector,
}

thread_local! {
    static REPLICAS: RefCell<BTreeMap<u64, Replica>> = const { RefCell::new(BTreeMap::new()) };
}

impl Meeting {
    pub fn unique() -> Meeting {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Meeting(NEXT.fetch_add(1, Ordering::Relaxed))
    }

    fn attach(self, replica: Replica) {
        REPLICAS.with_borrow_mut(|replicas| replicas.insert(self.0, replica));
    }

    fn replica(self) -> Option<Replica> {
        REPLICAS.with_borrow(|replicas| replicas.get(&self.0).cloned())
    }
}

#[cfg(test)]
mod tests;
