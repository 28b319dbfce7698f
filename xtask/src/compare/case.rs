//! The conditions of a measurement: its row, its disk and its durability.

use super::broker::Contender;
use super::row::Row;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Case {
    pub row: Row,
    pub disk: Disk,
    /// `None`: each broker has its default durability.
    pub durability: Option<Durability>,
}

impl Case {
    /// A suffix for the name of a row or of a line.
    pub fn suffix(self) -> String {
        let durability = match self.durability {
            None => "",
            Some(Durability::PageCache) => ", no fsync",
            Some(Durability::Fsync) => ", fsync",
        };
        format!(", {} disk{durability}", self.disk.name())
    }
}

impl From<Row> for Case {
    fn from(row: Row) -> Case {
        Case {
            row,
            disk: Disk::Local,
            durability: None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disk {
    Local,
    /// The model in [`crate::cloud_disk`].
    Cloud,
}

impl Disk {
    pub const ALL: [Disk; 2] = [Disk::Local, Disk::Cloud];

    pub fn name(self) -> &'static str {
        match self {
            Disk::Local => "local",
            Disk::Cloud => "cloud",
        }
    }
}

/// Where a record is when the broker acknowledges it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Durability {
    PageCache,
    Fsync,
}

impl Durability {
    pub const ALL: [Durability; 2] = [Durability::Fsync, Durability::PageCache];

    pub fn topic_config(self, contender: Contender) -> &'static str {
        match (self, contender.is_ringlog()) {
            (Durability::PageCache, true) => "ringlog.durability=page-cache",
            (Durability::Fsync, true) => "ringlog.durability=journal",
            (Durability::PageCache, false) => "flush.messages=9223372036854775807",
            (Durability::Fsync, false) => "flush.messages=1",
        }
    }
}
