//! The number types of a partition's log.

use crate::number::number;

number! {
    /// Position of a record in a partition, counted in records from 0.
    Offset(i64)
}
number! {
    /// Generation of a partition's leader. Each new leader has a greater one.
    LeaderEpoch(i32)
}
number! {
    /// Id of an idempotent or transactional producer.
    ProducerId(i64)
}
number! {
    /// Generation of a producer id. A greater epoch fences smaller ones.
    ProducerEpoch(i16)
}
number! {
    /// Number of a record within a producer id and epoch, per partition. Wraps to 0 after `i32::MAX`.
    Sequence(i32)
}
number! {
    /// Milliseconds since the Unix epoch.
    Timestamp(i64)
}

impl Offset {
    /// Offset of the first record ever written to a partition.
    pub const ZERO: Offset = Offset(0);
    /// Greater than every possible offset of a log.
    pub const MAX: Offset = Offset(i64::MAX);

    /// The offset `records` further on. Saturates instead of wrapping.
    pub const fn saturating_add(self, records: i64) -> Offset {
        Offset(self.0.saturating_add(records))
    }

    /// The offset after this one.
    pub const fn next(self) -> Offset {
        self.saturating_add(1)
    }
}

impl Sequence {
    /// The sequence `records` further on. A producer counts 0, 1, .., `i32::MAX`, 0, ..: the successor of the
    /// greatest sequence is 0, not a negative number.
    pub const fn advance(self, records: i32) -> Sequence {
        let sum = self.0 as i64 + records as i64;
        let period = i32::MAX as i64 + 1;
        Sequence(sum.rem_euclid(period) as i32)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequence_wraps_to_zero_as_the_java_client_counts() {
        // Otherwise a producer would be rejected as out of order after 2^31 records, for ever.
        assert_eq!(Sequence(i32::MAX).advance(1), Sequence(0));
        assert_eq!(Sequence(i32::MAX - 2).advance(5), Sequence(2));
        assert_eq!(Sequence(7).advance(0), Sequence(7));
        assert_eq!(Sequence(0).advance(-1), Sequence(i32::MAX));
    }

    #[test]
    fn numbers_print_as_numbers() {
        assert_eq!(format!("{} {:?}", Offset(5), LeaderEpoch(2)), "5 LeaderEpoch(2)");
        assert_eq!(format!("{:>4}", Offset(5)), "   5");
        assert!(!Timestamp::NONE.is_some());
    }
}
