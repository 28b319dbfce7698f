//! Ids and epochs of brokers, the controller and log directories.

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::number::number;

number! {
    /// A broker's `node.id`.
    BrokerId(i32)
}
number! {
    /// Identifies a registration of a broker: the offset of its record in the metadata log, so it only grows (KIP-380).
    BrokerEpoch(i64)
}
number! {
    /// Generation of the controller, incremented by each new one. It is the leader epoch of the batches that the
    /// controller writes.
    ControllerEpoch(i32)
}

/// Id of a log directory (KIP-858). The first hundred ids are reserved for other meanings.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct DirectoryId(pub Uuid);

impl DirectoryId {
    /// The replica was placed before directories had ids.
    pub const MIGRATING: DirectoryId = DirectoryId(Uuid::from_u128(0));
    /// No directory is assigned yet. The broker chooses one.
    pub const UNASSIGNED: DirectoryId = DirectoryId(Uuid::from_u128(1));
    /// The replica is in an offline directory.
    pub const LOST: DirectoryId = DirectoryId(Uuid::from_u128(2));

    /// Whether this is one of the first hundred ids, which no directory may use.
    pub fn is_reserved(self) -> bool {
        self.0.as_u128() < 100
    }
}
