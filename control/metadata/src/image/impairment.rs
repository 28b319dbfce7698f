//! Why a broker that sends heartbeats cannot serve its partitions.

/// The numbers are stored in the metadata log. If a broker has several impairments, the first one counts.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Impairment {
    DiskStalled = 1,
    MetadataLate = 2,
    LinkBroken = 3,
    /// A full disk affects only the replicas in the full log directories.
    DiskFull = 4,
}

impl Impairment {
    pub const ALL: [Impairment; 4] = [
        Self::DiskStalled,
        Self::MetadataLate,
        Self::LinkBroken,
        Self::DiskFull,
    ];

    pub(crate) fn from_code(code: i8) -> Option<Impairment> {
        Self::ALL.into_iter().find(|known| known.code() == code)
    }

    pub(crate) fn code(self) -> i8 {
        self as i8
    }

    /// The label of its metric.
    pub fn name(self) -> &'static str {
        match self {
            Self::DiskStalled => "disk_stalled",
            Self::MetadataLate => "metadata_late",
            Self::LinkBroken => "link_broken",
            Self::DiskFull => "disk_full",
        }
    }

    pub fn description(self) -> &'static str {
        match self {
            Self::DiskStalled => "its disk hangs, or is much slower than those of the others",
            Self::MetadataLate => "it does not receive the metadata log",
            Self::LinkBroken => "replication between it and another broker fails",
            Self::DiskFull => "a log directory is full",
        }
    }
}
