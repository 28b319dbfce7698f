//! The partitions and voters that the loss of one rack would stop. `cluster health` and the metrics share these rules.
//!
//! They look at the assignment and not at the ISR, so a restart of a broker changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use config::MinInsync;

/// The racks of a cluster's brokers. A broker without a rack survives the loss of any.
pub struct RackLoss<'a> {
    rack_of: BTreeMap<i32, &'a str>,
}

impl<'a> RackLoss<'a> {
    /// `None` with fewer than two racks: such a cluster is not meant to survive the loss of one.
    pub fn among(brokers: impl IntoIterator<Item = (i32, &'a str)>) -> Option<RackLoss<'a>> {
        let rack_of = brokers.into_iter().collect();
        Some(RackLoss { rack_of }).filter(|loss| loss.racks().len() > 1)
    }

    pub fn racks(&self) -> BTreeSet<&'a str> {
        self.rack_of.values().copied().collect()
    }

    /// Whether two of the replicas are in one rack. Otherwise [`RackLoss::fatal_racks`] finds nothing, whatever the topic's configs.
    pub fn shares_rack(&self, replicas: &[i32]) -> bool {
        self.racks_of(replicas)
            .any(|rack| self.count_in(rack, replicas) > 1)
    }

    /// The racks without which a partition would reject `acks=all`, although its replication factor allows the loss of a replica.
    pub fn fatal_racks(&self, replicas: &[i32], min_insync: MinInsync) -> BTreeSet<&'a str> {
        let spare_count = replicas
            .len()
            .saturating_sub(min_insync.required(replicas.len()).max(1));
        let is_fatal = |rack: &&str| spare_count > 0 && self.count_in(rack, replicas) > spare_count;
        self.racks_of(replicas).filter(is_fatal).collect()
    }

    /// The rack's voters, if the others are no majority. Otherwise none.
    pub fn needed_voters(&self, rack: &str, voters: &[i32]) -> Vec<i32> {
        let is_needed = (voters.len() - self.count_in(rack, voters)) * 2 <= voters.len();
        let needed = voters
            .iter()
            .filter(|id| is_needed && self.rack_of.get(*id) == Some(&rack));
        needed.copied().collect()
    }

    fn racks_of(&self, brokers: &[i32]) -> impl Iterator<Item = &'a str> {
        brokers.iter().filter_map(move |id| self.rack_of.get(id).copied())
    }

    fn count_in(&self, rack: &str, brokers: &[i32]) -> usize {
        self.racks_of(brokers).filter(|other| *other == rack).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Broker 6 has no rack.
    fn three_racks() -> RackLoss<'static> {
        RackLoss::among([(1, "a"), (2, "a"), (3, "b"), (4, "b"), (5, "c")]).unwrap()
    }

    /// Breaks in production: a zone outage stops producers without a warning, or every topic with one replica raises an alert.
    #[test]
    fn a_rack_is_fatal_if_it_has_more_replicas_than_the_partition_can_lose() {
        let loss = three_racks();
        let cases: [(&[i32], usize, &[&str]); 8] = [
            (&[1, 3, 5], 2, &[]),
            (&[1, 2, 3], 2, &["a"]),
            (&[1, 2, 3], 1, &[]),
            (&[1, 2], 1, &["a"]),
            (&[1, 2, 3, 4], 3, &["a", "b"]),
            (&[1, 2, 6], 1, &[]),
            (&[1], 1, &[]),
            (&[1, 2, 3], 3, &[]),
        ];
        for (replicas, minimum, expected) in cases {
            let fatal = Vec::from_iter(loss.fatal_racks(replicas, MinInsync::Set(minimum)));
            assert_eq!(fatal, expected, "{replicas:?} with {minimum}");
            assert!(fatal.is_empty() || loss.shares_rack(replicas));
        }
        assert!(!loss.shares_rack(&[1, 3, 5, 6]));
    }

    /// Breaks in production: a zone outage stops the controller, although all partitions are spread.
    #[test]
    fn voters_are_needed_if_the_others_are_no_majority() {
        let loss = three_racks();
        assert_eq!(loss.needed_voters("a", &[1, 2, 3]), [1, 2]);
        assert_eq!(loss.needed_voters("b", &[1, 2, 3, 4]), [3, 4]);
        for voters in [&[1, 3, 5][..], &[1, 2, 3, 4, 5], &[3], &[]] {
            assert!(loss.needed_voters("a", voters).is_empty(), "{voters:?}");
        }
    }

    /// Breaks in production: a cluster in one zone gets a warning for every partition.
    #[test]
    fn one_rack_is_not_judged() {
        assert!(RackLoss::among([(1, "a"), (2, "a")]).is_none());
    }
}
