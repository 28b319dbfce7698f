//! The new offset of one partition.

/// The target of an offset reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum To {
    Earliest,
    Latest,
    Offset(i64),
    Time(i64),
    Shift(i64),
    Current,
}

/// Offsets of a partition, to compute the group's new offset.
#[derive(Debug, Clone, Copy)]
pub struct PartitionOffsets {
    pub first: i64,
    pub end: i64,
    pub before: Option<i64>,
    pub at_time: Option<i64>,
}

impl PartitionOffsets {
    /// The new offset, always within the partition. `None`: a shift without a committed offset.
    pub fn target(self, to: To) -> Option<i64> {
        Some(self.wanted(to)?.min(self.end).max(self.first))
    }

    /// The offset that was asked for, which may lie outside of the partition.
    pub fn wanted(self, to: To) -> Option<i64> {
        Some(match to {
            To::Earliest => self.first,
            To::Latest => self.end,
            To::Offset(offset) => offset,
            // no record is that late: use the end
            To::Time(_) => self.at_time.filter(|offset| *offset >= 0).unwrap_or(self.end),
            To::Shift(records) => self.before?.saturating_add(records),
            To::Current => self.before.unwrap_or(self.end),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_stay_within_the_partition() {
        // With a committed offset outside of the log, every consumer of the group would apply its own
        // auto.offset.reset.
        let partition = PartitionOffsets {
            first: 10,
            end: 100,
            before: Some(50),
            at_time: Some(60),
        };
        let targets = [
            To::Earliest,
            To::Latest,
            To::Offset(70),
            To::Offset(5),
            To::Offset(500),
            To::Time(1),
            To::Current,
        ];
        assert_eq!(
            targets.map(|to| partition.target(to).unwrap()),
            [10, 100, 70, 10, 100, 60, 50]
        );
        let shifts = [To::Shift(7), To::Shift(-7), To::Shift(-1000), To::Shift(i64::MAX)];
        assert_eq!(shifts.map(|to| partition.target(to).unwrap()), [57, 43, 10, 100]);
        let late = PartitionOffsets {
            at_time: Some(-1),
            ..partition
        };
        assert_eq!(late.target(To::Time(1)), Some(100));
        let uncommitted = PartitionOffsets {
            before: None,
            ..partition
        };
        assert_eq!(uncommitted.target(To::Shift(1)), None);
        assert_eq!(uncommitted.target(To::Current), Some(100));
    }
}
