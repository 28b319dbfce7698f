//! A suite is a set of rows with common conditions.

use super::case::{Disk, Durability};
use super::row::Row;
use super::scaling;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Suite {
    Summary,
    /// ringlog alone, with several numbers of shards.
    Shards,
    /// Three brokers, which share both cores with the load.
    Replicas,
    /// TLS and compression.
    Encodings,
}

impl Suite {
    /// The rows in their order. The rolling restart is last, because it leaves Kafka cold.
    pub fn rows(self) -> Vec<Row> {
        match self {
            Suite::Summary => Row::summary(),
            Suite::Shards => scaling::ROWS.to_vec(),
            Suite::Replicas => vec![
                Row::Spread100x15,
                Row::Spread100x63,
                Row::Light,
                Row::Steady,
                Row::Keys,
                Row::Rolling,
            ],
            Suite::Encodings => vec![Row::Tls, Row::Lz4, Row::Zstd],
        }
    }

    /// The disks of the published figures.
    pub fn disks(self) -> Vec<Disk> {
        match self {
            Suite::Summary | Suite::Shards => vec![Disk::Cloud, Disk::Local],
            Suite::Replicas => vec![Disk::Cloud],
            Suite::Encodings => vec![Disk::Local],
        }
    }

    /// The brokers of each contender. Each has a replica of every partition.
    pub fn broker_count(self) -> usize {
        if self == Suite::Replicas { 3 } else { 1 }
    }

    /// Whether each broker has only its default durability.
    pub fn has_only_defaults(self) -> bool {
        matches!(self, Suite::Replicas | Suite::Encodings)
    }

    /// A round has a turn for each of these durabilities. `None` is the broker's default.
    pub fn durabilities(self) -> Vec<Option<Durability>> {
        match self {
            Suite::Summary => Durability::ALL.map(Some).to_vec(),
            Suite::Shards => vec![Some(Durability::Fsync)],
            Suite::Replicas | Suite::Encodings => vec![None],
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Suite::Summary => "summary",
            Suite::Shards => "shards",
            Suite::Replicas => "replicas",
            Suite::Encodings => "encodings",
        }
    }
}
