//! The rows that a run can measure.

use super::stage::Stage;

/// In the order of the tables. The rows up to [`Row::Disk`] are the summary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Row {
    Spread6x63,
    Spread6x15,
    Spread6x1000,
    Lz4,
    Encrypted,
    PerfTest,
    Spread100x63,
    Spread100x15,
    Paced100,
    Beside,
    Spread1000x2,
    Paced1000,
    New6x63,
    New100x63,
    PageCache,
    Small,
    Latency,
    Light,
    Consume,
    FirstRead,
    Returning,
    Sustained,
    RamDisk,
    Replicas,
    Recover,
    Disk,
    Produce,
    Batches,
    Behind,
    Cold,
    Neighbour,
    Partitions,
    Restart,
    Idle,
    Start,
    Groups,
    Transactions,
    Tls,
    Permissions,
    Ceiling,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Environment {
    Plain,
    /// Both brokers have the same limit, which includes their page cache.
    MemoryLimit,
    /// The data directories are in memory.
    RamDisk,
}

const NAMES: [(Row, &str); 40] = [
    (Row::Spread6x63, "6x63"),
    (Row::Spread6x15, "6x15"),
    (Row::Spread6x1000, "6x1000"),
    (Row::Lz4, "lz4"),
    (Row::Encrypted, "6x63-tls"),
    (Row::PerfTest, "perf-test"),
    (Row::Spread100x63, "100x63"),
    (Row::Spread100x15, "100x15"),
    (Row::Paced100, "100-paced"),
    (Row::Beside, "beside"),
    (Row::Spread1000x2, "1000x2"),
    (Row::Paced1000, "1000-paced"),
    (Row::New6x63, "6x63-new"),
    (Row::New100x63, "100x63-new"),
    (Row::PageCache, "page-cache"),
    (Row::Small, "small"),
    (Row::Latency, "latency"),
    (Row::Light, "light"),
    (Row::Consume, "consume"),
    (Row::FirstRead, "first-read"),
    (Row::Returning, "returning"),
    (Row::Sustained, "sustained"),
    (Row::RamDisk, "ram-disk"),
    (Row::Replicas, "replicas"),
    (Row::Recover, "recover"),
    (Row::Disk, "disk"),
    (Row::Produce, "produce"),
    (Row::Batches, "batches"),
    (Row::Behind, "behind"),
    (Row::Cold, "cold"),
    (Row::Neighbour, "neighbour"),
    (Row::Partitions, "partitions"),
    (Row::Restart, "restart"),
    (Row::Idle, "idle"),
    (Row::Start, "start"),
    (Row::Groups, "groups"),
    (Row::Transactions, "transactions"),
    (Row::Tls, "tls"),
    (Row::Permissions, "permissions"),
    (Row::Ceiling, "ceiling"),
];

const SPREAD: [Row; 6] = [
    Row::Spread6x63,
    Row::Spread6x15,
    Row::Spread6x1000,
    Row::Spread100x63,
    Row::Spread100x15,
    Row::Spread1000x2,
];

impl Row {
    pub fn name(self) -> &'static str {
        NAMES[self as usize].1
    }

    /// The row, or the set of rows, with this name.
    pub fn named(name: &str) -> Option<Vec<Row>> {
        match name {
            "all" => Some(NAMES.map(|(row, _)| row).to_vec()),
            "summary" => Some(Row::summary()),
            "spread" => Some(SPREAD.to_vec()),
            _ => NAMES
                .iter()
                .find(|(_, known)| *known == name)
                .map(|(row, _)| vec![*row]),
        }
    }

    pub fn summary() -> Vec<Row> {
        NAMES
            .into_iter()
            .map(|(row, _)| row)
            .filter(|row| row.is_in_summary())
            .collect()
    }

    pub fn is_in_summary(self) -> bool {
        self <= Row::Disk
    }

    pub fn is_in_readme(self) -> bool {
        matches!(
            self,
            Row::Spread6x63
                | Row::Spread100x63
                | Row::Spread1000x2
                | Row::New100x63
                | Row::FirstRead
                | Row::Returning
                | Row::Small
                | Row::Latency
                | Row::Recover
        )
    }

    /// The topic on which the brokers take turns. Rows without one start their own brokers.
    pub fn stage(self) -> Option<Stage> {
        match self {
            Row::Spread6x63
            | Row::Spread6x15
            | Row::Spread6x1000
            | Row::Lz4
            | Row::Encrypted
            | Row::PerfTest
            | Row::RamDisk => Some(Stage::Retained(6)),
            Row::Spread100x63 | Row::Spread100x15 | Row::Paced100 | Row::Beside | Row::Sustained => {
                Some(Stage::Retained(100))
            }
            Row::Spread1000x2 | Row::Paced1000 => Some(Stage::Retained(1000)),
            Row::PageCache | Row::Small | Row::Latency | Row::Light => Some(Stage::Empty(self)),
            Row::New6x63 | Row::New100x63 | Row::FirstRead | Row::Returning => Some(Stage::PerTurn(self)),
            Row::Consume => Some(Stage::Recent),
            _ => None,
        }
    }

    /// Rows with the same environment share their brokers.
    pub fn environment(self) -> Environment {
        match self {
            Row::Sustained => Environment::MemoryLimit,
            Row::RamDisk => Environment::RamDisk,
            _ => Environment::Plain,
        }
    }

    /// The row at full speed from which a paced row takes its rate.
    pub fn paced_by(self) -> Option<Row> {
        match self {
            Row::Paced100 => Some(Row::Spread100x63),
            Row::Paced1000 => Some(Row::Spread1000x2),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_is_found_by_its_name() {
        assert_eq!(NAMES.len(), Row::Ceiling as usize + 1);
        for (row, _) in NAMES {
            assert_eq!(Row::named(row.name()), Some(vec![row]));
        }
    }
}
