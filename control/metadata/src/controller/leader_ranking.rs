//! Ranks the brokers that could lead a partition, by `ringlog.leader.racks`, demotions and impairments.
//!
//! The racks only order the replicas that may lead anyway. So any in-sync replica beats no leader. Demoted brokers come after all
//! racks, and impaired ones last.

use std::sync::Arc;

use config::{ConfigView, Overrides};
use types::BrokerId;

use crate::image::ClusterImage;

#[derive(Clone, Default)]
pub(super) struct LeaderRanking {
    /// The best rack first.
    racks: Arc<[String]>,
    /// `ringlog.demoted.brokers`
    demoted: Arc<[i32]>,
}

impl LeaderRanking {
    /// `overrides` are the topic's.
    pub(super) fn read(view: &ConfigView<'_>, overrides: &Overrides) -> LeaderRanking {
        LeaderRanking {
            racks: view.leader_racks(overrides).into(),
            demoted: view.demoted_brokers().into(),
        }
    }

    pub(super) fn is_demoted(&self, broker: BrokerId) -> bool {
        self.demoted.contains(&broker.0)
    }

    /// 0 for a broker of the best rack. The brokers of all racks that are not listed share one rank.
    pub(super) fn rank(&self, image: &ClusterImage, id: BrokerId) -> usize {
        let (broker, unlisted) = (image.broker(id), self.racks.len());
        // A broker with one full directory of several still leads the partitions of the others.
        let impaired = broker.filter(|broker| broker.impairment.is_some());
        if impaired.is_some_and(|broker| !(1..broker.log_dirs.len()).contains(&broker.full_log_dirs.len())) {
            return unlisted + 2;
        }
        if self.is_demoted(id) {
            return unlisted + 1;
        }
        let rack = broker.and_then(|broker| broker.rack.as_ref());
        self.racks
            .iter()
            .position(|listed| Some(listed) == rack)
            .unwrap_or(unlisted)
    }

    /// The preferred leader: the first replica in the best rack that has one. It is none that a reassignment is `removing`.
    pub(super) fn preferred(
        &self,
        image: &ClusterImage,
        replicas: &[BrokerId],
        removing: &[BrokerId],
    ) -> Option<BrokerId> {
        self.best(image, replicas.iter().copied(), removing)
    }

    /// The first of the best candidates. One that a reassignment is `removing` would soon lose its leadership again.
    pub(super) fn best(
        &self,
        image: &ClusterImage,
        candidates: impl Iterator<Item = BrokerId>,
        removing: &[BrokerId],
    ) -> Option<BrokerId> {
        candidates.min_by_key(|id| (removing.contains(id), self.rank(image, *id)))
    }
}
