//! The offsets at which groups continue after a failover: the newest that are no newer than the copy of the slowest topic.
//!
//! Timeline of the loss otherwise: an application reads orders, writes their invoices, and commits. The standby has the orders and the
//! commit, but not the invoices. After the failover nobody writes them again. No broker knows which topics a group writes, so all count.

use std::collections::BTreeMap;

use types::{Offset, TopicIdPartition};

/// By group.
pub type GroupOffsets = BTreeMap<String, BTreeMap<TopicIdPartition, Offset>>;
/// By topic and partition. [`Offset::NONE`]: unknown.
pub type Ends = BTreeMap<String, Vec<Offset>>;

#[derive(Debug, Default)]
pub struct SafeOffsets {
    safe: GroupOffsets,
    /// Newer offsets, and the source's ends just after them. They stay until they are safe, or a steady lag would never let any be.
    waiting: Option<(GroupOffsets, Ends)>,
}

impl SafeOffsets {
    /// Whether all these offsets are safe, so that no ends need to be read.
    pub fn are(&self, offsets: &GroupOffsets) -> bool {
        self.safe == *offsets
    }

    /// Whether the mirrors had reached the last ends of the source.
    pub fn is_level(&self) -> bool {
        self.waiting.is_none()
    }

    pub fn get(&self, group: &str, partition: TopicIdPartition) -> Option<Offset> {
        self.safe.get(group)?.get(&partition).copied()
    }

    /// `source` has the high watermarks, read after `offsets`. `local` has the last stable offsets of the mirrors: a transaction's commit
    /// of offsets can be visible before its markers, and a failover would abort its records.
    pub fn advance(&mut self, offsets: GroupOffsets, source: Ends, local: &Ends) {
        // Later ends serve as well. They help if a topic was deleted or truncated.
        let is_reached = |earlier: &Ends| {
            source.iter().all(|(topic, ends)| {
                let end_of = |ends: &Ends, index: usize| {
                    ends.get(topic)
                        .and_then(|ends| ends.get(index).copied())
                        .unwrap_or(Offset::ZERO)
                };
                ends.iter().enumerate().all(|(index, end)| {
                    let copied = end_of(local, index).max(Offset::ZERO);
                    [*end, end_of(earlier, index)]
                        .iter()
                        .any(|end| end.is_some() && *end <= copied)
                })
            })
        };
        if is_reached(&source) {
            (self.safe, self.waiting) = (offsets, None);
            return;
        }
        if let Some((safe, _)) = self.waiting.take_if(|(_, ends)| is_reached(ends)) {
            self.safe = safe;
        }
        self.waiting
            .take_if(|(_, ends)| ends.values().flatten().any(|end| !end.is_some()));
        self.waiting.get_or_insert((offsets, source));
    }
}

#[cfg(test)]
mod tests {
    use types::PartitionId;
    use uuid::Uuid;

    use super::*;

    /// Each row has the group's offset in another topic, and the ends of `invoices` on the source and here.
    fn safe_after(rows: &[(i64, i64, i64)]) -> Vec<i64> {
        let (mut safe, orders) = (
            SafeOffsets::default(),
            TopicIdPartition::new(Uuid::nil(), PartitionId(0)),
        );
        let ends = |end| Ends::from([("invoices".to_owned(), vec![Offset(end)])]);
        let round = |&(offset, source, local): &(i64, i64, i64)| {
            let offsets = GroupOffsets::from([("billing".to_owned(), [(orders, Offset(offset))].into())]);
            safe.advance(offsets, ends(source), &ends(local));
            safe.get("billing", orders).map_or(-1, |offset| offset.0)
        };
        rows.iter().map(round).collect()
    }

    /// Breaks in production: a failover skips input whose output is lost.
    #[test]
    fn an_offset_is_safe_when_the_other_topics_have_arrived() {
        assert_eq!(
            safe_after(&[(0, 0, 0), (100, 100, 1), (100, 100, 99), (100, 100, 100)]),
            [0, 0, 0, 100]
        );
    }

    /// Breaks in production: under a steady lag, a failover moves all groups to the log start.
    #[test]
    fn safe_offsets_follow_a_steady_lag() {
        let rows = [(1, 30, 10), (2, 40, 20), (3, 50, 30), (4, 60, 40), (5, 70, 50)];
        assert_eq!(safe_after(&rows), [-1, -1, 1, 1, 3]);
    }

    #[test]
    fn an_unknown_end_proves_nothing_and_blocks_nothing() {
        assert_eq!(safe_after(&[(1, -1, 10), (2, 20, -1), (3, 30, 20)]), [-1, -1, 2]);
    }
}
