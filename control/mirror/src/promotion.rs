//! Decides when the topics of a promotion may take writes without a loss.
//!
//! 1. Each topic is *level*: the source has no open transaction, its ends have stayed still, and all in-sync replicas here have them.
//! 2. After all topics are level, the configs, the ACLs and the offsets of groups are copied a last time.
//! 3. A snapshot that began after those copies finds all topics level, at the same ends. Any snapshot that does not returns to step 1.
//!
//! The topics of one request become writable together, because a transaction can span them. The controller gives them one
//! `generation`, and each generation has its own [`Promotion`]. So a blocked topic delays only its own request, and a later request for
//! some of its companions takes them out of it. Nothing here is persistent: a new controller begins at step 1.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::MirrorLink;
use reactor::Instant;
use types::{LeaderEpoch, Offset};
use uuid::Uuid;

use crate::planted::{self, Bug};
use crate::{ObservedMirror, ObservedPartition, Problem, ProblemKind, SourceEnds, SourceLogs};

/// How long the source's ends must stay the same. A lag of 0 between two bursts looks like a finished cut-over. A guess: longer than
/// the linger and the retry backoff of producers.
pub const STILL: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub struct Promotion {
    /// By topic: the source's ends, and the end of the first snapshot that has found them.
    still: BTreeMap<Uuid, (Vec<Offset>, Instant)>,
    /// The end of the snapshot since which all topics are level.
    level_since: Option<Instant>,
}

/// One observation. The caller asks the source last.
pub struct PromotionSnapshot<'a> {
    pub began: Instant,
    pub ended: Instant,
    pub mirrors: &'a [ObservedMirror],
    pub source: Result<&'a SourceEnds, &'a Problem>,
    /// The link is closed, and has no other mirror that copies.
    pub ends_link: bool,
    /// The rounds as they were when the snapshot began.
    pub rounds: &'a Rounds,
}

/// When the latest finished rounds of the link began.
#[derive(Clone, Debug, Default)]
pub struct Rounds {
    /// By topic: a round that has given it the source's configs and partitions.
    pub configs: BTreeMap<String, Instant>,
    /// The round that copied the configs has found a topic of the source that the link selects, and that has
    /// no mirror.
    pub leaves_topics_behind: bool,
    /// A round that has listed the source's ACLs. One that this cluster rejects is a problem of the link, and loses no record.
    pub access: Option<Instant>,
    /// A round that has copied all offsets, except those of the topics in `lacking_offsets`.
    pub groups: Option<Instant>,
    pub lacking_offsets: BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    Wait {
        /// A sentence for each topic of the snapshot.
        reasons: Vec<String>,
        /// The last copies can begin now.
        starts_rounds: bool,
    },
    /// For each topic of the snapshot and each partition: the leader epoch in which the end was observed, and that end.
    Complete(Vec<Vec<(LeaderEpoch, Offset)>>),
}

impl Promotion {
    pub fn handle_snapshot(&mut self, snapshot: &PromotionSnapshot<'_>) -> Step {
        let judged: Vec<_> = snapshot
            .mirrors
            .iter()
            .map(|mirror| self.level_ends(snapshot, mirror))
            .collect();
        let behind_count = judged.iter().filter(|ends| ends.is_err()).count();
        if behind_count > 0 {
            self.level_since = None;
            let others = match behind_count {
                1 => "The topic is ready, and waits for another topic of the same promotion.".to_owned(),
                count => {
                    format!("The topic is ready, and waits for {count} other topics of the same promotion.")
                }
            };
            let reason = |ends: Result<_, String>| ends.err().unwrap_or_else(|| others.clone());
            return Step::Wait {
                reasons: judged.into_iter().map(reason).collect(),
                starts_rounds: false,
            };
        }
        let starts_rounds = self.level_since.is_none();
        let since = *self.level_since.get_or_insert(snapshot.ended);
        match missing_copies(snapshot, since) {
            Some(reasons) => Step::Wait {
                reasons,
                starts_rounds,
            },
            // Its producers would create such a topic here, and use the source's offsets again.
            None if snapshot.ends_link && snapshot.rounds.leaves_topics_behind => Step::Wait {
                reasons: vec![LEFT_BEHIND.to_owned(); snapshot.mirrors.len()],
                starts_rounds,
            },
            None => Step::Complete(judged.into_iter().flatten().collect()),
        }
    }

