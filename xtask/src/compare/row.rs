//! The rows that a run can measure.

use super::stage::Stage;

/// In the order of the tables. The rows up to [`Row::Disk`] are the summary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Row {
    Spread6x63,
    Spread6x15,
    Spread6x1000,
    Lz4,
    PerfTest,
    Spread100x63,
    Spread100x15,
    Beside,
    Paced100,
    Spread1000x2,
    Paced1000,
    Small,
    Latency,
    Consume,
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

const NAMES: [(Row, &str); 30] = [
    (Row::Spread6x63, "6x63"),
    (Row::Spread6x15, "6x15"),
    (Row::Spread6x1000, "6x1000"),
    (Row::Lz4, "lz4"),
    (Row::PerfTest, "perf-test"),
    (Row::Spread100x63, "100x63"),
    (Row::Spread100x15, "100x15"),
    (Row::Beside, "beside"),
    (Row::Paced100, "100-paced"),
    (Row::Spread1000x2, "1000x2"),
    (Row::Paced1000, "1000-paced"),
    (Row::Small, "small"),
    (Row::Latency, "latency"),
    (Row::Consume, "consume"),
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
                | Row::Small
                | Row::Latency
                | Row::Recover
        )
    }

    /// The topic on which the brokers take turns. Rows without one start their own brokers.
    pub fn stage(self) -> Option<Stage> {
        match self {
            Row::Spread6x63 | Row::Spread6x15 | Row::Spread6x1000 | Row::Lz4 | Row::PerfTest => {
                Some(Stage::Retained(6))
            }
            Row::Spread100x63 | Row::Spread100x15 | Row::Beside | Row::Paced100 => Some(Stage::Retained(100)),
            Row::Spread1000x2 | Row::Paced1000 => Some(Stage::Retained(1000)),
            Row::Small | Row::Latency => Some(Stage::Empty(self)),
            Row::Consume => Some(Stage::Recent),
            _ => None,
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
