//! ReportLogs: elects the replica with the best log, if no live replica is known to be complete (KIP-966).
//!
//! A broker fsyncs before it acknowledges. So a replica that was in sync until it crashed has every acknowledged record, unless its
//! disk is damaged. Damage in the newest records looks like an unfinished write, and only another log reveals it. The *witnesses* of
//! a partition are its eligible replicas, and the ones that crashed while they were in sync or eligible (`last_known_elr`).
//!
//! | reports | decision | why no acknowledged record is lost |
//! |---|---|---|
//! | of all witnesses | elect the best; if no tail is intact, after [`GRACE`] or the reports of all replicas | one intact witness is enough: a log with a later epoch, or a longer one, has all its committed records |
//! | of two witnesses, one with an intact tail | elect the best after [`GRACE`] | only damage on both can hide a record, and only if it leaves no sign |
//! | of two witnesses with torn tails, or of one with an intact tail | elect the best after `ringlog.election.wait.ms` | the absent witness has had the time to boot. Without it, this is an unclean election |
//! | of one witness, with a torn tail | wait | the absent witness may be the only complete one |
//! | of some witnesses, with `ringlog.durability=page-cache` | wait | a power cut takes acknowledged records from all that it hits |
//! | of all replicas, and there is no witness | elect the best | none: all complete logs are damaged, so this is an unclean election |
//!
//! The best log has the latest epoch in its last record, and then the greatest end. A replica that was not in sync competes only
//! within the epoch of the best witness. A later epoch of its own may consist of records that replaced committed ones.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::planted::{self, Bug};
use reactor::Instant;
use uuid::Uuid;

use super::decider::{Context, Controller, Decision};
use super::elections::{Candidates, Found, build};
use super::error::ApiError;
use super::partition_change::Elected;
use super::producer_ids::check_broker_epoch;
use super::request::{LogTail, ReportLogs, ReportedLog};
use super::response::Response;
use crate::image::{ClusterImage, PartitionImage};
use crate::record::Record;
use types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionId};

/// How long an election with a trusted log waits for absent replicas, from the first report on. A guess, which leaves room below ten
/// seconds from a start to a leader.
pub(super) const GRACE: Duration = Duration::from_secs(3);

/// The reports for partitions without a leader. They are only in memory: brokers repeat them until there is a leader.
#[derive(Clone, Debug, Default)]
pub(super) struct LogReports(BTreeMap<(Uuid, PartitionId), Round>);

/// The reports of one leader epoch.
#[derive(Clone, Debug)]
struct Round {
    leader_epoch: LeaderEpoch,
    began: Instant,
    logs: BTreeMap<BrokerId, (BrokerEpoch, ReportedLog)>,
}

type Report = (BrokerId, ReportedLog);

impl Controller {
    pub(super) fn report_logs(
        &self,
        context: &mut Context<'_>,
        request: &ReportLogs,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let broker = check_broker_epoch(request.broker_id, request.broker_epoch, image)?;
        let (now, reports) = (context.now, context.liveness.log_reports());
        let wait_max = Duration::from_millis(self.settings(image).config.cluster.election_wait_ms);
        let records = self.with_election_configs(image, |mut configs| {
            let mut elections = BTreeMap::new();
            for log in &request.logs {
                let Some(found) = leaderless(image, log.topic_id, log.partition, log.leader_epoch) else {
                    continue;
                };
                let round = reports.round(now, log);
                round.logs.insert(broker.id, (broker.epoch, *log));
                let waited = now.saturating_since(round.began);
                let mut change = configs.change(found);
                change.compared = choose(found.2, image, &round.current(found.2, image), waited, wait_max);
                if change.compared.is_some() {
                    let record = build(change, image, found, Candidates::default());
                    elections.extend(record.map(|record| ((log.topic_id, log.partition), record)));
                }
            }
            elections.keys().for_each(|key| drop(reports.0.remove(key)));
            elections.into_values().map(Record::from).collect()
        });
        Ok(Decision {
            response: Response::ReportLogs,
            records,
        })
    }
}

impl LogReports {
    fn round(&mut self, now: Instant, log: &ReportedLog) -> &mut Round {
        let new = || Round {
            leader_epoch: log.leader_epoch,
            began: now,
            logs: BTreeMap::new(),
        };
        let round = self.0.entry((log.topic_id, log.partition)).or_insert_with(new);
        if round.leader_epoch != log.leader_epoch {
            *round = new();
        }
        round
    }

    /// The broker's log is no longer as it was reported.
    pub(super) fn forget(&mut self, topic_id: Uuid, partition: PartitionId, broker: BrokerId) {
        if let Some(round) = self.0.get_mut(&(topic_id, partition)) {
            round.logs.remove(&broker);
        }
    }

    /// Removes the reports of partitions that were deleted, or got a leader in another way.
    pub(super) fn remove_outdated(&mut self, image: &ClusterImage) {
        self.0
            .retain(|(topic_id, id), round| leaderless(image, *topic_id, *id, round.leader_epoch).is_some());
    }

