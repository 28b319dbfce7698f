//! The events that hit a mirror while it copies.

use std::time::Duration;

use config::MirrorLink;
use mirror::{MirrorRequest, ProblemKind};
use reactor::sim::seeds::Violation;

use super::clients::{self, LINK, Peer};
use super::log::Log;
use super::stage::Stage;
use crate::invariants::{EPOCH_LEAD, MIRROR_KEEPS, MIRROR_PREFIX};
use crate::producer::create_topic_with;
use crate::transactional_producer::PARTITIONS;
use crate::{replicas, tiering};

pub const TROUBLE: Duration = Duration::from_secs(3);
/// Enough for every broker to act on a change of the link.
const SPREAD: Duration = Duration::from_secs(2);

impl Stage<'_> {
    pub fn create_topic(&mut self) -> Result<(), Violation> {
        let configs: &[(&str, &str)] = match self.is_compacted {
            true => &[
                ("cleanup.policy", "compact"),
                ("min.cleanable.dirty.ratio", "0.2"),
                ("internal.segment.bytes", "2048"),
                ("segment.ms", "1000"),
            ],
            false => &[],
        };
        let access = self.source_access();
        self.complete("a topic is created", async move {
            create_topic_with(&access, 3, configs).await
        })
    }

    pub fn create_link(&mut self, is_failback: bool) -> Result<(), Violation> {
        let request = MirrorRequest::Create(Box::new(MirrorLink {
            name: LINK.to_owned(),
            source: clients::bootstrap(&*self.sides[self.source]),
            is_failback,
            ..MirrorLink::default()
        }));
        self.retry("the topic is a mirror", async move |_: &Peer, mirror: &Peer| {
            // An earlier attempt may have created the link.
            let refusal = mirror.command(&request).await.err();
            let status = mirror.status().await;
            status
                .map(drop)
                .map_err(|why| format!("{why}; the creation gets {refusal:?}"))
        })
    }

    pub fn command(&mut self, request: MirrorRequest) -> Result<(), Violation> {
        let what = format!("{request:?} succeeds");
        self.retry(&what, async move |_: &Peer, mirror: &Peer| {
            mirror.command(&request).await.map(drop)
        })
    }

    /// Stops the writers, and waits until the mirror has all their records. Returns its logs.
    pub fn settle(&mut self) -> Result<Vec<Log>, Violation> {
        self.stop_writers();
        self.write(6)?;
        self.await_copy()
    }

    pub fn await_copy(&mut self) -> Result<Vec<Log>, Violation> {
        let (is_compacted, ends) = (self.is_compacted, self.acknowledged_ends());
        let logs = self.retry(
            "the mirror equals its source",
            async move |source: &Peer, mirror: &Peer| {
                let (originals, copies) = (source.logs().await?, mirror.logs().await?);
                for (copy, original) in copies.iter().zip(&originals) {
                    if original.end < ends[original.partition] {
                        return Err(format!(
                            "the source has acknowledged {ends:?}, and has {original}"
                        ));
                    }
                    copy.check_copy_of(original, is_compacted)?;
                }
                Ok(copies)
            },
        )?;
        let is_overtaken = |log: &&Log| log.batches.iter().any(|batch| batch.epoch >= log.leader_epoch);
        if let Some(log) = logs.iter().find(is_overtaken) {
            return Err(Violation {
                invariant: EPOCH_LEAD,
                text: format!("the mirror has {log}"),
            });
        }
        Ok(logs)
    }

    pub fn acknowledged_ends(&self) -> Vec<i64> {
        let model = &self.sides[self.source].model;
        model.with(|state| {
            (0..PARTITIONS)
                .map(|partition| state.acknowledged_end(partition))
                .collect()
        })
    }

    /// Copies under faults, and compares the clusters and the mirror's replicas.
    pub fn copy_more(&mut self) -> Result<Vec<Log>, Violation> {
        self.start_writers();
        self.cause_faults(TROUBLE)?;
        let logs = self.settle()?;
        self.check_replicas(&logs)?;
        Ok(logs)
    }

    pub fn check_replicas(&mut self, logs: &[Log]) -> Result<(), Violation> {
        // Each replica compacts at its own times.
        if self.is_compacted {
            return Ok(());
        }
        self.retry(
            "the mirror's replicas are in sync",
            async |_: &Peer, mirror: &Peer| {
                let is_replicated = mirror.access.is_fully_replicated().await;
                is_replicated
                    .then_some(())
                    .ok_or_else(|| "an ISR is incomplete".to_owned())
            },
        )?;
        replicas::check_below(&mut *self.sides[self.mirror], |partition| logs[partition].end)
    }

    pub fn lose_records_on_source(&mut self) -> Result<(), Violation> {
        let before = self.elect_uncleanly(self.source)?;
        self.forget_acknowledgements();
        self.write(3)?;
        // Once the source is longer than the mirror, only the epochs show the divergence.
        self.write(30)?;
        self.check_stop(&before, ProblemKind::Diverged, MIRROR_PREFIX)?;
        self.command(clients::resume(true))?;
        self.copy_more().map(drop)
    }

    pub fn lose_records_on_mirror(&mut self) -> Result<(), Violation> {
        self.elect_uncleanly(self.mirror)?;
        self.start_writers();
        self.cause_faults(TROUBLE)?;
        self.promote()
    }

    /// Elects a broker that lacks the last records of each partition. Returns the mirror's logs from before the election.
    fn elect_uncleanly(&mut self, side: usize) -> Result<Vec<Log>, Violation> {
        self.settle()?;
        self.retry(
            "all replicas are in sync",
            async |source: &Peer, mirror: &Peer| {
                let is_replicated =
                    source.access.is_fully_replicated().await && mirror.access.is_fully_replicated().await;
                is_replicated
                    .then_some(())
                    .ok_or_else(|| "an ISR is incomplete".to_owned())
            },
        )?;
        let count = self.sides[side].brokers.len();
        let survivor = self.chance.index(count);
        self.sides[side].absent.insert(survivor);
        self.kill(side, survivor);
        self.write(12)?;
        let before = self.await_copy()?;
        self.is_supervised = false;
        (0..count).for_each(|broker| self.kill(side, broker));
        self.sides[side].absent.clear();
        self.sides[side].start(survivor);
        let is_source = side == self.source;
        self.retry(
            "a replica that is behind leads",
            async move |source: &Peer, mirror: &Peer| {
                let peer = if is_source { source } else { mirror };
                peer.elect_uncleanly(survivor).await
            },
        )?;
        self.is_supervised = true;
        Ok(before)
    }

    fn kill(&self, side: usize, broker: usize) {
        if let Some(process) = self.sides[side].brokers[broker].process {
            self.world.kill(process);
        }
    }

    pub fn overtake_paused_mirror(&mut self) -> Result<(), Violation> {
        let before = self.settle()?;
        self.command(MirrorRequest::Pause {
            link: LINK.to_owned(),
        })?;
        // A broker that has just restarted may learn of the pause late.
        self.check_replicas(&before)?;
        self.run_for(SPREAD)?;
        self.write(9)?;
        let starts = self.acknowledged_ends();
        self.write(6)?;
        self.retry(
            "the source has deleted records",
            async move |source: &Peer, _: &Peer| {
                for (partition, start) in starts.iter().enumerate() {
                    tiering::delete_records(&source.access, partition, *start).await;
                }
                let logs = source.logs().await?;
                let whole = logs.iter().find(|log| log.start < starts[log.partition]);
                whole.map_or(Ok(()), |log| Err(format!("the source has {log}")))
            },
        )?;
        self.command(clients::resume(false))?;
        self.check_stop(&before, ProblemKind::Gap, MIRROR_KEEPS)?;
        self.command(clients::resume(true))?;
        self.copy_more().map(drop)
    }

    pub fn replace_source_topic(&mut self) -> Result<(), Violation> {
        let before = self.settle()?;
        // The new topic uses the same epochs and offsets for other batches.
        self.stop_source_reader();
        let access = self.source_access();
        self.complete("the topic is deleted", async move {
            tiering::delete_topic(&access).await
        })?;
        self.forget_acknowledgements();
        let missing = SPREAD + self.chance.duration_below(SPREAD);
        self.run_for(missing)?;
        self.create_topic()?;
        self.run_for(SPREAD)?;
        self.write(6)?;
        self.check_stop(&before, ProblemKind::SourceReplaced, MIRROR_KEEPS)?;
        self.check_replicas(&before)
    }

    /// The mirror reports the problem and has exactly its earlier records, also after elections.
    fn check_stop(
        &mut self,
        before: &[Log],
        kind: ProblemKind,
        invariant: &'static str,
    ) -> Result<(), Violation> {
        for trouble in [Duration::ZERO, TROUBLE] {
            self.cause_faults(trouble)?;
            let (before, what) = (before.to_vec(), format!("the mirror has stopped with {kind:?}"));
            let change = self.retry(&what, async move |_: &Peer, mirror: &Peer| {
                // The logs are read last, so that they show what the stop has done.
                let (status, logs) = (mirror.status().await?, mirror.logs().await?);
                for (log, before) in logs.iter().zip(&before) {
                    if let Err(change) = log.check_prefix_of(before) {
                        return Ok(Some(change));
                    }
                    // The high watermark of a new leader may be lower for a moment.
                    log.check_copy_of(before, false)?;
                }
                let has_all =
                    kind == ProblemKind::SourceReplaced || status.stopped_count as usize == PARTITIONS;
                match has_all
                    && status
                        .problem
                        .as_ref()
                        .is_some_and(|problem| problem.kind == kind)
                {
                    true => Ok(None),
                    false => Err(format!(
                        "{} partitions have stopped: {:?}",
                        status.stopped_count, status.problem
                    )),
                }
            })?;
            if let Some(change) = change {
                let text = format!("the mirror has changed, although it must stop with {kind:?}: {change}");
                return Err(Violation { invariant, text });
            }
        }
        Ok(())
    }

    /// Each link adds the lead to the epochs. So a move to the third cluster and back does what 2,000 elections would do.
    pub fn raise_source_epochs(&mut self) -> Result<(), Violation> {
        let before = self.settle()?;
        for (source, mirror) in [(0, 2), (2, 0)] {
            (self.source, self.mirror) = (source, mirror);
            self.create_link(mirror == 0)?;
            self.await_copy()?;
            self.begin_failover()?;
            self.await_promotion()?;
        }
        (self.source, self.mirror) = (0, 1);
        for (log, before) in self.copy_more()?.iter().zip(&before) {
            let has_passed = log.batches.iter().any(|batch| batch.epoch > before.leader_epoch);
            assert!(
                has_passed,
                "the source has not passed the mirror's epoch {}: {log}",
                before.leader_epoch
            );
        }
        Ok(())
    }
}
