//! Finds records that the source has beyond the ends at which its mirrors became writable.

use config::{MirrorPhase, MirrorTopic};
use types::{Offset, PartitionId};
use uuid::Uuid;

use crate::{SourceLogs, StrayWrite};

/// `promoted_ends`: by partition, [`Offset::NONE`] if it is not known. `earlier`: the previous result, which stays true while
/// a leader of the source does not answer.
pub fn find(promoted_ends: &[Offset], logs: &SourceLogs, earlier: &[StrayWrite]) -> Vec<StrayWrite> {
    let partitions = (0..).map(PartitionId).zip(logs.ends.iter().enumerate());
    let strays = partitions.filter_map(|(partition, (index, source_end))| {
        if !source_end.is_some() {
            return earlier.iter().find(|stray| stray.partition == partition).copied();
        }
        // Nothing was copied from a partition that the source has added since.
        let promoted_at = promoted_ends.get(index).copied().unwrap_or(Offset(0));
        (promoted_at.is_some() && *source_end > promoted_at).then_some(StrayWrite {
            partition,
            promoted_at,
            source_end: *source_end,
        })
    });
    strays.collect()
}

/// Whether the source's topic, which has this mark, has turned into a mirror of the local topic. Its new records then come from here, or
/// from the producers that have returned to it.
pub fn is_way_back(source_mark: &MirrorTopic, local_topic_id: Uuid) -> bool {
    source_mark.source_topic_id == local_topic_id
}

/// After a failback, the source keeps the mark of its own promotion, which is no way back from a later one here. Leader epochs give the
/// order, because those of a mirror are above those of its source.
pub fn was_promoted_before(source: MirrorPhase, local: MirrorPhase) -> bool {
    let epoch = |phase| match phase {
        MirrorPhase::Promoted { leader_epoch, .. } => Some(leader_epoch),
        _ => None,
    };
    epoch(source).is_some() && epoch(source) < epoch(local)
}

/// Markers and compaction make the number of records smaller than this number of offsets.
pub fn record_count(strays: &[StrayWrite]) -> u64 {
    let counts = strays
        .iter()
        .map(|stray| stray.source_end.0.abs_diff(stray.promoted_at.0));
    counts.fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observed::fixtures::logs;

    fn stray(partition: i32, promoted_at: i64, source_end: i64) -> StrayWrite {
        StrayWrite {
            partition: PartitionId(partition),
            promoted_at: Offset(promoted_at),
            source_end: Offset(source_end),
        }
    }

    /// Breaks in production: a forgotten producer raises no alarm, or a partition that was offline at the failover raises a false one.
    #[test]
    fn only_offsets_beyond_a_known_end_are_strays() {
        let ends = [10, 10, 10, -1].map(Offset);
        let found = find(&ends, &logs(&[10, 12, 8, 50, 3, 0]), &[]);
        assert_eq!(found, [stray(1, 10, 12), stray(4, 0, 3)]);
        assert_eq!(record_count(&found), 5);
    }

    /// Breaks in production: the alarm ends whenever a broker of the source restarts.
    #[test]
    fn a_silent_leader_does_not_end_the_alarm() {
        let earlier = [stray(0, 10, 12)];
        assert_eq!(find(&[Offset(10); 2], &logs(&[-1, -1]), &earlier), earlier);
    }
}
