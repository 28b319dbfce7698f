//! The topic settings that affect the election of leaders.

use super::read::Reader;
use super::remote_topic::REMOTE_STORAGE_ENABLE;

/// Separate from the other settings, because the death of a broker needs it for each of the broker's topics.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ElectionConfig {
    /// The configured value. A partition with fewer replicas needs only as many as it has.
    pub min_insync_replicas: usize,
    /// Whether a replica that is not in sync may lead if no in-sync replica is left.
    pub unclean_election: bool,
    /// The bucket may have records that a replica lacks.
    pub is_tiered: bool,
}

impl ElectionConfig {
    pub(super) fn read(reader: &Reader<'_>) -> ElectionConfig {
        ElectionConfig {
            min_insync_replicas: reader.count("min.insync.replicas") as usize,
            unclean_election: reader.boolean("unclean.leader.election.enable"),
            is_tiered: reader.boolean(REMOTE_STORAGE_ENABLE),
        }
    }
}
