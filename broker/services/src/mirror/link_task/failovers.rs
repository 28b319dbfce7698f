//! Completes failovers: takes the final ends, clamps the offsets of groups, and stores the report. Nothing here waits for the source.
//!
//! Each step can be repeated, so a new controller begins again with the first.

use std::collections::BTreeMap;
use std::time::Duration;

use client::Cluster;
use config::{MirrorLink, MirrorPhase};
use metadata::controller::{Completion, MirrorChange};
use metadata::image::ClusterImage;
use mirror::{Clamp, ObservedMirror, Problem, failover};
use reactor::Instant;
use types::{LeaderEpoch, Offset};
use uuid::Uuid;

use super::reports::Subtask;
use super::task::LinkTask;
use crate::mirror::host::Host;
use crate::mirror::{groups, local, status};

/// Leaders learn of their new epochs within milliseconds.
const PAUSE: Duration = Duration::from_millis(100);
/// After a coordinator or the controller has failed. Kafka's `retry.backoff.max.ms`.
const BACKOFF: Duration = Duration::from_secs(1);
/// The wait for a partition of `__consumer_offsets` without a leader. It outlasts an election, and a region must not stay down for it.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Failovers {
    /// When this controller first saw each topic fail over.
    seen_at: BTreeMap<Uuid, Instant>,
    /// By topic: clamps that are made, and that no stored report has yet.
    clamps: BTreeMap<String, Vec<Clamp>>,
    /// Since when some groups have had no coordinator.
    uncovered_since: Option<Instant>,
    local: Option<Cluster>,
}

/// A topic whose ends are final.
struct EndedMirror {
    mirror: ObservedMirror,
    ends: Vec<Option<(LeaderEpoch, Offset)>>,
}

pub async fn run(host: &Host, link_task: &LinkTask) {
    loop {
        link_task.until(|view| !view.failing_over.is_empty()).await;
        let mut failovers = Failovers::default();
        while !link_task.view().failing_over.is_empty() {
            let pause = failovers.advance(host, link_task, &link_task.view().link).await;
            reactor::sleep(pause).await;
        }
        host.reports
            .set_waits(&link_task.view().link, Subtask::Failovers, Vec::new());
    }
}

impl Failovers {
    /// Completes the topics whose ends are final. Returns the pause before the next attempt.
    async fn advance(&mut self, host: &Host, link_task: &LinkTask, link: &MirrorLink) -> Duration {
        let began = reactor::now();
        let Some(image) = local::image(&host.main).await else {
            return BACKOFF;
        };
        let mirrors =
            status::with_ends(host, &image, link, |mark| mark.phase == MirrorPhase::FailingOver).await;
        let (mut ended, mut waits_for) = (Vec::new(), Vec::new());
        for mirror in mirrors {
            // The wait ends only with an answer that was asked for after its timeout.
            let waited = began.saturating_since(*self.seen_at.entry(mirror.id).or_insert(began));
            match failover::final_ends(&mirror, waited) {
                Ok(ends) if link_task.settled.borrow().contains(&mirror.id) => {
                    ended.push(EndedMirror { mirror, ends })
                }
                Ok(_) => waits_for.push((mirror.name, COMMITS_IN_FLIGHT.to_owned())),
                Err(reason) => waits_for.push((mirror.name, reason)),
            }
        }
        let outcome = match ended.is_empty() {
            true => Ok(()),
            false => self.complete(host, &image, link, &ended).await,
        };
        if let Err(reason) = &outcome {
            waits_for.extend(ended.into_iter().map(|topic| (topic.mirror.name, reason.clone())));
        }
        host.reports.set_waits(link, Subtask::Failovers, waits_for);
        if outcome.is_ok() { PAUSE } else { BACKOFF }
    }

