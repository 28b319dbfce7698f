//! Finds the records of aborted transactions, for groups that want committed ones only.

use std::ops::RangeInclusive;

use engine::batch::Batches;
use engine::format::AbortedTransaction;
use reactor::SendChunk;

/// The offsets of batches that belong to one of the transactions.
///
/// # Errors
/// The disk cannot be read.
pub async fn offsets(
    records: &[SendChunk],
    transactions: &[AbortedTransaction],
) -> std::io::Result<Vec<RangeInclusive<i64>>> {
    if transactions.is_empty() {
        return Ok(Vec::new());
    }
    let bytes = SendChunk::gather(records).await?;
    let mut found = Vec::new();
    for batch in Batches::new(&bytes).map_while(Result::ok) {
        let attributes = batch.attributes();
        let Some(producer) = batch.producer().filter(|_| attributes.is_transactional()) else {
            continue;
        };
        let is_aborted = |transaction: &AbortedTransaction| {
            transaction.producer_id == producer.id
                && (transaction.first_offset..=transaction.last_offset).contains(&batch.base_offset())
        };
        if transactions.iter().any(is_aborted) {
            found.push(batch.base_offset().0..=batch.last_offset().0);
        }
    }
    Ok(found)
}
