//! The offsets at which groups continue after a failover: the newest that are no newer than the copy of the slowest topic.
//!
//! Timeline of the loss otherwise: an application reads orders, writes their invoices, and commits. The standby has the orders and the
//! commit, but not the invoices. After the failover nobody writes them again. No broker knows which topics a group writes, so all count.

use std::collections::BTreeMap;

use types::{Offset, PartitionId, TopicIdPartition};

use crate::LaggingPartition;

/// By group.
pub type GroupOffsets = BTreeMap<String, BTreeMap<TopicIdPartition, Offset>>;
/// By topic and partition. [`Offset::NONE`]: unknown.
pub type Ends = BTreeMap<String, Vec<Offset>>;

#[derive(Debug, Default)]
pub struct SafeOffsets {
    safe: GroupOffsets,
    /// Newer offsets, and the source's ends just after them. They stay until they are safe, or a steady lag would never let any be.
    waiting: Option<(GroupOffsets, Ends)>,
    held_back_by: Option<LaggingPartition>,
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

    /// A partition for which newer offsets have waited since an earlier round.
    pub fn held_back_by(&self) -> Option<&LaggingPartition> {
        self.held_back_by.as_ref()
    }

    pub fn get(&self, group: &str, partition: TopicIdPartition) -> Option<Offset> {
        self.safe.get(group)?.get(&partition).copied()
    }

    /// `source` has the high watermarks, read after `offsets`. `local` has the last stable offsets of the mirrors: a transaction's commit
    /// of offsets can be visible before its markers, and a failover would abort its records.
    pub fn advance(&mut self, offsets: GroupOffsets, source: Ends, local: &Ends) {
        if first_lagging(&source, &source, local).is_none() {
            (self.safe, self.waiting, self.held_back_by) = (offsets, None, None);
            return;
        }
        let lagging = self
            .waiting
            .as_ref()
            .and_then(|(_, earlier)| first_lagging(&source, earlier, local));
        if let Some((safe, _)) = self.waiting.take_if(|_| lagging.is_none()) {
            self.safe = safe;
        }
        self.held_back_by = lagging.filter(|_| self.safe != offsets);
        self.waiting
            .take_if(|(_, ends)| ends.values().flatten().any(|end| !end.is_some()));
        self.waiting.get_or_insert((offsets, source));
    }
}

/// The first partition that has reached neither the source's `earlier` end nor its present one, which is lower after a truncation.
fn first_lagging(source: &Ends, earlier: &Ends, local: &Ends) -> Option<LaggingPartition> {
    source.iter().find_map(|(topic, ends)| {
        let end_of = |ends: &Ends, index: usize| {
            ends.get(topic)
                .and_then(|ends| ends.get(index).copied())
                .unwrap_or(Offset::ZERO)
        };
        let index = (0..ends.len()).find(|&index| {
            let copied = end_of(local, index).max(Offset::ZERO);
            let is_reached = |end: Offset| end.is_some() && end <= copied;
            !is_reached(ends[index]) && !is_reached(end_of(earlier, index))
        })?;
        Some(LaggingPartition {
            topic: topic.clone(),
            partition: PartitionId(index as i32),
        })
    })
}

#[cfg(test)]
mod tests {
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

    /// Breaks in production: a failover moves all groups far back, and the status has named no partition or only a busy one.
    #[test]
    fn the_partition_that_does_not_catch_up_is_named() {
        let mut safe = SafeOffsets::default();
        let ends = |ends: [i64; 2]| Ends::from([("invoices".to_owned(), ends.map(Offset).to_vec())]);
        let rounds = [([10, 5], [9, 4]), ([20, 5], [19, 4]), ([30, 5], [29, 5])];
        let named = rounds.map(|(source, local)| {
            let offsets = GroupOffsets::from([("billing".to_owned(), BTreeMap::new())]);
            safe.advance(offsets, ends(source), &ends(local));
            safe.held_back_by().map(|lagging| lagging.partition.0)
        });
        assert_eq!(named, [None, Some(1), None]);
    }

    #[test]
    fn an_unknown_end_proves_nothing_and_blocks_nothing() {
        assert_eq!(safe_after(&[(1, -1, 10), (2, 20, -1), (3, 30, 20)]), [-1, -1, 2]);
    }
}
