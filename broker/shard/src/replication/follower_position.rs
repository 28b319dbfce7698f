//! A follower's position in a partition, and how it relates to the leader's log.

use types::{BrokerId, ErrorCode, LeaderEpoch, Offset, TopicIdPartition};

use crate::fetch::read::diverging_from;
use crate::partition::Partition;
use crate::shard::Shard;

/// A follower's position in a partition, as in its fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub leader_epoch: i32,
    pub offset: i64,
    pub last_epoch: i32,
    pub log_start: i64,
    /// Negative: see [`doubting`].
    pub max_bytes: i32,
}

impl Position {
    /// Where the logs of the follower and this leader diverge; see [`diverging_from`].
    pub(super) fn diverging(&self, partition: &Partition) -> Result<Option<(i32, i64)>, ErrorCode> {
        diverging_from(partition, LeaderEpoch(self.last_epoch), Offset(self.offset))
    }

    /// Whether the follower has the leader's records below its offset.
    pub(super) fn agrees_with(&self, partition: &Partition) -> bool {
        self.diverging(partition) == Ok(None)
    }
}

/// The `max_bytes` of a follower that got invalid records. Fetches do not check CRCs, so the leader does not know of its damage. It
/// verifies the segment before it answers. Earlier releases read the value as 0, and send one batch.
pub(super) fn doubting(max_bytes: i32) -> i32 {
    -max_bytes.max(1)
}

/// A follower's position, and where the next response begins.
#[derive(Clone, Copy)]
pub(super) struct Progress {
    pub(super) position: Position,
    pub(super) from: Offset,
}

impl Progress {
    /// Whether the leader has records, a log start offset or a diverging epoch to send.
    pub(super) fn needs_response(&self, partition: &Partition) -> bool {
        let log = &partition.log;
        let is_behind = self.from != log.end_offset() || self.position.log_start < log.start_offset().0;
        is_behind || !self.position.agrees_with(partition)
    }
}

impl Shard {
    /// Whether this broker leads in the follower's epoch.
    pub(super) fn leads_in(&self, key: &TopicIdPartition, position: &Position) -> bool {
        let image = self.image();
        image
            .partition(key.topic_id, key.partition)
            .is_some_and(|partition| {
                partition.leader == Some(self.node.id) && partition.leader_epoch.0 == position.leader_epoch
            })
    }

    /// Whether a follower at this position needs no response: the closed log ends there, and the follower is in the ISR or cannot join it.
    pub(super) fn needs_no_response(
        &self,
        key: &TopicIdPartition,
        replica: BrokerId,
        position: &Position,
    ) -> bool {
        let image = self.image();
        let Some(partition) = image.partition(key.topic_id, key.partition) else {
            return false;
        };
        let is_inactive = || image.broker(replica).is_some_and(|broker| !broker.is_active());
        self.leads_in(key, position)
            && (partition.isr.contains(&replica) || is_inactive())
            && self.partitions.known_end(key)
                == Some((
                    Offset(position.offset),
                    LeaderEpoch(position.last_epoch),
                    Offset(position.log_start),
                ))
    }
}
