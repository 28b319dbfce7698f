//! Transactions as an administrator sees and ends them (KIP-664), and as a producer writes them.

mod coordinated;
mod hanging;
mod open;
mod producers;
mod writer;

pub use coordinated::{ListedTransaction, Transaction};
pub use open::{HeldPartition, OpenTransactions};
pub use producers::ProducerState;
pub use writer::TransactionWriter;