    /// The ends of a topic that is level, or what it lacks.
    fn level_ends(
        &mut self,
        snapshot: &PromotionSnapshot<'_>,
        mirror: &ObservedMirror,
    ) -> Result<Vec<(LeaderEpoch, Offset)>, String> {
        let earlier = self.still.remove(&mirror.id);
        let logs = source_logs(snapshot.source.map_err(ToString::to_string)?, mirror)?;
        let (_, since) = self.still.entry(mirror.id).or_insert(match earlier {
            Some(earlier) if earlier.0 == logs.ends => earlier,
            _ => (logs.ends.clone(), snapshot.ended),
        });
        let is_still = snapshot.began.saturating_since(*since) >= STILL;
        // A problem that needs the operator comes first: waiting does not end it.
        if let Some(reason) = copy_problem(mirror) {
            return Err(reason);
        }
        if !is_still {
            return Err(format!(
                "The source's end must stay the same for {} s. Stop all producers of the topic there.",
                STILL.as_secs()
            ));
        }
        let ends = logs.ends.iter().zip(&logs.stable_ends);
        let partitions = mirror.partitions.iter().zip(ends);
        partitions
            .map(|(partition, (end, stable_end))| level_end(partition, *end, *stable_end))
            .collect()
    }
}

/// Why a partition of the mirror does not advance.
pub(crate) fn copy_problem(mirror: &ObservedMirror) -> Option<String> {
    mirror.partitions.iter().find_map(|partition| {
        let problem = partition
            .problem()
            .filter(|one| one.kind != ProblemKind::Throttled)?;
        Some(format!(
            "Partition {} is not being copied. {problem}",
            partition.index
        ))
    })
}

/// The logs that the mirror copies, if all their ends are known.
pub(crate) fn source_logs<'a>(
    source: &'a SourceEnds,
    mirror: &ObservedMirror,
) -> Result<&'a SourceLogs, String> {
    let logs = match source.get(&mirror.name) {
        Some(Ok(logs)) if logs.are_source_of(&mirror.mark) => logs,
        Some(Ok(_)) => {
            return Err(format!(
                "The source's topic was deleted and created again. {WITHOUT_SOURCE}"
            ));
        }
        Some(Err(problem)) => return Err(problem.to_string()),
        None => return Err(format!("The source does not have the topic. {WITHOUT_SOURCE}")),
    };
    let (there, here) = (logs.ends.len(), mirror.partitions.len());
    if there != here {
        return Err(format!(
            "The source's topic has {there} partitions, and the mirror has {here}."
        ));
    }
    let is_known = |ends: &[Offset], index: usize| ends.get(index).is_some_and(|end| end.is_some());
    match (0..there).find(|index| !is_known(&logs.ends, *index) || !is_known(&logs.stable_ends, *index)) {
        Some(index) => Err(format!(
            "The end of partition {index} on the source is not known: it has no leader, or its leader does not answer."
        )),
        None => Ok(logs),
    }
}

/// The mirror must end exactly where the source ends, even if the source's last offsets have no record. Groups have committed that
/// end, and would skip new records below it.
pub(crate) fn level_end(
    partition: &ObservedPartition,
    source_end: Offset,
    stable_end: Offset,
) -> Result<(LeaderEpoch, Offset), String> {
    let index = partition.index;
    let Some(progress) = &partition.progress else {
        return Err(format!(
            "The leader of partition {index} in this cluster has not answered."
        ));
    };
    let (end, level) = (progress.end, (progress.leader_epoch, progress.end));
    if stable_end < source_end {
        let producer = match progress.open_transactions.first() {
            Some(producer) => format!(" of producer {producer}"),
            None => String::new(),
        };
        return Err(format!(
            "The source has an open transaction{producer} in partition {index}, from offset {stable_end}. Commit or abort it there."
        ));
    }
    if planted::is(Bug::PromotedWhileBehind) {
        return Ok(level);
    }
    if end != source_end {
        let remedy = match end < source_end {
            true => {
                " If the copy does not advance, compaction has removed the last records: write one record to the partition there."
            }
            false => "",
        };
        return Err(format!(
            "Partition {index} ends at offset {end} here, and at {source_end} on the source.{remedy}"
        ));
    }
    if progress.high_watermark != end {
        return Err(format!(
            "The in-sync replicas of partition {index} have reached offset {} of {end}.",
            progress.high_watermark
        ));
    }
    if !progress.is_verified {
        return Err(format!(
            "The source has not yet confirmed that partition {index} has its records."
        ));
    }
    match progress.open_transactions.first() {
        Some(producer) => Err(format!(
            "Partition {index} has an open transaction of producer {producer}, whose marker the source no longer has. \
             Cancel the promotion and delete the topic to copy it anew, or abort the transaction with `ringlog mirror failover`."
        )),
        None => Ok(level),
    }
}

