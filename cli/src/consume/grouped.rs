//! Consumes as a member of a group.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use client::{AskError, Cluster, GroupType, Membership, MembershipConfig, Tries};
use futures_util::future::{Either, select};
use reactor::Instant;

use super::Consume;
use super::printer::Printer;
use super::shutdown::{self, Countdown};
use super::standalone::Reader;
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
    group: &str,
    mut printer: Printer,
) -> Result<(), CliError> {
    cluster.led_topic(&command.topic).await?;
    let config = MembershipConfig {
        group: group.to_owned(),
        topics: vec![command.topic.clone()],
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
            Ok(()) => member.commit().await.map(|_| ()),
            Err(_) => Ok(()),
        };
        let left = member.membership.leave(cluster).await;
        committed.and(left)
    };
    let left = shutdown::finish(leaving, countdown, reactor::shutdown_signal).await;
    printed?;
    outcome.unwrap_or(Ok(()))?;
    match left {
        Some(left) => Ok(left?),
        None => Err(CliError::Uncommitted {
            group: group.to_owned(),
        }),
    }
}

impl Member<'_> {
    /// Joins each generation and reads its partitions.
    async fn follow(&self, printer: &mut Printer) -> Result<(), AskError> {
        loop {
            let assignment = self.membership.join(self.cluster).await?;
            let partitions = assignment
                .partitions
                .get(&self.command.topic)
                .cloned()
                .unwrap_or_default();
            note_if_terminal(&format!(
                "group {}, generation {}: partitions {partitions:?}",
                self.group, assignment.generation
            ));
            let reader = self.reader(&partitions).await?;
            if self.read_generation(reader, printer).await? {
                return Ok(());
            }
        }
    }

    /// Starts at the committed offsets, and at `--from` for partitions without one.
    async fn reader(&self, partitions: &[i32]) -> Result<Reader, AskError> {
        let topic = self.cluster.led_topic(&self.command.topic).await?;
        let committed = self
            .cluster
            .committed_offsets(self.group, GroupType::Classic)
            .await?;
        let of = |partition: &i32| committed.get(&(topic.name.clone(), *partition)).copied();
        let uncommitted: Vec<i32> = partitions
            .iter()
            .copied()
            .filter(|partition| of(partition).is_none())
            .collect();
        let mut positions = BTreeMap::new();
        if !uncommitted.is_empty() {
            positions = self
                .command
                .from
                .offsets(self.cluster, &topic.name, &uncommitted)
                .await?;
        }
        positions.extend(
            partitions
                .iter()
                .filter_map(|partition| Some((*partition, of(partition)?))),
        );
        self.printed.borrow_mut().clear();
        Ok(Reader {
            topic,
            positions,
            ends: BTreeMap::new(),
            tries: Tries::new(self.cluster.timeout()),
        })
    }

    /// Returns true at the given end, and false when the group rebalances.
    async fn read_generation(&self, mut reader: Reader, printer: &mut Printer) -> Result<bool, AskError> {
        let mut heartbeat_at = reactor::now();
        loop {
            if reader.positions.is_empty() {
                reactor::sleep(IDLE_PAUSE).await;
            } else {
                reader.read(self.cluster, printer).await?;
            }
            self.store_positions(&reader);
            if printer.is_done() || (self.command.to_end && reader.is_at_end()) {
                return Ok(true);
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

    fn store_positions(&self, reader: &Reader) {
        let topic = &reader.topic.name;
        let positions = reader
            .positions
            .iter()
            .map(|(partition, offset)| ((topic.clone(), *partition), *offset));
        self.printed.borrow_mut().extend(positions);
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
