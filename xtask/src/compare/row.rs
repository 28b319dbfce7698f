//! The rows that a run can measure.

use super::stage::Stage;

/// In the order of the tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Row {
    Spread6x15,
    Spread100x15,
    Retention,
    Spread100x63,
    Spread1000x2,
    Small,
    Light,
    Steady,
    Keys,
    Consumers,
    Backlog,
    Rolling,
    Tls,
    Lz4,
    Zstd,
    Recover,
    Disk,
}

const NAMES: [(Row, &str); 17] = [
    (Row::Spread6x15, "6x15"),
    (Row::Spread100x15, "100x15"),
    (Row::Retention, "retention"),
    (Row::Spread100x63, "100x63"),
    (Row::Spread1000x2, "1000x2"),
    (Row::Small, "small"),
    (Row::Light, "light"),
    (Row::Steady, "steady"),
    (Row::Keys, "keys"),
    (Row::Consumers, "consumers"),
    (Row::Backlog, "backlog"),
    (Row::Rolling, "rolling"),
    (Row::Tls, "tls"),
    (Row::Lz4, "lz4"),
    (Row::Zstd, "zstd"),
    (Row::Recover, "recover"),
    (Row::Disk, "disk"),
];

impl Row {
    pub fn name(self) -> &'static str {
        NAMES[self as usize].1
    }

    /// The row, or the set of rows, with this name.
    pub fn named(name: &str) -> Option<Vec<Row>> {
        match name {
            "all" | "summary" => Some(Row::summary()),
            "spread" => Some(
                Row::summary()
                    .into_iter()
                    .filter(|row| *row <= Row::Spread1000x2)
                    .collect(),
            ),
            _ => NAMES
                .iter()
                .find(|(_, known)| *known == name)
                .map(|(row, _)| vec![*row]),
        }
    }

    pub fn summary() -> Vec<Row> {
        let others = [Row::Steady, Row::Rolling, Row::Tls, Row::Lz4, Row::Zstd];
        Vec::from_iter(
            NAMES
                .into_iter()
                .map(|(row, _)| row)
                .filter(|row| !others.contains(row)),
        )
    }

    /// The topic on which the brokers take turns. Rows without one start their own brokers.
    pub fn stage(self) -> Option<Stage> {
        match self {
            Row::Retention => Some(Stage::Retained),
            Row::Spread1000x2 => Some(Stage::Shared),
            Row::Steady | Row::Keys | Row::Consumers | Row::Backlog | Row::Tls | Row::Lz4 | Row::Zstd => {
                Some(Stage::OfWorkload)
            }
            Row::Recover | Row::Disk => None,
            _ => Some(Stage::PerTurn),
        }
    }

    /// Whether the load has a fixed rate, so that its throughput says nothing.
    pub fn is_paced(self) -> bool {
        matches!(
            self,
            Row::Light | Row::Steady | Row::Keys | Row::Tls | Row::Lz4 | Row::Zstd
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_is_found_by_its_name() {
        assert_eq!(NAMES.len(), Row::Disk as usize + 1);
        for (row, _) in NAMES {
            assert_eq!(Row::named(row.name()), Some(vec![row]));
        }
    }
}
