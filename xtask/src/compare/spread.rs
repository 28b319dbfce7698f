//! Producers that spread their batches over all partitions of a topic, as Kafka's clients do.

use super::broker::Contender;
use super::figures::{Figure, number};
use super::load::Load;
use super::row::Row;

/// The share of the slower broker's rate at which a paced row sends.
const PACE: f64 = 0.7;

/// A load with records of 1 KiB, `acks=all` and five requests in flight on each connection.
#[derive(Debug, Clone, Copy)]
pub struct Spread {
    partitions: u32,
    batch_records: u32,
    request_batches: u32,
    connections: u32,
}

impl Spread {
    /// 15 and 63 records fill a `batch.size` of 16 and of 64 KiB.
    pub fn of(row: Row) -> Option<Spread> {
        let (partitions, batch_records, request_batches, connections) = match row {
            Row::Spread6x63 | Row::Lz4 | Row::Encrypted | Row::New6x63 | Row::RamDisk | Row::Replicas => {
                (6, 63, 1, 2)
            }
            Row::Spread6x15 | Row::PageCache => (6, 15, 1, 2),
            Row::Spread6x1000 => (6, 1000, 1, 2),
            Row::Spread100x63 | Row::Beside | Row::Paced100 | Row::New100x63 | Row::Sustained => {
                (100, 63, 4, 4)
            }
            Row::Spread100x15 => (100, 15, 12, 4),
            Row::Spread1000x2 | Row::Paced1000 => (1000, 2, 100, 4),
            _ => return None,
        };
        Some(Spread {
            partitions,
            batch_records,
            request_batches,
            connections,
        })
    }

    pub fn partitions(self) -> u32 {
        self.partitions
    }

    pub fn title(self) -> String {
        format!(
            "{} partitions, {} records a batch",
            number(self.partitions.into()),
            number(self.batch_records.into())
        )
    }

    /// The load at full speed, with further options.
    pub fn load(self, options: &str) -> Load {
        Load::new(&format!(
            "produce --record-bytes 1024 --acks all --in-flight 5 --partitions {} --batch-records {} --request-batches {} --connections {} {options}",
            self.partitions, self.batch_records, self.request_batches, self.connections
        ))
    }

    /// The `--rate` of a paced row, from the records per second of all brokers at full speed.
    pub fn paced_rate(self, full_speed: &Figure) -> Option<f64> {
        let rates = Contender::ALL
            .into_iter()
            .filter_map(|who| full_speed.median(who));
        let slower = rates.min_by(f64::total_cmp)?;
        // `--rate` assumes full requests, but the last request of a connection's round has only the remaining partitions.
        let own = self.partitions / self.connections;
        let assumed = own.next_multiple_of(self.request_batches);
        Some((slower * PACE * f64::from(assumed) / f64::from(own)).round())
    }
}

#[cfg(test)]
mod tests {
    use super::super::figures::Figures;
    use super::*;

    /// A lower rate than the table says would flatter both brokers.
    #[test]
    fn the_pace_follows_the_slower_broker() {
        let mut figures = Figures::default();
        for (who, rate) in [(Contender::Ringlog, 200_000.0), (Contender::Kafka, 100_000.0)] {
            figures.add(Row::Spread100x63, "x", "records/s", who, rate);
        }
        let rate = |row| Spread::of(row)?.paced_rate(&figures.lines[0]);
        // 25 partitions take seven requests of four, and 250 take three of a hundred
        assert_eq!(rate(Row::Paced100), Some(78_400.0));
        assert_eq!(rate(Row::Paced1000), Some(84_000.0));
    }
}
