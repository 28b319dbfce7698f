//! The progress of a rollback in one partition, and the translation of offsets that follows from it.
//!
//! Both logs are equal below the end at the promotion. The committed records above it get other offsets in the old cluster, because
//! markers, aborted records and compaction take different offsets on each side.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use config::MirrorLink;
use serde::{Deserialize, Serialize};

/// Begins each [`rollback_id`].
pub const ID_PREFIX: &str = "ringlog-rollback-";
/// With this many, the JSON stays below Kafka's default of `offset.metadata.max.bytes`.
const RUNS_MAX: usize = 44;

/// The transactional id in the old cluster, and the group that stores the progress there.
pub fn rollback_id(link: &MirrorLink) -> String {
    format!("{ID_PREFIX}{}", link.id.simple())
}

/// The old cluster stores this as the metadata of a committed offset, in the transaction that has the records. It is a data format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackProgress {
    /// Names the topic and its promotion. The progress of an earlier rollback does not count.
    promotion: String,
    promoted_at: i64,
    /// The old cluster has all committed records below this offset of the promoted topic.
    pub next: i64,
    /// The number of offsets that were deleted here before they were copied.
    pub deleted_count: u64,
    /// The offsets of the old cluster from the first to the last record that other producers have written before an appended one.
    strays: Option<Range<i64>>,
    /// In order. The first and the last one are never forgotten.
    runs: Vec<OffsetRun>,
}

/// Records with consecutive offsets in both clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[i64; 4]", into = "[i64; 4]")]
struct OffsetRun {
    here: i64,
    there: i64,
    count: i64,
    /// The offset of the next committed record here.
    until: i64,
}

/// Where a group continues in the old cluster. It skips no record there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Translation {
    Exact(i64),
    /// The run of the offset is forgotten, so the group repeats records.
    Earlier(i64),
    /// The group reads the stray records, and repeats the appended ones up to `skipping`.
    AtStrays {
        offset: i64,
        skipping: i64,
    },
}

impl RollbackProgress {
    pub fn new(promotion: String, promoted_at: i64) -> RollbackProgress {
        RollbackProgress {
            promotion,
            promoted_at,
            next: promoted_at,
            deleted_count: 0,
            strays: None,
            runs: Vec::new(),
        }
    }

    /// `None` unless the text is the progress of this promotion.
    pub fn parse(text: &str, promotion: &str) -> Option<RollbackProgress> {
        let parsed: RollbackProgress = serde_json::from_str(text).ok()?;
        (parsed.promotion == promotion).then_some(parsed)
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("the progress has only texts and numbers")
    }

    /// The old cluster's offset after the last appended record.
    pub fn old_end(&self) -> i64 {
        self.runs
            .last()
            .map_or(self.promoted_at, |run| run.there.saturating_add(run.count))
    }

    pub fn has_appended(&self) -> bool {
        !self.runs.is_empty()
    }

    /// The old cluster has stored a batch at the offsets `there`. Takes the offsets of its records from the front of `here`.
    /// `committed`: the offsets of groups, whose runs are forgotten last.
    pub fn handle_stored(
        &mut self,
        mut there: Range<i64>,
        here: &mut VecDeque<Range<i64>>,
        committed: &BTreeSet<i64>,
    ) {
        while let Some(front) = here.front_mut().filter(|_| !there.is_empty()) {
            let count = (front.end - front.start).min(there.end - there.start);
            self.push(
                OffsetRun {
                    here: front.start,
                    there: there.start,
                    count,
                    until: i64::MAX,
                },
                committed,
            );
            front.start += count;
            there.start += count;
            if front.start == front.end {
                here.pop_front();
            }
        }
    }

    /// Other producers have written records at these offsets of the old cluster, which lie above those of earlier calls.
    pub fn handle_strays(&mut self, offsets: Range<i64>) {
        self.strays.get_or_insert(offsets.start..offsets.end).end = offsets.end;
    }

    /// `old_offset`: the group's present offset in the old cluster. `None`: that is as far already, so the group has never moved,
    /// or has returned.
    pub fn translate(&self, offset: i64, old_offset: Option<i64>) -> Option<Translation> {
        let (there, is_exact) = match self.runs.iter().rfind(|run| run.here < offset) {
            Some(run) => (
                run.there
                    .saturating_add(offset.saturating_sub(run.here).min(run.count)),
                offset <= run.until,
            ),
            None => (offset.min(self.promoted_at), true),
        };
        let read_until = old_offset.unwrap_or(-1);
        (there > read_until).then(|| match &self.strays {
            Some(strays) if there > strays.start && read_until < strays.end => Translation::AtStrays {
                offset: strays.start.max(read_until),
                skipping: there,
            },
            _ if is_exact => Translation::Exact(there),
            _ => Translation::Earlier(there),
        })
    }

