//! Idempotent producers and transactions: the sequences of each producer, the open and the aborted transactions, and their files.
//!
//! [`ProducerStates`] has the rules, and recognises a retried batch.

pub(crate) mod index_repair;
pub mod producer_snapshot;
mod snapshots;
mod states;
pub(crate) mod transaction_checksums;
mod transaction_indexes;

pub use states::{ProducerEntry, ProducerError, ProducerStates};

pub(crate) use producer_snapshot::SnapshotError;
pub(crate) use snapshots::Snapshots;
pub(crate) use states::{ProducerBatch, Verdict};
pub(crate) use transaction_checksums::Checksums;
pub(crate) use transaction_indexes::TransactionIndexes;
