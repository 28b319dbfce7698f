//! Decides how a link treats one topic of the source, given the local topic with the same name.

use config::{MirrorLink, MirrorPhase, MirrorTopic};
use uuid::Uuid;

use super::SCHEMAS;
use crate::{Problem, ProblemKind};

/// A topic in either cluster.
#[derive(Clone, Debug)]
pub struct TopicFacts {
    /// Nil if the cluster has no topic ids.
    pub id: Uuid,
    pub partition_count: usize,
    /// Only [`judge_taken`] reads the mark of the source's topic.
    pub mark: Option<MirrorTopic>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Ignore,
    Create,
    /// The local topic is its mirror, and gets its partitions and configs.
    Follow,
    /// The link is closed, so the topic gets no mirror.
    TooLate,
    /// Another local topic has the name. [`judge_taken`] decides with the source's mark.
    Taken,
    /// The mirror stays as it is.
    Replaced(Problem),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameConflict {
    /// The source's topic is a mirror of the local one. Copying it back would be a loop.
    Ignore,
    /// The local topic becomes the mirror, and keeps its records.
    Adopt,
}

/// A mirror that the link no longer selects keeps copying. Otherwise a changed pattern would leave a read-only topic that silently
/// falls behind. Once it is deleted, it is not created again.
pub fn judge(
    link: &MirrorLink,
    name: &str,
    is_selected: bool,
    source: &TopicFacts,
    local: Option<&TopicFacts>,
) -> Verdict {
    let Some(local) = local else {
        return match (is_selected, link.is_closed) {
            (false, _) => Verdict::Ignore,
            (true, true) => Verdict::TooLate,
            (true, false) => Verdict::Create,
        };
    };
    let is_own = |mark: &&MirrorTopic| mark.link == link.name && mark.link_id == link.id;
    let Some(mark) = local.mark.as_ref().filter(is_own) else {
        return match is_selected {
            true => Verdict::Taken,
            false => Verdict::Ignore,
        };
    };
    if !mark.phase.copies() {
        return Verdict::Ignore;
    }
    // Without ids, only a loss of partitions shows that the topic is another one.
    let is_replaced = match source.id.is_nil() || mark.source_topic_id.is_nil() {
        true => source.partition_count < local.partition_count,
        false => source.id != mark.source_topic_id,
    };
    if !is_replaced {
        return Verdict::Follow;
    }
    Verdict::Replaced(Problem::new(
        ProblemKind::SourceReplaced,
        "The source's topic was deleted and created again. The mirror keeps the records of the old topic.",
        format!(
            "To copy the new topic instead, run `ringlog topic delete {name}`. To keep the old records and allow writes, run \
             `ringlog mirror failover {} --topic {name}`.",
            link.name
        ),
    ))
}

/// Decides about a local topic that has the name of a source's topic, and is no mirror of this link.
pub fn judge_taken(
    link: &MirrorLink,
    name: &str,
    source: &TopicFacts,
    local: &TopicFacts,
) -> Result<NameConflict, Problem> {
    let taken = |cause: &str, remedy: &str| Err(Problem::new(ProblemKind::NameTaken, cause, remedy));
    let exclude = "leave the topic out of the link with --exclude";
    let delete_or_exclude =
        format!("If its records are not needed, run `ringlog topic delete {name}`. Otherwise {exclude}.");
    let copy_of_local = source
        .mark
        .as_ref()
        .filter(|mark| mark.source_topic_id == local.id);
    let source_promoted_in = match copy_of_local.map(|mark| mark.phase) {
        Some(MirrorPhase::Promoted { leader_epoch, .. }) => Some(leader_epoch),
        Some(_) => return Ok(NameConflict::Ignore),
        None => None,
    };
    if let Some(mark) = &local.mark {
        let other = &mark.link;
        let MirrorPhase::Promoted { leader_epoch, .. } = mark.phase else {
            return taken(
                &format!("The local topic is already a mirror of the link {other}."),
                &format!("Keep using that link, and {exclude}."),
            );
        };
        // After a failback each mark names the other topic. Epochs rise with each move, so the later promotion took the writes.
        if source_promoted_in.is_none_or(|epoch| epoch <= leader_epoch) {
            return taken(
                &format!(
                    "The local topic was a mirror of the link {other} and has been promoted, so it may have records that the source \
                     lacks."
                ),
                &format!(
                    "If the topic has moved here, {exclude}. To discard it and copy anew, run `ringlog topic delete {name}`."
                ),
            );
        }
    }
    match source_promoted_in {
        Some(_) if local.partition_count > source.partition_count => taken(
            "The source has promoted its mirror of the local topic, but the local topic has more partitions.",
            &format!(
                "Give the source's topic {} partitions, and use a link with --failback.",
                local.partition_count
            ),
        ),
        Some(_) if link.is_failback => Ok(NameConflict::Adopt),
        Some(_) => taken(
            "The source has promoted its mirror of the local topic.",
            "Create the link with --failback. The local topic then becomes read-only, and only the missing records are copied.",
        ),
        None if name == SCHEMAS => taken(
            "This cluster has schemas of its own. The schema ids in mirrored records would name the wrong schemas.",
            &delete_or_exclude,
        ),
        None if link.is_failback => taken(
            "A local topic has this name, and the source's topic is not a promoted mirror of it.",
            &delete_or_exclude,
        ),
        None => taken("A local topic has this name.", &delete_or_exclude),
    }
}

/// Kafka forbids two names that differ only in dots and underscores.
pub fn name_collides(local_name: &str) -> Problem {
    Problem::new(
        ProblemKind::NameTaken,
        format!(
            "The name collides with the local topic {local_name}: they differ only in dots and underscores."
        ),
        format!(
            "If its records are not needed, run `ringlog topic delete {local_name}`. Otherwise leave the source's topic out of the \
             link with --exclude."
        ),
    )
}

/// The problem of a mirror whose topic the source does not list. The text names no topic, since all can vanish at once.
pub fn source_deleted(link: &MirrorLink) -> Problem {
    Problem::new(
        ProblemKind::SourceDeleted,
        "The source does not list the topic: it was deleted, or the link's principal may no longer describe it. The mirror keeps its \
         records.",
        format!(
            "If the topic exists, allow the principal READ and DESCRIBE_CONFIGS on it. If it is gone, remove the mirror with \
             `ringlog topic delete TOPIC`, or allow writes with `ringlog mirror failover {} --topic TOPIC`.",
            link.name
        ),
    )
}

/// The replication factor of a new mirror, and the one to which it grows. `replica_counts` are those of the source's partitions. No
/// mirror gets fewer replicas than another new topic, unless the link says so.
pub fn replication_factors(
    link: &MirrorLink,
    replica_counts: impl Iterator<Item = usize>,
    default_factor: usize,
    broker_count: usize,
) -> (i16, i16) {
    if let Some(factor) = link.replication_factor {
        return (factor, factor);
    }
    // A partition has additional replicas while it is reassigned.
    let of_source = replica_counts.min().unwrap_or(1);
    let wanted = of_source.max(default_factor.min(broker_count));
    let factor = |count: usize| i16::try_from(count.max(1)).unwrap_or(i16::MAX);
    (factor(wanted.min(broker_count)), factor(wanted))
}

#[cfg(test)]
mod tests {
    use types::{LeaderEpoch, ProducerId};

