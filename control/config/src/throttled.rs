//! Replicas that obey the throttle for partition reassignments.

use std::collections::BTreeSet;

use types::{BrokerId, LeanCollect, PartitionId};

/// The value of `leader.` or `follower.replication.throttled.replicas` of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ThrottledReplicas {
    All,
    /// Partition and broker of each throttled replica.
    Some(BTreeSet<(PartitionId, BrokerId)>),
}

impl ThrottledReplicas {
    /// Ignores elements of another form, which the property's bounds reject anyway.
    pub(super) fn read(elements: &[String]) -> ThrottledReplicas {
        if matches!(elements, [only] if only == "*") {
            return ThrottledReplicas::All;
        }
        let replica = |element: &String| {
            let (partition, broker) = element.split_once(':')?;
            Some((
                PartitionId(partition.trim().parse().ok()?),
                BrokerId(broker.trim().parse().ok()?),
            ))
        };
        ThrottledReplicas::Some(elements.iter().filter_map(replica).lean_collect())
    }

    pub fn contains(&self, partition: PartitionId, broker: BrokerId) -> bool {
        match self {
            ThrottledReplicas::All => true,
            ThrottledReplicas::Some(replicas) => replicas.contains(&(partition, broker)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttled_replicas_are_a_list_or_all() {
        // A replica missing here would use the whole network; one too many would slow down in-sync replicas.
        let read = |elements: &[&str]| {
            let elements: Vec<String> = elements.iter().map(|element| (*element).to_owned()).collect();
            ThrottledReplicas::read(&elements)
        };
        let contains = |elements: &[&str], partition, broker| {
            read(elements).contains(PartitionId(partition), BrokerId(broker))
        };
        assert!(contains(&["*"], 7, 3));
        assert!(contains(&["0:1", "12:3"], 12, 3));
        assert!(!contains(&["0:1", "12:3"], 1, 12) && !contains(&["0:1"], 0, 2) && !contains(&[], 0, 0));
    }
}