/// `None`: all copies began at `since` or later.
fn missing_copies(snapshot: &PromotionSnapshot<'_>, since: Instant) -> Option<Vec<String>> {
    let is_fresh = |began: Option<Instant>| began.is_some_and(|began| began >= since);
    let lacks_configs =
        |mirror: &ObservedMirror| !is_fresh(snapshot.rounds.configs.get(&mirror.name).copied());
    let lacks_offsets = |mirror: &ObservedMirror| snapshot.rounds.lacking_offsets.contains(&mirror.name);
    let common = if !is_fresh(snapshot.rounds.groups) || snapshot.mirrors.iter().any(lacks_offsets) {
        "the offsets of groups"
    } else if !is_fresh(snapshot.rounds.access) {
        "the ACLs and quotas"
    } else if snapshot.mirrors.iter().any(lacks_configs) {
        "the configs of the other topics of the same promotion"
    } else {
        return None;
    };
    let reason = |mirror: &ObservedMirror| {
        let what = if lacks_configs(mirror) {
            "the topic's configs"
        } else {
            common
        };
        format!("All records are here. The last copy of {what} is not complete.")
    };
    Some(snapshot.mirrors.iter().map(reason).collect())
}

const LEFT_BEHIND: &str =
    "The topic is ready, but the link selects topics of the source that have no mirror.";
const WITHOUT_SOURCE: &str =
    "`ringlog mirror failover` makes the mirror writable with the records that it has.";

/// Why no promotion of this link can begin.
pub fn refusal(link: &MirrorLink) -> Option<String> {
    link.is_paused.then(|| {
        format!(
            "The link {0} is paused, so it cannot catch up. Run `ringlog mirror resume {0}` first.",
            link.name
        )
    })
}

#[cfg(test)]
mod tests {
    use config::MirrorPhase;
    use types::ProducerId;

    use super::*;
    use crate::observed::fixtures::*;

    /// A promotion whose snapshots take 100 ms.
    struct Run {
        promotion: Promotion,
        now: Instant,
        mirrors: Vec<ObservedMirror>,
        source: SourceEnds,
        rounds: Rounds,
        ends_link: bool,
    }

    impl Run {
        /// The mirrors have everything.
        fn of(names: &[&str]) -> Run {
            let source = |name: &&str| ((*name).to_owned(), Ok(logs(&[10, 20])));
            let mirror = |name: &&str| mirror(name, MirrorPhase::Promoting, &[10, 20]);
            Run {
                promotion: Promotion::default(),
                now: Instant::from_nanos(0),
                mirrors: names.iter().map(mirror).collect(),
                source: names.iter().map(source).collect(),
                rounds: Rounds::default(),
                ends_link: true,
            }
        }

        fn logs(&mut self) -> &mut SourceLogs {
            self.source.get_mut("a").unwrap().as_mut().unwrap()
        }

        fn snapshot(&mut self) -> Step {
            let began = self.now;
            self.now += Duration::from_millis(100);
            self.promotion.handle_snapshot(&PromotionSnapshot {
                began,
                ended: self.now,
                mirrors: &self.mirrors,
                source: Ok(&self.source),
                ends_link: self.ends_link,
                rounds: &self.rounds,
            })
        }

        fn copy(&mut self) {
            self.rounds = Rounds {
                configs: self.source.keys().map(|name| (name.clone(), self.now)).collect(),
                access: Some(self.now),
                groups: Some(self.now),
                ..self.rounds.clone()
            };
        }

        /// The last step of ten seconds in which all rounds succeed.
        fn finish(&mut self) -> Step {
            for _ in 0..100 {
                self.snapshot();
                self.copy();
            }
            self.snapshot()
        }
    }

    #[track_caller]
    fn assert_waits(step: &Step, topic: usize, part: &str) {
        let is_expected = matches!(step, Step::Wait { reasons, .. } if reasons[topic].contains(part));
        assert!(is_expected, "expected to wait for \"{part}\": {step:?}");
    }

    /// Breaks in production: a group's last commit, a config or an ACL stays behind on the source.
    #[test]
    fn the_last_copies_begin_after_the_source_is_still() {
        let mut run = Run::of(&["a"]);
        assert_waits(&run.snapshot(), 0, "Stop all producers");
        run.now += STILL;
        run.copy();
        let early = run.rounds.clone();
        assert!(matches!(
            run.snapshot(),
            Step::Wait {
                starts_rounds: true,
                ..
            }
        ));
        assert!(matches!(
            run.snapshot(),
            Step::Wait {
                starts_rounds: false,
                ..
            }
        ));
        run.copy();
        run.rounds.groups = early.groups;
        assert_waits(&run.snapshot(), 0, "offsets of groups");
        run.copy();
        run.rounds.access = early.access;
        assert_waits(&run.snapshot(), 0, "ACLs");
        run.copy();
        run.rounds.configs = early.configs;
        assert_waits(&run.snapshot(), 0, "topic's configs");
        run.copy();
        let ends = vec![(EPOCH, Offset(10)), (EPOCH, Offset(20))];
        assert_eq!(run.snapshot(), Step::Complete(vec![ends]));
    }

