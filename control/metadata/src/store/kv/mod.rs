//! Client interface to a store on other machines: ordered keys, compare-and-set over several keys, leases,
//! watches.
//!
//! [`Store`] has the features that etcd, ZooKeeper and the simulation's store have in common.
//! [`super::shared`] builds a metadata log on it. The contract:
//!
//! - **Transactions** ([`Transaction`]) apply completely or not at all, and only if each key has its expected
//!   version. After [`Outcome::Unknown`] the transaction may have been applied, may still be, or may never
//!   be. It can be sent again: since each step expects a version, it takes effect at most once.
//! - **Versions** distinguish the states of an existing key. ZooKeeper counts from 0 again when a key is
//!   created again, so only keys that are never deleted can guard others.
//! - **Reads** see every transaction whose outcome this client knows. Confirmed reads also see those that other
//!   clients know.
//! - **Leases** delete their keys when they expire. They are not locks: a client may believe in its lease
//!   after it has expired.
//! - **Watches** ([`Watch`]) report every change after a revision, or only that something changed. They also
//!   report when they cannot continue.
//! - No call waits for a store that is away: it fails after about [`CALL_MAX`].

#[cfg(feature = "etcd")]
pub mod etcd;
#[cfg(feature = "simulation")]
pub mod memory;
#[cfg(any(feature = "etcd", feature = "zookeeper"))]
mod tokio_thread;
mod transaction;
#[cfg(any(feature = "etcd", feature = "zookeeper"))]
mod transport;
mod watch;
#[cfg(feature = "zookeeper")]
pub mod zookeeper;

use std::time::Duration;

use thiserror::Error;

pub use transaction::{Outcome, Rejection, Step, Transaction};
#[cfg(any(feature = "etcd", feature = "zookeeper"))]
pub use transport::{ClientConfig, StoreCertificates};
pub use watch::{Change, Watch, WatchEvent};

/// Timeout of a call. An etcd member that has lost its leader reports it only after seven seconds, and calls
/// forwarded to that leader are lost. A retry succeeds much earlier. With 2 s, the outage after kill -9 of
/// the leader was 2.0 s; the election takes 1 to 2 s with etcd's defaults.
pub const CALL_MAX: Duration = Duration::from_secs(1);

/// Distinguishes the states of a key.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub i64);

/// A state of the whole store; 0 if the store keeps no history.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Revision(pub i64);

#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeaseId(pub i64);

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Lease {
    pub id: LeaseId,
    /// As the store has granted it, within its own limits.
    pub ttl: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyValue {
    pub key: String,
    pub value: Vec<u8>,
    pub version: Version,
}

/// Keys `from <= key < to`, all in one folder (the part before the last `/`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRange {
    pub from: String,
    pub to: String,
}

impl KeyRange {
    /// All keys in `folder`, which ends with a `/`.
    pub fn folder(folder: &str) -> KeyRange {
        let name = folder.strip_suffix('/').unwrap_or(folder);
        KeyRange {
            from: format!("{name}/"),
            to: format!("{name}0"),
        }
    }

    pub fn contains(&self, key: &str) -> bool {
        self.from.as_str() <= key && key < self.to.as_str()
    }
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Order {
    Ascending,
    Descending,
}

/// The entries of a range at `revision`, up to the requested number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    pub entries: Vec<KeyValue>,
    pub revision: Revision,
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum KeepAlive {
    Alive,
    /// The lease and its keys are gone.
    Lost,
}

/// Limits of a store.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum steps of a transaction.
    pub steps: usize,
    /// Maximum bytes of a value.
    pub value_bytes: usize,
    /// Shortest lease.
    pub lease_min: Duration,
}

/// Why a call has failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StoreError {
    /// No connection, no majority, or no answer in time. The caller may retry.
    #[error("the store does not answer: {0}")]
    Unavailable(String),
    /// The store answers, and a retry will fail again: wrong credentials, or untrusted certificates.
    #[error("the store refuses: {0}")]
    Refused(String),
}