    /// The error says what the topics wait for.
    async fn complete(
        &mut self,
        host: &Host,
        image: &ClusterImage,
        link: &MirrorLink,
        ended: &[EndedMirror],
    ) -> Result<(), String> {
        let mut ends = BTreeMap::new();
        for EndedMirror { mirror, ends: known } in ended {
            for (partition, end) in mirror.partitions.iter().zip(known) {
                ends.extend(end.map(|(_, end)| ((mirror.name.clone(), partition.index), end)));
            }
        }
        let unclamped = |problem: Problem| format!("The offsets of groups cannot be clamped yet. {problem}");
        let local = host.local(&mut self.local).await.map_err(unclamped)?;
        let began = reactor::now();
        let (clamps, outcome) = Box::pin(groups::clamp(local, &ends)).await;
        for clamp in clamps {
            let known = self.clamps.entry(clamp.topic.clone()).or_default();
            if !known.contains(&clamp) {
                known.push(clamp);
            }
        }
        if outcome.map_err(unclamped)? {
            self.uncovered_since = None;
        } else if began.saturating_since(*self.uncovered_since.get_or_insert(began)) < COORDINATOR_TIMEOUT {
            return Err(NO_COORDINATOR.to_owned());
        } else {
            tracing::warn!(
                link = link.name,
                "the failover has not clamped the groups of an offline partition of __consumer_offsets: they may skip records"
            );
        }
        self.store_reports(host, image, link, ended).await?;
        let completions = ended.iter().map(|topic| Completion {
            topic_id: topic.mirror.id,
            generation: topic.mirror.mark.generation,
            ends: topic.ends.clone(),
        });
        let change = MirrorChange::Complete(completions.collect());
        let completed = host.change(link, change).await;
        completed.map_err(|error| format!("The controller has not yet completed the failover ({error})."))?;
        ended.iter().for_each(|topic| log(link, &topic.mirror));
        Ok(())
    }

    async fn store_reports(
        &mut self,
        host: &Host,
        image: &ClusterImage,
        link: &MirrorLink,
        ended: &[EndedMirror],
    ) -> Result<(), String> {
        let stored = status::failover_reports(image, link);
        let mut notes = Vec::new();
        for EndedMirror { mirror, .. } in ended {
            let earlier = stored.get(&mirror.id).cloned().unwrap_or_default();
            let clamps = self.clamps.get(&mirror.name).map_or(&[][..], Vec::as_slice);
            let report = failover::report(mirror, earlier.clone(), clamps, ended.len());
            if report != earlier {
                notes.push((failover::note_key(mirror.id), serde_json::to_string(&report).ok()));
            }
        }
        if !notes.is_empty() {
            match host.change(link, MirrorChange::SetNotes(notes)).await {
                Ok(_) => {}
                Err(error) if error.code.is_retriable() => {
                    return Err(format!(
                        "The controller has not yet stored the report of the failover ({error})."
                    ));
                }
                // A region must not stay down for a report. The log has all its entries.
                Err(error) => {
                    tracing::warn!(link = link.name, %error, "cannot store the report of a failover")
                }
            }
        }
        for topic in ended {
            self.clamps.remove(&topic.mirror.name);
        }
        Ok(())
    }
}

/// `groups::clamp` logs the clamps.
fn log(link: &MirrorLink, mirror: &ObservedMirror) {
    let (link, topic) = (link.name.as_str(), mirror.name.as_str());
    for observed in &mirror.partitions {
        let partition = observed.index.0;
        let Some(progress) = &observed.progress else {
            tracing::warn!(
                link,
                topic,
                partition,
                "the failover found no leader, and has not clamped the offsets of groups"
            );
            continue;
        };
        for producer in &progress.open_transactions {
            tracing::warn!(link, topic, partition, %producer, "the failover aborts an open transaction");
        }
    }
    tracing::info!(link, topic, "mirror failed over: the topic takes writes");
}

const NO_COORDINATOR: &str = "A partition of __consumer_offsets has no leader. Start the brokers that have its replicas. \
    After 30 s the failover continues without clamping its groups, which may then skip records.";
const COMMITS_IN_FLIGHT: &str =
    "The coordinators of groups have not yet answered the last copy of their offsets.";