    use super::*;

    const SOURCE: Uuid = Uuid::from_u128(1);
    const LOCAL: Uuid = Uuid::from_u128(2);
    const LINK: Uuid = Uuid::from_u128(3);
    const OTHER: Uuid = Uuid::from_u128(4);

    fn link() -> MirrorLink {
        MirrorLink {
            name: "old".to_owned(),
            id: LINK,
            ..MirrorLink::default()
        }
    }

    fn failback() -> MirrorLink {
        MirrorLink {
            is_failback: true,
            ..link()
        }
    }

    fn plain(id: Uuid, partition_count: usize) -> TopicFacts {
        TopicFacts {
            id,
            partition_count,
            mark: None,
        }
    }

    fn marked(id: Uuid, link_id: Uuid, source_topic_id: Uuid, phase: MirrorPhase) -> TopicFacts {
        let mark = MirrorTopic {
            link: "old".to_owned(),
            link_id,
            source_topic_id,
            phase,
            generation: 0,
            created_ms: 0,
            is_in_rollback: false,
            own_producer_ids_below: ProducerId(0),
        };
        TopicFacts {
            mark: Some(mark),
            ..plain(id, 3)
        }
    }

    fn promoted(epoch: i32) -> MirrorPhase {
        MirrorPhase::Promoted {
            leader_epoch: LeaderEpoch(epoch),
            is_failover: false,
        }
    }

    /// Breaks in production: a topic that the operator has excluded or deleted returns, or a mirror silently falls behind.
    #[test]
    fn only_open_links_create_selected_topics_and_mirrors_always_follow() {
        let closed = MirrorLink {
            is_closed: true,
            ..link()
        };
        let source = plain(SOURCE, 3);
        assert_eq!(judge(&link(), "t", true, &source, None), Verdict::Create);
        assert_eq!(judge(&link(), "t", false, &source, None), Verdict::Ignore);
        assert_eq!(judge(&closed, "t", true, &source, None), Verdict::TooLate);
        let mirror = marked(LOCAL, LINK, SOURCE, MirrorPhase::Promoting);
        assert_eq!(
            judge(&closed, "t", false, &source, Some(&mirror)),
            Verdict::Follow
        );
    }

