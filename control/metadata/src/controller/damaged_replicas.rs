//! ReportDamage: a replica that has lost fsynced records stops leading, and leaves the ISR and the eligible replicas.
//!
//! From then on the metadata remembers the loss: the replica is an ordinary follower that is behind.

use std::collections::BTreeSet;

use engine::planted::{self, Bug};

use super::decider::{Context, Controller, Decision};
use super::elections::{Candidates, build};
use super::error::ApiError;
use super::partition_change::Loss;
use super::producer_ids::check_broker_epoch;
use super::request::{DamagedReplica, ReplicaDamage, ReportDamage};
use super::response::Response;
use crate::image::{ClusterImage, PartitionImage};
use crate::record::Record;
use types::BrokerId;

impl Controller {
    pub(super) fn report_damage(
        &self,
        context: &mut Context<'_>,
        request: &ReportDamage,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let broker = check_broker_epoch(request.broker_id, request.broker_epoch, image)?.id;
        let without = BTreeSet::from([broker]);
        let candidates = Candidates::without(&without);
        self.with_election_configs(image, |mut configs| {
            let (mut records, mut seen) = (Vec::new(), BTreeSet::new());
            let mut withdraw = |replica: &DamagedReplica| {
                let topic = image.topic(replica.topic_id)?;
                let partition = topic.partitions.get(&replica.partition)?;
                let is_current = partition.leader_epoch == replica.leader_epoch
                    && partition.replicas.len() > 1
                    && partition.replicas.contains(&broker)
                    && seen.insert((topic.id, replica.partition));
                let must_stay = replica.damage == ReplicaDamage::BadRange
                    && !has_other_leader(partition, broker, image, candidates);
                if !is_current || must_stay {
                    return None;
                }
                let found = (topic, replica.partition, partition);
                let mut change = configs.change(found);
                change.isr.retain(|member| *member != broker);
                change.unclean = Some((broker, Loss::Records));
                // Timeline of the loss otherwise: the replica has caught up, and the leader asks to add it to the ISR. The replica
                // finds its log shorter. The leader's request arrives, and the short log counts as complete.
                change.needs_new_epoch = !planted::is(Bug::DamageKeepsLeaderEpoch);
                records.extend(build(change, image, found, candidates).map(Record::from));
                let reports = context.liveness.log_reports();
                reports.forget(topic.id, replica.partition, broker);
                tracing::warn!(topic = %topic.name, partition = replica.partition.0, broker = broker.0, damage = ?replica.damage,
                    "a damaged replica is out of sync until it is repaired");
                Some(())
            };
            let replicas = request.replicas.iter();
            let accepted = replicas.map(|replica| withdraw(replica).is_some()).collect();
            Ok(Decision {
                response: Response::ReportDamage(accepted),
                records,
            })
        })
    }
}

/// Whether another broker leads the partition, or can take over at once.
fn has_other_leader(
    partition: &PartitionImage,
    broker: BrokerId,
    image: &ClusterImage,
    candidates: Candidates<'_>,
) -> bool {
    let may_lead = |member: &BrokerId| candidates.may_lead(image, partition, *member);
    partition
        .leader
        .is_some_and(|leader| leader != broker || partition.isr.iter().any(may_lead))
}
