//! Consumes as a member of a group.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use client::{AskError, Cluster, GroupType, Membership, MembershipConfig, Reader, Topic, TopicPartitions};
use futures_util::future::{Either, select};
use reactor::Instant;

use super::Consume;
use super::printer::Printer;
use crate::shutdown::{self, Countdown};
use crate::{CliError, output};

/// Kafka's consumer defaults: `session.timeout.ms`, `heartbeat.interval.ms`, `auto.commit.interval.ms`.
const SESSION_TIMEOUT: Duration = Duration::from_secs(45);
const HEARTBEAT_EVERY: Duration = Duration::from_secs(3);
const COMMIT_EVERY: Duration = Duration::from_secs(5);
/// Pause of a member without partitions, which only waits for the next rebalance.
const IDLE_PAUSE: Duration = Duration::from_millis(500);

/// A member of the group. `printed` may be ahead of the committed offsets, but never behind the printed
/// records.
struct Member<'a> {
    cluster: &'a Cluster,
    command: &'a Consume,
    group: &'a str,
    membership: Membership,
    /// The next offset of each partition, after the printed records.
    printed: RefCell<BTreeMap<(String, i32), i64>>,
    committed_at: Cell<Instant>,
}

/// Prints the records of the assigned partitions, until Ctrl-C or the given end. Then commits and leaves the
/// group.
pub async fn consume(
    cluster: &Cluster,
    command: &Consume,
    topics: &[Topic],
    group: &str,
    mut printer: Printer<'_>,
) -> Result<(), CliError> {
    let config = MembershipConfig {
        group: group.to_owned(),
        topics: topics.iter().map(|topic| topic.name.clone()).collect(),
        session_timeout: SESSION_TIMEOUT,
        // a JoinGroup gets its response when all members have joined, which must happen before our own
        // timeout
        rebalance_timeout: cluster.timeout() / 2,
    };
    let member = Member {
        cluster,
        command,
        group,
        membership: Membership::new(config),
        printed: RefCell::default(),
        committed_at: Cell::new(reactor::now()),
    };
    let outcome = match select(
        pin!(member.follow(&mut printer)),
        pin!(reactor::shutdown_signal()),
    )
    .await
    {
        Either::Left((outcome, _)) => Some(outcome),
        Either::Right(_) => None,
    };
    // after a signal, the user waits; after a failure, the cluster has already had its time
    let countdown = match outcome {
        Some(Ok(())) => Countdown::AtSignal,
        Some(Err(_)) | None => Countdown::Now,
    };
    let printed = printer.finish();
    let leaving = async {
        // records that could not be printed are for the next member
        let committed = match printed {
            Ok(_) => member.commit().await.map(|_| ()),
            Err(_) => Ok(()),
        };
        let left = member.membership.leave(cluster).await;
        committed.and(left)
    };
    let left = shutdown::finish(leaving, countdown, reactor::shutdown_signal).await;
    let failures = printed?;
    outcome.unwrap_or(Ok(()))?;
    match left {
        Some(left) => left.map_err(CliError::from).and_then(|()| failures.result()),
        None => Err(CliError::Uncommitted {
            group: group.to_owned(),
        }),
    }
}

impl Member<'_> {
    /// Joins each generation and reads its partitions.
    async fn follow(&self, printer: &mut Printer<'_>) -> Result<(), AskError> {
        loop {
            let assignment = self.membership.join(self.cluster).await?;
            note_if_terminal(&format!(
                "group {}, generation {}: partitions {:?}",
                self.group, assignment.generation, assignment.partitions
            ));
            let reader = self.reader(&assignment.partitions).await?;
            if self.read_generation(reader, printer).await? {
                return Ok(());
            }
        }
    }

    async fn reader(&self, assigned: &TopicPartitions) -> Result<Reader, AskError> {
        let committed = self
            .cluster
            .committed_offsets(self.group, GroupType::Classic)
            .await?;
        let mut reader = self.command.reader();
        for (name, partitions) in assigned {
            let topic = self.cluster.led_topic(name).await?;
            let of = |partition| committed.get(&(name.clone(), partition)).copied();
            self.command
                .assign(self.cluster, &mut reader, &topic, partitions, of)
                .await?;
        }
        self.printed.borrow_mut().clear();
        Ok(reader)
    }

    /// Returns true at the given end, and false when the group rebalances.
    async fn read_generation(&self, mut reader: Reader, printer: &mut Printer<'_>) -> Result<bool, AskError> {
        let mut heartbeat_at = reactor::now();
        loop {
            if !reader.is_done() {
                printer.print_next(self.cluster, &mut reader).await?;
            }
            let positions = reader
                .positions()
                .map(|(partition, offset)| (partition.clone(), offset));
            self.printed.borrow_mut().extend(positions);
            if printer.is_done() || (self.command.end().is_some() && reader.is_done()) {
                return Ok(true);
            }
            if reader.is_done() {
                reactor::sleep(IDLE_PAUSE).await;
            }
            let now = reactor::now();
            if now.saturating_since(heartbeat_at) >= HEARTBEAT_EVERY {
                heartbeat_at = now;
                match self.membership.heartbeat(self.cluster).await {
                    Ok(true) => {}
                    Ok(false) => {
                        // members can still commit in the old generation until the new one has started
                        self.commit().await?;
                        return Ok(false);
                    }
                    Err(error) if error.is_retriable() => {}
                    Err(error) => return Err(error),
                }
            }
            if now.saturating_since(self.committed_at.get()) >= COMMIT_EVERY && !self.commit().await? {
                return Ok(false);
            }
        }
    }

    async fn commit(&self) -> Result<bool, AskError> {
        self.committed_at.set(reactor::now());
        let printed = self.printed.borrow().clone();
        self.membership.commit(self.cluster, &printed).await
    }
}

fn note_if_terminal(text: &str) {
    use std::io::IsTerminal;
    if std::io::stderr().is_terminal() {
        output::note(text);
    }
}
