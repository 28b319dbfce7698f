//! The topic settings that affect the election of leaders.

use super::read::Reader;
use super::replica_counts::MinInsync;

/// Separate from the other settings, because the death of a broker needs it for each of the broker's topics.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ElectionConfig {
    pub min_insync_replicas: MinInsync,
    /// Whether a replica that is not in sync may lead if no in-sync replica is left.
    pub unclean_election: bool,
    /// The bucket may have records that a replica lacks: the topic is tiered, or compacted with a backup.
    pub is_in_bucket: bool,
}

impl ElectionConfig {
    pub(super) fn read(reader: &Reader<'_>, is_in_bucket: bool) -> ElectionConfig {
        ElectionConfig {
            min_insync_replicas: MinInsync::read(reader),
            unclean_election: reader.boolean("unclean.leader.election.enable"),
            is_in_bucket,
        }
    }
}
