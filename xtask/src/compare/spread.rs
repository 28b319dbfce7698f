//! Producers that spread their batches over all partitions of a topic, as Kafka's clients do.

use super::figures::number;
use super::load::Load;
use super::row::Row;

/// A load with records of 1 KiB, `acks=all` and five requests in flight on each connection.
#[derive(Debug, Clone, Copy)]
pub struct Spread {
    pub partitions: u32,
    batch_records: u32,
    request_batches: u32,
    connections: u32,
}

impl Spread {
    /// 15 and 63 records fill a `batch.size` of 16 and of 64 KiB.
    pub fn of(row: Row) -> Option<Spread> {
        let (partitions, batch_records, request_batches, connections) = match row {
            Row::Spread6x15 => (6, 15, 1, 2),
            Row::Spread100x15 | Row::Retention => (100, 15, 12, 4),
            Row::Spread100x63 => (100, 63, 4, 4),
            Row::Spread1000x2 => (1000, 2, 100, 4),
            _ => return None,
        };
        Some(Spread {
            partitions,
            batch_records,
            request_batches,
            connections,
        })
    }

    pub fn title(self) -> String {
        format!(
            "{} partitions, {} records a batch",
            number(self.partitions.into()),
            number(self.batch_records.into())
        )
    }

    /// Each broker gets all connections, and its share of a request's batches. So a cluster has no more bytes in flight than one broker.
    pub fn load(self, broker_count: usize) -> Load {
        let request_batches = (self.request_batches / broker_count as u32).max(1);
        Load::new(&format!(
            "produce --record-bytes 1024 --acks all --in-flight 5 --partitions {} --batch-records {} --request-batches {} --connections {}",
            self.partitions, self.batch_records, request_batches, self.connections
        ))
    }
}
