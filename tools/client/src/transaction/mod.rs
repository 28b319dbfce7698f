//! Transactions as an administrator sees and ends them (KIP-664).

mod coordinated;
mod hanging;
mod open;
mod producers;

pub use coordinated::{ListedTransaction, Transaction};
pub use open::{HeldPartition, OpenTransactions};
pub use producers::ProducerState;