    /// Breaks in production: the promotion of the whole link succeeds, and a topic's producers start again at offset 0.
    #[test]
    fn the_whole_link_waits_for_topics_without_a_mirror() {
        let mut run = Run::of(&["a"]);
        run.rounds.leaves_topics_behind = true;
        assert_waits(&run.finish(), 0, "have no mirror");
        run.ends_link = false;
        assert!(matches!(run.snapshot(), Step::Complete(_)));
    }

    /// Breaks in production: a producer writes during the last copies, and its next burst is lost.
    #[test]
    fn a_write_during_the_last_copies_starts_over() {
        let mut run = Run::of(&["a"]);
        run.snapshot();
        run.now += STILL;
        run.snapshot();
        run.copy();
        *run.logs() = logs(&[11, 20]);
        run.mirrors[0] = mirror("a", MirrorPhase::Promoting, &[11, 20]);
        assert_waits(&run.snapshot(), 0, "Stop all producers");
        run.now += STILL;
        assert_waits(&run.snapshot(), 0, "last copy");
    }

    /// Breaks in production: a topic becomes writable although something of the source is missing, or the status hides what.
    #[test]
    fn each_blocker_is_named() {
        type Blocker = fn(&mut Run);
        let cases: [(Blocker, &str); 12] = [
            (|run| *run.logs() = logs(&[10, 25]), "offset 20 here, and at 25"),
            (|run| *run.logs() = logs(&[10, 15]), "offset 20 here, and at 15"),
            (|run| *run.logs() = logs(&[10, 20, 0]), "3 partitions"),
            (
                |run| *run.logs() = logs(&[10, -1]),
                "partition 1 on the source is not known",
            ),
            (|run| run.logs().topic_id = Uuid::from_u128(5), "created again"),
            (|run| run.logs().stable_ends[1] = Offset(12), "from offset 12"),
            (|run| run.source.clear(), "does not have the topic"),
            (
                |run| progress(&mut run.mirrors[0], 1).high_watermark = Offset(18),
                "18 of 20",
            ),
            (
                |run| progress(&mut run.mirrors[0], 1).is_verified = false,
                "not yet confirmed",
            ),
            (
                |run| progress(&mut run.mirrors[0], 1).open_transactions = vec![ProducerId(7)],
                "producer 7",
            ),
            (
                |run| run.mirrors[0].partitions[1].progress = None,
                "has not answered",
            ),
            (
                |run| run.mirrors[0].partitions[1].stop = Some(problem(ProblemKind::Gap)),
                "Gap. Repair it.",
            ),
        ];
        for (blocker, part) in cases {
            let mut run = Run::of(&["a"]);
            blocker(&mut run);
            assert_waits(&run.finish(), 0, part);
        }
    }

    /// Breaks in production: a transaction's input is writable here while its output is not, or the operator cannot find its producer.
    #[test]
    fn the_topics_of_a_promotion_wait_for_each_other() {
        let mut run = Run::of(&["a", "b"]);
        run.logs().stable_ends[0] = Offset(4);
        progress(&mut run.mirrors[0], 0).open_transactions = vec![ProducerId(7)];
        let step = run.finish();
        assert_waits(&step, 0, "open transaction of producer 7 in partition 0");
        assert_waits(&step, 1, "waits for another topic");
    }

    /// Breaks in production: one broken group keeps all teams from moving, or its own topics move without its offsets.
    #[test]
    fn a_failed_group_blocks_only_its_topics() {
        let finish = |names: &[&str]| {
            let mut run = Run::of(names);
            run.rounds.lacking_offsets.insert("b".to_owned());
            run.finish()
        };
        assert!(matches!(finish(&["a"]), Step::Complete(_)));
        assert_waits(&finish(&["a", "b"]), 0, "offsets of groups");
    }

    /// Breaks in production: a source with a quota, or without topic ids, can never be left.
    #[test]
    fn a_quota_and_missing_topic_ids_do_not_block() {
        let mut run = Run::of(&["a"]);
        progress(&mut run.mirrors[0], 0).problem = Some(problem(ProblemKind::Throttled));
        run.logs().topic_id = Uuid::nil();
        assert!(matches!(run.finish(), Step::Complete(_)));
    }

    /// Breaks in production: the tests would not notice a promotion that loses the source's last records.
    #[test]
    fn the_planted_bug_is_found() {
        let schedule = || {
            let mut run = Run::of(&["a"]);
            *run.logs() = logs(&[10, 25]);
            assert!(matches!(run.finish(), Step::Wait { .. }), "records are lost");
        };
        planted::assert_found(Bug::PromotedWhileBehind, schedule, "records are lost");
    }
}