#[derive(Clone)]
pub enum Store {
    #[cfg(feature = "etcd")]
    Etcd(etcd::EtcdStore),
    #[cfg(feature = "zookeeper")]
    ZooKeeper(zookeeper::ZooKeeperStore),
    #[cfg(feature = "simulation")]
    Memory(memory::MemoryStore),
}

impl Store {
    /// The store's name in messages.
    pub fn name(&self) -> &'static str {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(_) => "etcd",
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(_) => "zookeeper",
            #[cfg(feature = "simulation")]
            Store::Memory(_) => "memory",
        }
    }

    pub fn limits(&self) -> Limits {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(_) => etcd::LIMITS,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(_) => zookeeper::LIMITS,
            #[cfg(feature = "simulation")]
            Store::Memory(_) => memory::LIMITS,
        }
    }

    pub async fn get(&self, key: &str) -> Result<Option<KeyValue>, StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.get(key).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.get(key).await,
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.get(key).await,
        }
    }

    /// A read that a majority of the store confirms. It costs ZooKeeper a write.
    pub async fn get_confirmed(&self, key: &str) -> Result<Option<KeyValue>, StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.get(key).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.get_confirmed(key).await,
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.get(key).await,
        }
    }

    /// At most `limit` keys, from the start or the end of the range.
    pub async fn range(&self, range: &KeyRange, order: Order, limit: usize) -> Result<Found, StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.range(range, order, limit).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.range(range, order, limit).await,
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.range(range, order, limit).await,
        }
    }

    pub async fn transact(&self, transaction: &Transaction) -> Outcome {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.transact(transaction).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.transact(transaction).await,
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.transact(transaction).await,
        }
    }

    /// Deletes every key of the range, but not atomically. After an error, some may be deleted.
    pub async fn delete_range(&self, range: &KeyRange) -> Result<(), StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.delete_range(range).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.delete_range(range).await,
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.delete_range(range).await,
        }
    }

    /// The first key at or after `from`, of any program, whose history [`Store::forget_history`] would delete.
    pub async fn first_key_in_history(&self, from: &str) -> Result<Option<String>, StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.first_key_in_history(from).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(_) => {
                let _ = from; // ZooKeeper keeps no history
                Ok(None)
            }
            #[cfg(feature = "simulation")]
            Store::Memory(_) => {
                let _ = from; // no other program uses the simulation's store
                Ok(None)
            }
        }
    }

    /// Allows the store to delete the history of all its keys before the revision.
    pub async fn forget_history(&self, before: Revision) -> Result<(), StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.forget_history(before).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(_) => {
                let _ = before; // ZooKeeper keeps no history
                Ok(())
            }
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.forget_history(before).await,
        }
    }

    pub async fn grant(&self, ttl: Duration) -> Result<Lease, StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.grant(ttl).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.grant(ttl).await,
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.grant(ttl).await.map(|id| Lease { id, ttl }),
        }
    }

    pub async fn keep_alive(&self, lease: LeaseId) -> Result<KeepAlive, StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.keep_alive(lease).await,
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.keep_alive(lease).await,
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.keep_alive(lease).await,
        }
    }

    /// Ends a lease without waiting for the answer; used when a member ends.
    pub fn revoke(&self, lease: LeaseId) {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => store.revoke(lease),
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => store.revoke(lease),
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => store.revoke(lease),
        }
    }

    /// Watches the range for changes after `after`. A store without history first reports that something may
    /// have changed.
    pub async fn watch(&self, range: &KeyRange, after: Revision) -> Result<Watch, StoreError> {
        match *self {
            #[cfg(feature = "etcd")]
            Store::Etcd(ref store) => Ok(Watch::Channel(store.watch(range, after).await?)),
            #[cfg(feature = "zookeeper")]
            Store::ZooKeeper(ref store) => Ok(Watch::Channel(store.watch(range, after).await?)),
            #[cfg(feature = "simulation")]
            Store::Memory(ref store) => Ok(Watch::Memory(store.watch(range, after))),
        }
    }
}
