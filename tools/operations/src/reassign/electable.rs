//! Counts the partitions whose leader an election of the preferred leader would change.

use std::collections::BTreeMap;

use client::{AskError, Cluster, Partition, Resource, retry};

const LEADER_RACKS: &str = "ringlog.leader.racks";
const DEMOTED_BROKERS: &str = "ringlog.demoted.brokers";

/// Whether another replica than the leader is in sync.
pub fn is_candidate(partition: &Partition) -> bool {
    partition.has_leader() && partition.isr.iter().any(|id| *id != partition.leader)
}

/// Asks `broker` for the demoted brokers. The list is empty if it does not answer, or if the user may not read its configs.
pub async fn demoted_brokers(cluster: &Cluster, broker: i32) -> Vec<i32> {
    let configs = cluster.configs(&Resource::Broker(Some(broker))).await;
    let entry = configs
        .iter()
        .flatten()
        .find(|entry| entry.name == DEMOTED_BROKERS);
    let ids = entry.and_then(|entry| entry.value.as_deref()).unwrap_or_default();
    ids.split(',').filter_map(|id| id.trim().parse().ok()).collect()
}

/// Counts the candidates that have a better leader. `racks` has the rack of each live broker with one.
pub async fn count(
    cluster: &Cluster,
    candidates: &[(&str, &Partition)],
    racks: &BTreeMap<i32, &str>,
    demoted: &[i32],
) -> Result<usize, AskError> {
    if candidates.is_empty() || racks.is_empty() {
        let electable = candidates
            .iter()
            .filter(|(_, one)| has_better_leader(one, racks, "", demoted));
        return Ok(electable.count());
    }
    let mut topics = Vec::from_iter(candidates.iter().map(|(topic, _)| *topic));
    topics.dedup();
    let ask = async || cluster.topic_configs(&topics, Some(&[LEADER_RACKS])).await;
    let configs = retry(cluster.timeout(), ask).await?;
    let leader_racks = |topic: &str| {
        let entries = configs.get(topic)?.as_ref().ok()?;
        entries
            .iter()
            .find(|entry| entry.name == LEADER_RACKS)?
            .value
            .as_deref()
    };
    let electable = candidates.iter().filter(|(topic, partition)| {
        has_better_leader(partition, racks, leader_racks(topic).unwrap_or_default(), demoted)
    });
    Ok(electable.count())
}

/// The controller's rule: an in-sync replica is the first one in the best rack, or is in a better rack than the leader. Demoted brokers
/// come after all racks.
fn has_better_leader(
    partition: &Partition,
    racks: &BTreeMap<i32, &str>,
    leader_racks: &str,
    demoted: &[i32],
) -> bool {
    let listed = leader_racks
        .split(',')
        .map(str::trim)
        .filter(|rack| !rack.is_empty());
    let rank = |id: i32| match racks.get(&id) {
        _ if demoted.contains(&id) => usize::MAX,
        // The rack of a broker that is down is unknown, and may be the best.
        None if !partition.isr.contains(&id) => 0,
        rack => listed.clone().take_while(|name| Some(name) != rack).count(),
    };
    let preferred = partition.replicas.iter().copied().min_by_key(|id| rank(*id));
    let mut others = partition.isr.iter().copied().filter(|id| *id != partition.leader);
    others.any(|id| Some(id) == preferred || rank(id) < rank(partition.leader))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the console offers an election that changes nothing, or none although a leader is in the wrong rack.
    #[test]
    fn a_better_rack_beats_the_first_replica() {
        // Broker 1 is down whenever it is not in sync.
        let is_electable = |leader, isr: &[i32], leader_racks| {
            let mut racks = BTreeMap::from([(1, "a"), (2, "b"), (3, "b"), (4, "c")]);
            racks.retain(|id, _| isr.contains(id));
            let partition = Partition {
                index: 0,
                leader,
                leader_epoch: 0,
                replicas: vec![1, 2, 3, 4],
                isr: isr.to_vec(),
                offline: Vec::new(),
            };
            has_better_leader(&partition, &racks, leader_racks, &[])
        };
        let (all, rest) = (&[1, 2, 3, 4][..], &[2, 3, 4][..]);
        assert!(is_electable(2, all, "") && is_electable(2, all, "a,b") && is_electable(2, all, "d"));
        assert!(!is_electable(1, all, "") && !is_electable(2, all, "d, b, a"));
        assert!(is_electable(1, all, "b") && is_electable(3, all, "b"));
        assert!(!is_electable(3, rest, "") && !is_electable(3, rest, "a,b"));
        assert!(is_electable(4, rest, "a,b"));
    }

    /// Breaks in production: for as long as a broker is demoted, the console offers an election that changes nothing.
    #[test]
    fn a_demoted_broker_is_not_preferred() {
        let racks = BTreeMap::from([(1, "a"), (2, "b"), (3, "b")]);
        for leader_racks in ["", "a"] {
            let electable = [1, 2, 3].map(|leader| {
                let partition = Partition {
                    index: 0,
                    leader,
                    leader_epoch: 0,
                    replicas: vec![1, 2, 3],
                    isr: vec![1, 2, 3],
                    offline: Vec::new(),
                };
                has_better_leader(&partition, &racks, leader_racks, &[1])
            });
            assert_eq!(electable, [true, false, true]);
        }
    }
}