    /// The leader of an unclean election, which waits for no further report. `None` if there is no report.
    pub(super) fn best_so_far(
        &self,
        (topic, id, partition): Found<'_>,
        image: &ClusterImage,
    ) -> Option<Elected> {
        let round = self.0.get(&(topic.id, id));
        let round = round.filter(|round| round.leader_epoch == partition.leader_epoch)?;
        Some(Elected {
            leader: Some(best(partition, &round.current(partition, image))?.0),
            may_lose_records: true,
        })
    }
}

impl Round {
    /// The reports of processes that are still registered and may lead, in the order of the replicas.
    fn current(&self, partition: &PartitionImage, image: &ClusterImage) -> Vec<Report> {
        let reports = partition.replicas.iter().filter_map(|id| {
            let (epoch, log) = self.logs.get(id)?;
            let is_current =
                image.broker(*id)?.epoch == *epoch && Candidates::default().may_lead(image, partition, *id);
            is_current.then_some((*id, *log))
        });
        reports.collect()
    }
}

fn leaderless(
    image: &ClusterImage,
    topic_id: Uuid,
    id: PartitionId,
    epoch: LeaderEpoch,
) -> Option<Found<'_>> {
    let topic = image.topic(topic_id)?;
    let partition = topic.partitions.get(&id)?;
    (partition.leader.is_none() && partition.leader_epoch == epoch).then_some((topic, id, partition))
}

fn is_witness(partition: &PartitionImage, replica: BrokerId) -> bool {
    partition.isr.contains(&replica)
        || partition.eligible_leader_replicas.contains(&replica)
        || partition.last_known_elr.contains(&replica)
}

/// The rules of the module's table. `None`: wait.
fn choose(
    partition: &PartitionImage,
    image: &ClusterImage,
    reports: &[Report],
    waited: Duration,
    wait_max: Duration,
) -> Option<Elected> {
    let replicas = partition.replicas.iter().copied();
    let mut absent = replicas.filter(|id| reports.iter().all(|(reporter, _)| reporter != id));
    let witnesses: Vec<&Report> = reports
        .iter()
        .filter(|(id, _)| is_witness(partition, *id))
        .collect();
    let is_synced = witnesses.iter().all(|(_, log)| log.tail != LogTail::Unsynced);
    let has_intact = witnesses.iter().any(|(_, log)| log.tail == LogTail::Intact);
    let has_all = absent.clone().all(|id| !is_witness(partition, id));
    let is_trusted =
        has_all || (witnesses.len() > 1 && has_intact) || planted::is(Bug::LateWitnessNotAwaited);
    let has_waited = waited >= if is_trusted { GRACE } else { wait_max };
    let is_ready = match witnesses.as_slice() {
        // A broker without the replica's directory has nothing to report.
        [] => absent.all(|id| {
            !is_witness(partition, id)
                && image
                    .broker(id)
                    .is_none_or(|broker| !partition.has_directory_on(broker))
        }),
        _ if planted::is(Bug::FirstLogElected) => true,
        _ if has_all => {
            // A replica that has left the ISR a moment earlier may have what a torn log lacks.
            has_waited || absent.next().is_none() || has_intact
        }
        [only] => has_waited && stands_alone(partition, only),
        [_, _, ..] => has_waited && is_synced,
    };
    is_ready.then_some(Elected {
        leader: Some(best(partition, reports)?.0),
        may_lose_records: witnesses.is_empty() || !is_synced || !is_trusted,
    })
}

/// Whether a log may lead although no second witness confirms it.
fn stands_alone(partition: &PartitionImage, (replica, log): &Report) -> bool {
    // If the metadata names no directory, a new disk passes for the old one.
    let is_same_disk = partition
        .directory_of(*replica)
        .is_some_and(|id| !id.is_reserved());
    let is_intact = log.tail == LogTail::Intact || planted::is(Bug::TornLogTrusted);
    is_intact && (is_same_disk || log.end_offset > Offset::ZERO)
}

/// The first of the best logs.
fn best(partition: &PartitionImage, reports: &[Report]) -> Option<Report> {
    let of_witnesses = reports.iter().filter(|(id, _)| is_witness(partition, *id));
    let epoch_max = of_witnesses.map(|(_, log)| log.last_epoch).max();
    let competes = |(_, log): &&Report| {
        let extends = |epoch| log.last_epoch == epoch && log.tail != LogTail::Damaged;
        epoch_max.is_none_or(extends) || planted::is(Bug::OutOfSyncLogElected)
    };
    let rank = |(id, log): &&Report| {
        let is_undamaged = log.tail != LogTail::Damaged;
        (
            log.last_epoch,
            log.end_offset,
            is_undamaged,
            is_witness(partition, *id),
        )
    };
    reports.iter().rev().filter(competes).max_by_key(rank).copied()
}
