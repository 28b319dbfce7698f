//! The rows that a run can measure.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Row {
    Produce,
    Batches,
    Small,
    Latency,
    Consume,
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

impl Row {
    pub const ALL: [Row; 17] = [
        Row::Produce,
        Row::Batches,
        Row::Small,
        Row::Latency,
        Row::Consume,
        Row::Behind,
        Row::Cold,
        Row::Neighbour,
        Row::Partitions,
        Row::Restart,
        Row::Idle,
        Row::Start,
        Row::Groups,
        Row::Transactions,
        Row::Tls,
        Row::Permissions,
        Row::Ceiling,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Row::Produce => "produce",
            Row::Batches => "batches",
            Row::Small => "small",
            Row::Latency => "latency",
            Row::Consume => "consume",
            Row::Behind => "behind",
            Row::Cold => "cold",
            Row::Neighbour => "neighbour",
            Row::Partitions => "partitions",
            Row::Restart => "restart",
            Row::Idle => "idle",
            Row::Start => "start",
            Row::Groups => "groups",
            Row::Transactions => "transactions",
            Row::Tls => "tls",
            Row::Permissions => "permissions",
            Row::Ceiling => "ceiling",
        }
    }

    pub fn named(name: &str) -> Option<Row> {
        Row::ALL.into_iter().find(|row| row.name() == name)
    }
}
