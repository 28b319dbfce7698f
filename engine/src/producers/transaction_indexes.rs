//! The transaction indexes of a log.

use std::collections::BTreeSet;

use types::Offset;

/// The segments of a log that have aborted transactions.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransactionIndexes {
    pub(crate) base_offsets: BTreeSet<Offset>,
}