    /// Breaks in production: the source's retention reaches a topic that takes writes here, and deletes its records.
    #[test]
    fn topics_that_do_not_copy_for_this_link_never_follow() {
        let verdict = |local: TopicFacts| judge(&link(), "t", true, &plain(SOURCE, 3), Some(&local));
        assert_eq!(verdict(marked(LOCAL, LINK, SOURCE, promoted(9))), Verdict::Ignore);
        assert_eq!(
            verdict(marked(LOCAL, LINK, SOURCE, MirrorPhase::FailingOver)),
            Verdict::Ignore
        );
        assert_eq!(verdict(marked(LOCAL, OTHER, SOURCE, promoted(9))), Verdict::Taken);
        assert_eq!(verdict(plain(LOCAL, 3)), Verdict::Taken);
    }

    /// Breaks in production: a mirror gets the configs of another topic, or stops because its source was upgraded.
    #[test]
    fn a_replaced_source_is_recognised_with_and_without_ids() {
        let is_replaced = |marked_id: Uuid, source: TopicFacts| {
            let mirror = marked(LOCAL, LINK, marked_id, MirrorPhase::Copying);
            matches!(
                judge(&link(), "t", true, &source, Some(&mirror)),
                Verdict::Replaced(_)
            )
        };
        assert!(is_replaced(SOURCE, plain(OTHER, 3)));
        assert!(is_replaced(Uuid::nil(), plain(Uuid::nil(), 2)));
        assert!(!is_replaced(Uuid::nil(), plain(SOURCE, 3)));
        // A broker of the source may not know the new partitions yet.
        assert!(!is_replaced(SOURCE, plain(SOURCE, 2)));
    }

    /// Breaks in production: an unrelated local topic becomes read-only, or two clusters copy each other's copies.
    #[test]
    fn only_the_origin_of_a_promoted_mirror_is_adopted() {
        let local = plain(LOCAL, 3);
        let moved = marked(SOURCE, OTHER, LOCAL, promoted(1001));
        assert_eq!(
            judge_taken(&failback(), "t", &moved, &local),
            Ok(NameConflict::Adopt)
        );
        let refusal = judge_taken(&link(), "t", &moved, &local).unwrap_err();
        assert!(refusal.remedy.contains("--failback"));
        let copying = marked(SOURCE, OTHER, LOCAL, MirrorPhase::Copying);
        assert_eq!(
            judge_taken(&link(), "t", &copying, &local),
            Ok(NameConflict::Ignore)
        );
        for unrelated in [plain(SOURCE, 3), marked(SOURCE, OTHER, OTHER, promoted(1001))] {
            let refusal = judge_taken(&failback(), "t", &unrelated, &local).unwrap_err();
            assert!(refusal.kind == ProblemKind::NameTaken && !refusal.remedy.contains("--failback"));
        }
        assert!(judge_taken(&failback(), "t", &moved, &plain(LOCAL, 4)).is_err());
    }

    /// Breaks in production: a second failback in the same direction makes the active topic a mirror of the abandoned one.
    #[test]
    fn of_two_promoted_topics_only_the_earlier_one_is_adopted() {
        let source = marked(SOURCE, OTHER, LOCAL, promoted(2002));
        let taken = |phase| judge_taken(&failback(), "t", &source, &marked(LOCAL, OTHER, SOURCE, phase));
        assert_eq!(taken(promoted(1001)), Ok(NameConflict::Adopt));
        assert!(taken(promoted(3003)).is_err());
        assert!(taken(MirrorPhase::Copying).is_err());
    }

    /// Breaks in production: a small cluster cannot create mirrors, or a reassignment on the source inflates them for good.
    #[test]
    fn the_replication_factor_fits_the_cluster() {
        assert_eq!(replication_factors(&link(), [4, 5].into_iter(), 3, 6), (4, 4));
        assert_eq!(replication_factors(&link(), [1].into_iter(), 3, 6), (3, 3));
        assert_eq!(replication_factors(&link(), [3].into_iter(), 2, 2), (2, 3));
        let chosen = MirrorLink {
            replication_factor: Some(3),
            ..link()
        };
        assert_eq!(replication_factors(&chosen, [5].into_iter(), 4, 5), (3, 3));
    }
}
