//! Takes leaderships and places in the ISR from impaired brokers (invariant 25), and leaderships from demoted ones.
//!
//! Unlike a fence, a hand-over happens only where healthy replicas can do the work. Its elections are clean.

use std::collections::BTreeSet;

use engine::planted::{self, Bug};
use types::{BrokerId, LeanCollect};

use super::brokers::change_of;
use super::decider::{Context, Controller};
use super::elections::{self, Candidates, ElectionConfigs, Found};
use super::impairments::{Link, Verdict};
use super::partition_change::Election;
use crate::image::{ClusterImage, Impairment};
use crate::record::{BrokerRegistrationChangeRecord, PartitionChangeRecord, Record};

impl Controller {
    pub(super) fn hand_over(&self, context: &mut Context<'_>, image: &ClusterImage) -> Vec<Record> {
        let verdicts = context
            .liveness
            .impairments()
            .judge(context.now, self.node_id, image);
        let mut records = Vec::from_iter(verdicts.into_iter().map(record_of));
        // Any other change may make a hand-over possible, such as a follower that has caught up.
        let state = (
            image.position().offset,
            context.liveness.impairments().responsive(context.now),
            context.broken_links(),
        );
        if records.is_empty() && context.liveness.handed_over_at.as_ref() == Some(&state) {
            return records;
        }
        if let Ok((image, _)) = image.apply(&records) {
            records.extend(self.relieve_brokers(&image, &state.1, &state.2));
        }
        context.liveness.handed_over_at = records.is_empty().then_some(state);
        records
    }

    fn relieve_brokers(
        &self,
        image: &ClusterImage,
        responsive: &BTreeSet<BrokerId>,
        broken: &BTreeSet<Link>,
    ) -> Vec<Record> {
        self.with_election_configs(image, |mut configs| {
            let unfit = image
                .active_brokers()
                .filter(|broker| broker.impairment.is_some() || configs.is_demoted(broker.id));
            let unfit = Vec::from_iter(unfit.map(|broker| broker.id));
            let mut records = Vec::new();
            for broker in &unfit {
                // A partition of several of these brokers is handled once, with the first of them.
                let is_first =
                    |found: &Found<'_>| unfit.iter().find(|id| found.2.replicas.contains(id)) == Some(broker);
                let found = image.partitions_of(*broker).filter(is_first);
                records.extend(found.filter_map(|found| {
                    relieve(found, image, responsive, broken, &mut configs).map(Record::from)
                }));
            }
            records
        })
    }
}

fn relieve(
    found: Found<'_>,
    image: &ClusterImage,
    responsive: &BTreeSet<BrokerId>,
    broken: &BTreeSet<Link>,
    configs: &mut ElectionConfigs<'_>,
) -> Option<PartitionChangeRecord> {
    let (partition, leader) = (found.2, found.2.leader?);
    let is_impaired = |id: &BrokerId| {
        image
            .broker(*id)
            .is_some_and(|broker| partition.is_impaired_on(broker))
    };
    if !partition.isr.iter().any(is_impaired) && !configs.is_demoted(leader) {
        return None;
    }
    let is_healthy = |id: &&BrokerId| {
        responsive.contains(*id) && !is_impaired(id) && Candidates::default().may_lead(image, partition, **id)
    };
    let healthy = |ids: &[BrokerId]| Vec::from_iter(ids.iter().filter(is_healthy).copied());
    let mut change = configs.change(found);
    change.election = Election::Online;
    let mut successors = healthy(&partition.isr);
    if successors.len() >= change.required() && !planted::is(Bug::ImpairedStaysInSync) {
        change.isr.retain(|id| !is_impaired(id));
    }
    let is_cut_off = |id: &BrokerId| broken.contains(&[*id, leader]);
    let is_blamed = is_impaired(&leader) && image.broker(leader)?.impairment == Some(Impairment::LinkBroken);
    let linked_count = |ids: &[BrokerId]| 1 + healthy(ids).iter().filter(|id| !is_cut_off(id)).count();
    if is_blamed
        && successors.iter().all(is_cut_off)
        && image
            .active_brokers()
            .filter(|broker| is_cut_off(&broker.id))
            .count()
            == 1
        && linked_count(&partition.replicas) >= change.required()
        && !planted::is(Bug::CutOffFollowerLeads)
    {
        // Either end of a single link may have failed, and the partition can do without this follower. Timeline of the loss otherwise:
        // the link breaks, the leader acknowledges `acks=1` for seconds, the follower is elected, and the leader truncates them.
        change.isr.clone_from(&partition.isr);
        if linked_count(&partition.isr) >= change.required() {
            change
                .isr
                .retain(|id| *id == leader || !(is_cut_off(id) || is_impaired(id)));
        }
        successors.clear();
    } else if !is_impaired(&leader) {
        successors.retain(|id| configs.is_demoted(leader) && !configs.is_demoted(*id));
    } else if healthy(&partition.replicas).len() < change.required() {
        successors.clear();
    } else if successors.is_empty() && is_blamed {
        // The leader has dropped its followers, and those that are eligible have every committed record. With a working link they
        // catch up first, which also keeps the records of `acks=1`.
        successors = healthy(&partition.eligible_leader_replicas);
        if !successors.is_empty() {
            change.isr.clear();
        }
    }
    // A follower that does not reach the leader lacks the records of `acks=1` since its link broke. It leads only if the partition
    // would otherwise stay with an impaired leader.
    if !is_impaired(&leader) || !successors.iter().all(is_cut_off) {
        successors.retain(|id| !is_cut_off(id));
    }
    if successors.is_empty() {
        successors.push(leader);
    }
    let others = partition
        .replicas
        .iter()
        .copied()
        .filter(|id| !successors.contains(id));
    let others: BTreeSet<BrokerId> = others.lean_collect();
    let record = elections::build(change, image, found, Candidates::without(&others))?;
    if is_cut_off(&record.leader) {
        tracing::warn!(
            topic = %found.0.name,
            partition = found.1.0,
            leader = record.leader.0,
            "the new leader did not reach the old one: recent records of acks=1 may be lost"
        );
    }
    Some(record)
}

fn record_of(verdict: Verdict<'_>) -> Record {
    let broker = verdict.broker.id.0;
    match verdict.impairment {
        Some(impairment) => tracing::warn!(
            broker,
            cause = impairment.description(),
            "a broker is impaired, and hands its partitions over"
        ),
        None => tracing::info!(broker, "a broker is no longer impaired"),
    }
    Record::from(BrokerRegistrationChangeRecord {
        impairment: verdict.impairment.map_or(-1, Impairment::code),
        full_log_dirs: verdict.full_log_dirs,
        ..change_of(verdict.broker)
    })
}
