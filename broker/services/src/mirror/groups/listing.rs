//! Lists the groups of a cluster, and finds out whether some are missing. No broker reports the groups of a partition of
//! `__consumer_offsets` that has no leader, and none reports an error for them.

use client::{AskError, Cluster, GroupListing};
use metadata::controller::InternalTopic;

/// The number of a partition, its leader and its leader epoch.
type Leader = (i32, i32, i32);

/// The second value says whether the same brokers have coordinated all groups from the start of the listing to its end.
pub async fn list(cluster: &Cluster) -> Result<(GroupListing, bool), AskError> {
    // Boxed, because the compiler limits the depth of types.
    let before = Box::pin(leaders(cluster)).await?;
    let listing = Box::pin(cluster.list_groups()).await?;
    let after = Box::pin(leaders(cluster)).await?;
    Ok((listing, is_covered(&before, &after)))
}

/// Empty if the cluster has no such topic, or does not let this client describe it.
async fn leaders(cluster: &Cluster) -> Result<Vec<Leader>, AskError> {
    let metadata = cluster.metadata(Some(&[InternalTopic::OFFSETS])).await?;
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    let mut leaders =
        Vec::from_iter(partitions.map(|one| (one.partition_index, one.leader_id.0, one.leader_epoch)));
    leaders.sort_unstable();
    Ok(leaders)
}

/// During an election, the old leader may answer after it has resigned, and the new one before it has begun to load.
fn is_covered(before: &[Leader], after: &[Leader]) -> bool {
    before == after && after.iter().all(|(_, leader, _)| *leader >= 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a promotion or a failover ends without the groups of one coordinator, which then repeat or skip records.
    #[test]
    fn an_offline_partition_or_an_election_hides_groups() {
        let (led, offline, moved) = ([(0, 1, 5)], [(0, -1, 6)], [(0, 2, 6)]);
        assert!(is_covered(&led, &led) && is_covered(&[], &[]));
        assert!(!is_covered(&offline, &offline) && !is_covered(&led, &moved));
    }
}
