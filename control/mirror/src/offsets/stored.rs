//! The form in which this cluster stores a commit of the source, so that a failover can move the group to a safe offset.

use config::MirrorPhase;
use types::Offset;

use super::{Commit, Copied};

/// This cluster's facts about one group in one partition.
#[derive(Clone, Copy, Debug)]
pub struct CommitContext<'a> {
    pub is_share: bool,
    pub phase: MirrorPhase,
    /// The topic has just become a mirror in a failback.
    pub is_adopted: bool,
    /// The group's present commit in this cluster.
    pub stored: Option<&'a Commit>,
    /// The group's offset in [`crate::safe_offsets`].
    pub safe_offset: Option<Offset>,
    /// The mirror's high watermark, if it is known.
    pub end: Option<Offset>,
}

impl CommitContext<'_> {
    /// Turns the source's commit into the one to store.
    pub fn adapt(&self, commit: &mut Commit) {
        // A commit from before an adoption belongs to records that are truncated.
        let stored = self
            .stored
            .filter(|stored| stored.copied.is_some() || !self.is_adopted);
        let earlier = stored.map(|stored| {
            stored
                .copied
                .map_or(stored.offset, |copied| copied.failover_offset)
        });
        let failover_offset = self
            .safe_offset
            .or(earlier)
            .unwrap_or(Offset::ZERO)
            .min(commit.offset);
        match (self.is_share, self.phase.copies()) {
            // A share group can store only one offset. It must be safe during a promotion, too, which can still end in a failover.
            (true, true) => commit.offset = failover_offset,
            (true, false) => {}
            (false, true) => {
                let is_ahead = commit.offset > self.end.unwrap_or(failover_offset);
                commit.copied = Some(Copied {
                    failover_offset,
                    is_ahead,
                });
            }
            (false, false) => commit.copied = Some(Copied::safe(commit.offset)),
        }
    }
}

#[cfg(test)]
mod tests {
    use types::LeaderEpoch;

    use super::*;

    const PROMOTED: MirrorPhase = MirrorPhase::Promoted {
        leader_epoch: LeaderEpoch(1),
        is_failover: false,
    };

    /// The source has committed 10, and 3 is safe.
    fn stored(is_share: bool, phase: MirrorPhase, end: i64) -> Commit {
        let context = CommitContext {
            is_share,
            phase,
            is_adopted: false,
            stored: None,
            safe_offset: Some(Offset(3)),
            end: Some(Offset(end)),
        };
        let mut commit = Commit::at_end(Offset(10));
        context.adapt(&mut commit);
        commit
    }

    /// Breaks in production: the source dies during a promotion, and after the failover a share group skips input whose output is lost.
    #[test]
    fn a_share_group_has_its_safe_offset_until_the_topic_is_writable() {
        let phases = [MirrorPhase::Copying, MirrorPhase::Promoting, PROMOTED];
        assert_eq!(phases.map(|phase| stored(true, phase, 10).offset.0), [3, 3, 10]);
    }

    /// Breaks in production: a member starts beyond the end of the mirror, or waits for an offset that the mirror has.
    #[test]
    fn a_consumer_group_keeps_its_offset_beside_the_safe_one() {
        for (end, is_ahead) in [(9, true), (10, false)] {
            let commit = stored(false, MirrorPhase::Promoting, end);
            let copied = Copied {
                failover_offset: Offset(3),
                is_ahead,
            };
            assert_eq!((commit.offset, commit.copied), (Offset(10), Some(copied)));
        }
    }
}
