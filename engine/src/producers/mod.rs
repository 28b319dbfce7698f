//! Idempotent producers and transactions: the sequences of each producer, the open and the aborted transactions, and their files.
//!
//! [`ProducerStates`] has the rules, and recognises a retried batch.

mod index_repair;
pub mod producer_snapshot;
mod replay;
mod scan;
mod snapshots;
mod states;
mod transaction_checksums;
mod transaction_indexes;

pub use states::{ProducerBatch, ProducerEntry, ProducerError, ProducerStates};

pub(crate) use producer_snapshot::SnapshotError;
pub(crate) use replay::ProducerReplay;
pub(crate) use scan::{ProducerScan, read_snapshot};
pub(crate) use snapshots::Snapshots;
pub(crate) use states::Verdict;
pub(crate) use transaction_indexes::{TransactionIndexes, TransactionReader};
