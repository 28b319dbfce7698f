//! Finds the reasons why a valid plan may not reach its goal.

use std::collections::BTreeMap;

use balancer::{Availability, Layout, Move};
use config::BalanceMode;

use crate::number;

/// The first move that keeps a replica on a broker that is down. Only a cluster with the balancer ends it without that broker.
pub fn dead_replica(layout: &Layout, moves: &[Move]) -> Option<String> {
    // A change of the order is no reassignment, and ends at once.
    let is_reassignment = |moved: &&Move| moved.added().next().is_some() || moved.to.len() < moved.from.len();
    moves.iter().filter(is_reassignment).find_map(|moved| {
        let is_kept_and_down = |id: &&i32| moved.from.contains(*id) && layout.broker(**id).is_none();
        let broker = moved.to.iter().find(is_kept_and_down)?;
        Some(format!(
            "{}-{} would keep a replica on broker {broker}, which is down, and this cluster may wait for it forever: \
             start that broker, or add --drain {broker}",
            moved.topic, moved.index
        ))
    })
}

/// The first move that the controller would refuse while it starts the others, because it adds a cordoned broker.
pub fn cordoned_target(layout: &Layout, moves: &[Move]) -> Option<String> {
    let is_cordoned = |id: &i32| {
        layout
            .broker(*id)
            .is_some_and(|broker| broker.availability == Availability::Cordoned)
    };
    moves.iter().find_map(|moved| {
        let broker = moved.added().find(is_cordoned)?;
        Some(format!(
            "{}-{} cannot move to broker {broker}, which is cordoned or decommissioned, so no move was started",
            moved.topic, moved.index
        ))
    })
}

/// The first drained broker that the balancer would see as empty, and so as the best place for its next moves.
pub fn refill(layout: &Layout, drained: &[i32], mode: BalanceMode) -> Option<String> {
    let is_open = |id: &&i32| {
        layout
            .broker(**id)
            .is_some_and(|broker| broker.availability == Availability::Open)
    };
    let broker = drained
        .iter()
        .find(is_open)
        .filter(|_| mode != BalanceMode::Off)?;
    Some(format!(
        "the balancer may move replicas back to broker {broker}: to keep it empty, run `ringlog cluster decommission {broker}`"
    ))
}

/// The first broker that gets more bytes than it has free. The replicas that leave it do not count, because they may leave last.
pub fn lack_of_room(moves: &[Move], free_bytes: &BTreeMap<i32, u64>) -> Option<String> {
    let mut arriving: BTreeMap<i32, u64> = BTreeMap::new();
    for moved in moves {
        let count = moved.added().count() as u64;
        for broker in moved.added() {
            let bytes = arriving.entry(broker).or_default();
            *bytes = bytes.saturating_add(moved.bytes / count);
        }
    }
    arriving.into_iter().find_map(|(broker, bytes)| {
        let free = free_bytes.get(&broker).filter(|free| bytes > **free)?;
        Some(format!(
            "broker {broker} would get {}, and has only {} free",
            number::bytes(bytes),
            number::bytes(*free)
        ))
    })
}

#[cfg(test)]
mod tests {
    use balancer::Broker;

    use super::*;

    fn moved(from: &[i32], to: &[i32], bytes: u64) -> Move {
        Move {
            topic: "t".to_owned(),
            from: from.to_vec(),
            to: to.to_vec(),
            bytes,
            ..Move::default()
        }
    }

    /// Breaks in production: the drain of one of two dead brokers never ends on an earlier version, and nothing has said so.
    #[test]
    fn a_dead_replica_that_stays_is_named() {
        let up = |id| Broker {
            id,
            ..Broker::default()
        };
        let layout = Layout {
            brokers: vec![up(1), up(2)],
            partitions: Vec::new(),
        };
        let doubt = |to: &[i32]| dead_replica(&layout, &[moved(&[1, 8, 9], to, 0)]);
        assert!(doubt(&[1, 2, 9]).unwrap().ends_with("--drain 9"));
        assert!(doubt(&[1, 8]).unwrap().ends_with("--drain 8"));
        assert_eq!(doubt(&[1, 2]).or(doubt(&[9, 8, 1])), None);
    }

    /// Breaks in production: a plan fails after half of its moves have started.
    #[test]
    fn a_move_to_a_cordoned_broker_is_named() {
        let cordoned = Broker {
            id: 3,
            availability: Availability::Cordoned,
            ..Broker::default()
        };
        let layout = Layout {
            brokers: vec![cordoned],
            partitions: Vec::new(),
        };
        assert_eq!(cordoned_target(&layout, &[moved(&[1, 3], &[2, 3], 0)]), None);
        let moves = [moved(&[1], &[2], 0), moved(&[1], &[3], 0)];
        assert!(cordoned_target(&layout, &moves).unwrap().contains("broker 3"));
    }

    /// Breaks in production: an operator stops a drained broker that the balancer has filled again.
    #[test]
    fn a_drain_beside_the_balancer_names_the_decommission() {
        let layout = Layout {
            brokers: vec![Broker::default()],
            partitions: Vec::new(),
        };
        assert!(
            refill(&layout, &[9, 0], BalanceMode::On)
                .unwrap()
                .contains("decommission 0")
        );
        assert_eq!(refill(&layout, &[0], BalanceMode::Off), None);
        assert_eq!(refill(&layout, &[9], BalanceMode::On), None);
    }

    /// Breaks in production: a drain fills the disks of the other brokers, and their producers fail.
    #[test]
    fn all_replicas_that_arrive_at_a_broker_count() {
        let moves = [moved(&[1], &[2, 3], 200), moved(&[1], &[2], 50)];
        let doubt = |free| lack_of_room(&moves, &BTreeMap::from([(2, free)]));
        assert_eq!(
            doubt(149).as_deref(),
            Some("broker 2 would get 150 B, and has only 149 B free")
        );
        assert_eq!(doubt(150), None);
    }
}
