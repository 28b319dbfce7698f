//! The topic settings that affect the election of leaders.

use super::read::Reader;

/// Separate from the other settings, because the death of a broker needs it for each of the broker's topics.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ElectionConfig {
    /// The configured value. A partition with fewer replicas needs only as many as it has.
    pub min_insync_replicas: usize,
    /// Whether a replica that is not in sync may lead if no in-sync replica is left.
    pub unclean_election: bool,
    /// The bucket may have records that a replica lacks: the topic is tiered, or compacted with a backup.
    pub is_in_bucket: bool,
}

impl ElectionConfig {
    pub(super) fn read(reader: &Reader<'_>, is_in_bucket: bool) -> ElectionConfig {
        ElectionConfig {
            min_insync_replicas: reader.count("min.insync.replicas") as usize,
            unclean_election: reader.boolean("unclean.leader.election.enable"),
            is_in_bucket,
        }
    }
}
