//! A mirror becomes writable: by a promotion, or by a failover with the way back.

use std::time::Duration;

use config::MirrorPhase;
use mirror::{MirrorRequest, ProblemKind};
use reactor::sim::seeds::Violation;

use super::clients::{self, LINK, Peer};
use super::episodes::TROUBLE;
use super::log::{Isolation, Log};
use super::stage::{LOCAL_PRODUCER, Stage};
use crate::invariants::{FAILOVER, LIVENESS, MIRROR_PREFIX, ONE_WRITER, PROMOTION};
use crate::model::{Model, Record};
use crate::transactional_producer::{Outcomes, PARTITIONS, TransactionalProducer};

/// Long enough for a promotion that does not wait for the mirror.
const BEHIND_FOR: Duration = Duration::from_secs(6);
/// Long enough for a commit and a round that copies it.
const LAG: Duration = Duration::from_secs(2);

fn violation(invariant: &'static str) -> impl Fn(String) -> Violation {
    move |text| Violation { invariant, text }
}

impl Stage<'_> {
    pub fn promote(&mut self) -> Result<(), Violation> {
        self.stop_writers();
        let mut successor = TransactionalProducer::new(self.source_access(), false, Outcomes::default());
        self.complete("the source has no open transaction", async move {
            successor.identify().await
        })?;
        self.settle()?;
        // Unless that leader is the controller, the promotion sees a source that stands still, and a mirror without a problem.
        self.cut_off_leader()?;
        self.write(3)?;
        self.is_read_only = false;
        self.command(MirrorRequest::Promote {
            link: LINK.to_owned(),
            topics: Vec::new(),
        })?;
        self.run_for(BEHIND_FOR)?;
        self.world.heal();
        // The faults begin in any of the remaining steps.
        let calm = self.chance.duration_below(TROUBLE);
        self.run_for(calm)?;
        self.cause_faults(TROUBLE)?;
        let (copies, originals) = self.check_takeover()?;
        for (copy, original) in copies.iter().zip(&originals) {
            copy.check_copy_of(original, self.is_compacted)
                .map_err(violation(PROMOTION))?;
        }
        let acknowledged = self.sides[self.source].model.clone();
        self.check_acknowledged(acknowledged, copies, false)?;
        let (there, here) = self.retry(
            "the groups' offsets are read",
            async |source: &Peer, mirror: &Peer| {
                Ok((source.group_offsets().await?, mirror.group_offsets().await?))
            },
        )?;
        match there == here {
            true => Ok(()),
            false => Err(violation(PROMOTION)(format!(
                "groups have {there:?} on the source, and {here:?} here"
            ))),
        }
    }

    pub fn fail_over_and_back(&mut self) -> Result<(), Violation> {
        self.retry("the mirror has records", async |_: &Peer, mirror: &Peer| {
            let logs = mirror.logs().await?;
            let empty = logs.iter().find(|log| log.records.is_empty());
            empty.map_or(Ok(()), |log| Err(format!("the mirror has {log}")))
        })?;
        // Unless that leader is the controller, the offsets of groups arrive without their records.
        self.cut_off_leader()?;
        self.write(3)?;
        self.run_for(LAG)?;
        (0..self.sides[self.mirror].brokers.len()).for_each(|broker| self.cut_off(broker));
        self.write(3)?;
        self.stop_writers();
        self.is_read_only = false;
        self.begin_failover()?;
        self.cause_faults(TROUBLE)?;
        let (copies, originals) = self.check_takeover()?;
        for (copy, original) in copies.iter().zip(&originals) {
            copy.check_prefix_of(original).map_err(violation(MIRROR_PREFIX))?;
        }
        self.check_consumers()?;

        (self.source, self.mirror) = (self.mirror, self.source);
        self.create_link(true)?;
        self.retry(
            "the old source has diverged everywhere",
            async |_: &Peer, mirror: &Peer| {
                let status = mirror.status().await?;
                let problems = status
                    .partitions
                    .iter()
                    .filter_map(|partition| partition.problem.as_ref());
                match problems
                    .filter(|problem| problem.kind == ProblemKind::Diverged)
                    .count()
                {
                    PARTITIONS => Ok(()),
                    count => Err(format!("{count} partitions have diverged")),
                }
            },
        )?;
        self.start_local_producer();
        // A leader reports its stop before the metadata has it, and only a recorded stop can be permitted.
        self.run_for(LAG)?;
        self.command(clients::resume(true))?;
        self.copy_more().map(drop)
    }

    pub fn begin_failover(&mut self) -> Result<(), Violation> {
        self.command(MirrorRequest::Failover {
            link: LINK.to_owned(),
            topics: Vec::new(),
        })
    }

    /// Returns the first leader epoch with writes.
    pub fn await_promotion(&mut self) -> Result<i32, Violation> {
        self.retry("the topic is promoted", async |_: &Peer, mirror: &Peer| {
            let status = mirror.status().await?;
            match status.phase {
                MirrorPhase::Promoted { leader_epoch, .. } => Ok(leader_epoch.0),
                phase => Err(format!("{phase:?}: {:?}", status.waits_for)),
            }
        })
    }

    fn cut_off_leader(&mut self) -> Result<(), Violation> {
        let partition = self.chance.index(PARTITIONS);
        let leader = self.retry("the mirror has a leader", async move |_: &Peer, mirror: &Peer| {
            mirror.leader(partition).await
        })?;
        self.cut_off(leader);
        Ok(())
    }

    /// The promoted topic takes writes, and has them behind all records of the source. Returns the copied part of its logs, and the
    /// source's logs.
    fn check_takeover(&mut self) -> Result<(Vec<Log>, Vec<Log>), Violation> {
        let epoch = self.await_promotion()?;
        let local = self.local.clone();
        self.retry(
            "the promoted topic takes writes",
            async move |_: &Peer, _: &Peer| {
                let unwritten =
                    local.with(|state| (0..PARTITIONS).find(|at| state.acknowledged_end(*at) == 0));
                unwritten.map_or(Ok(()), |partition| {
                    Err(format!("partition {partition} has acknowledged nothing"))
                })
            },
        )?;
        self.stop_local_producer();
        let (local, ends) = (self.local.clone(), self.acknowledged_ends());
        let (logs, originals) = self.retry(
            "both clusters serve all records",
            async move |source: &Peer, mirror: &Peer| {
                let (logs, originals) = (mirror.logs().await?, source.logs().await?);
                for (log, original) in logs.iter().zip(&originals) {
                    let local_end = local.with(|state| state.acknowledged_end(log.partition));
                    if log.end < local_end || original.end < ends[log.partition] {
                        return Err(format!(
                            "{ends:?} and {local_end} are acknowledged: {original}; {log}"
                        ));
                    }
                }
                Ok((logs, originals))
            },
        )?;
        let copies: Vec<Log> = logs.iter().map(|log| log.before_epoch(epoch)).collect();
        for (log, copy) in logs.iter().zip(&copies) {
            let mut records = log.records.iter();
            if let Some(record) = records.find(|record| is_local(&record.value) == (record.offset < copy.end))
            {
                let (offset, record) = (record.offset, Record::from_value(&record.value));
                let text =
                    format!("writes begin in epoch {epoch}, but offset {offset} has {record:?} in {log}");
                return Err(violation(ONE_WRITER)(text));
            }
        }
        self.check_replicas(&logs)?;
        self.check_acknowledged(self.local.clone(), logs, true)?;
        Ok((copies, originals))
    }

    /// The logs have each record that the model's producers were told is stored, once and in order.
    fn check_acknowledged(&mut self, model: Model, logs: Vec<Log>, of_local: bool) -> Result<(), Violation> {
        let is_compacted = self.is_compacted;
        self.complete("the records are compared", async move {
            for log in logs {
                for record in log
                    .records
                    .iter()
                    .filter(|record| is_local(&record.value) == of_local)
                {
                    model.with(|state| state.read(log.partition, record.offset, &record.value));
                }
                model.with(|state| match is_compacted {
                    true => state.check_order(log.partition),
                    false => state.check_whole(log.partition, log.end),
                });
            }
        })
    }

    fn check_consumers(&mut self) -> Result<(), Violation> {
        let read = self.retry(
            "a read_committed consumer reaches the end",
            async |_: &Peer, mirror: &Peer| {
                let offsets = mirror.group_offsets().await?;
                Ok((
                    offsets,
                    Log::read_all(&mirror.access, Isolation::ReadCommitted).await?,
                ))
            },
        );
        let (offsets, logs) = read.map_err(|found| match found.invariant {
            LIVENESS => violation(FAILOVER)(found.text),
            _ => found,
        })?;
        for (group, partition, offset) in offsets {
            if offset > logs[partition].end {
                let text = format!("group {group} has offset {offset} in {}", logs[partition]);
                return Err(violation(FAILOVER)(text));
            }
        }
        Ok(())
    }
}

fn is_local(value: &[u8]) -> bool {
    Record::from_value(value).is_some_and(|record| record.producer == LOCAL_PRODUCER)
}
