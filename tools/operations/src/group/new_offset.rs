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
    /// The result of the search for a time, or of the count for a shift.
    pub found: Option<i64>,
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
            To::Time(_) => self.found.filter(|offset| *offset >= 0).unwrap_or(self.end),
            To::Shift(records) => self.found.unwrap_or(self.before?.saturating_add(records)),
            To::Current => self.before.unwrap_or(self.end),
        })
    }

    /// The offset from which a shift counts, and the records that it counts. Each offset outside of the partition counts as a record.
    /// `None` if the offsets alone decide: no partition has more records than offsets.
    pub fn shift_within(self, records: i64) -> Option<(i64, i64)> {
        let (before, nearest) = (self.before?, self.before?.saturating_add(records));
        let from = before.min(self.end).max(self.first);
        (records != 0 && self.first < nearest && nearest < self.end).then(|| (from, nearest - from))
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
            found: Some(60),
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
        let uncounted = PartitionOffsets {
            found: None,
            ..partition
        };
        assert_eq!(shifts.map(|to| uncounted.target(to).unwrap()), [57, 43, 10, 100]);
        assert_eq!(partition.target(To::Shift(7)), Some(60));
        assert_eq!(
            [7, -7, 0, -40, i64::MAX].map(|records| partition.shift_within(records)),
            [Some((50, 7)), Some((50, -7)), None, None, None]
        );
        let expired = PartitionOffsets {
            before: Some(4),
            ..partition
        };
        assert_eq!(
            [6, 8].map(|records| expired.shift_within(records)),
            [None, Some((10, 2))]
        );
        let late = PartitionOffsets {
            found: Some(-1),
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