    /// Whether a group at `offset` would skip records by continuing at `old_offset`. One that has read appended records has returned.
    pub fn ends_replay(&self, offset: i64, old_offset: i64) -> bool {
        let has_returned = self.runs.first().is_some_and(|run| old_offset > run.there);
        (0..old_offset.min(self.promoted_at)).contains(&offset) && !has_returned
    }

    fn push(&mut self, run: OffsetRun, committed: &BTreeSet<i64>) {
        let old_end = self.old_end();
        if let Some(last) = self.runs.last_mut() {
            if (last.here.saturating_add(last.count), old_end) == (run.here, run.there) {
                last.count = last.count.saturating_add(run.count);
                return;
            }
            last.until = run.here;
        }
        if self.runs.len() >= RUNS_MAX {
            let is_unused = |run: &OffsetRun| {
                committed
                    .range(run.here.saturating_add(1)..)
                    .next()
                    .is_none_or(|offset| *offset > run.until)
            };
            let unused = self.runs[1..].iter().position(is_unused);
            self.runs.remove(unused.map_or(self.runs.len() - 1, |at| at + 1));
        }
        self.runs.push(run);
    }
}

impl From<[i64; 4]> for OffsetRun {
    fn from([here, there, count, until]: [i64; 4]) -> OffsetRun {
        OffsetRun {
            here,
            there,
            count,
            until,
        }
    }
}

impl From<OffsetRun> for [i64; 4] {
    fn from(run: OffsetRun) -> [i64; 4] {
        [run.here, run.there, run.count, run.until]
    }
}

#[cfg(test)]
mod tests {
    use super::Translation::{AtStrays, Earlier, Exact};
    use super::*;

    /// The offsets 12, 13, 14, 20 and 21 become 10, 11, 15, 16 and 17.
    fn copied() -> RollbackProgress {
        let (mut progress, mut here) = (
            RollbackProgress::new("p".to_owned(), 10),
            VecDeque::from([12..15, 20..22]),
        );
        progress.handle_stored(10..12, &mut here, &BTreeSet::new());
        progress.handle_stored(15..18, &mut here, &BTreeSet::new());
        progress
    }

    /// Breaks in production: a group skips or repeats records next to a marker, or a repeated command rewinds it.
    #[test]
    fn a_group_continues_after_its_last_record() {
        for (here, there) in [
            (0, 0),
            (10, 10),
            (12, 10),
            (13, 11),
            (14, 12),
            (15, 16),
            (20, 16),
            (21, 17),
            (22, 18),
            (99, 18),
        ] {
            assert_eq!(copied().translate(here, None), Some(Exact(there)), "{here}");
            assert_eq!(copied().translate(here, Some(there)), None);
        }
    }

    /// Breaks in production: a rollback silently ends a replay, or a repeated one tells a group that has returned to repeat records.
    #[test]
    fn a_group_that_is_behind_its_old_offset_is_replaying() {
        let (progress, without_records) = (copied(), RollbackProgress::new("p".to_owned(), 10));
        assert!(progress.ends_replay(2, 10) && without_records.ends_replay(2, 12));
        assert!(
            !progress.ends_replay(2, 2)
                && !progress.ends_replay(2, 11)
                && !without_records.ends_replay(10, 12)
        );
    }

    /// Breaks in production: no consumer ever reads the records of a producer that was forgotten in the old cluster.
    #[test]
    fn a_group_skips_no_stray_record() {
        let mut progress = copied();
        progress.handle_strays(13..15);
        assert_eq!(progress.translate(14, Some(5)), Some(Exact(12)));
        assert_eq!(
            progress.translate(22, Some(5)),
            Some(AtStrays {
                offset: 13,
                skipping: 18
            })
        );
        assert_eq!(progress.translate(22, Some(15)), Some(Exact(18)));
    }

    /// Breaks in production: Kafka rejects the progress of a topic with many transactions, or their groups repeat records.
    #[test]
    fn the_runs_of_groups_are_kept_within_the_limit() {
        let base = i64::MAX / 2;
        let mut progress = RollbackProgress::new("p".repeat(50), base);
        let mut here = (0..1_000).map(|at| base + 3 * at..base + 3 * at + 2).collect();
        progress.handle_stored(base..base + 2_000, &mut here, &BTreeSet::from([base + 300]));
        assert!(progress.to_json().len() < 4_096);
        assert_eq!(progress.translate(base + 300, None), Some(Exact(base + 200)));
        assert_eq!(progress.translate(base + 301, None), Some(Earlier(base + 200)));
        assert_eq!(progress.translate(base + 2_999, None), Some(Exact(base + 2_000)));
    }

    /// Breaks in production: a later release cannot continue a rollback, or the second rollback of a topic leaves out records.
    #[test]
    fn the_stored_format_names_its_promotion() {
        let text = r#"{"promotion":"p","promoted_at":1,"next":4,"deleted_count":0,"strays":{"start":1,"end":2},"runs":[[1,2,3,9]]}"#;
        assert_eq!(RollbackProgress::parse(text, "p").unwrap().to_json(), text);
        assert_eq!(RollbackProgress::parse(text, "q"), None);
    }
}
