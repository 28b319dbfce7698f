//! A stage is the topic that some rows share. Both brokers keep it for all rounds of these rows, because filling it takes longer than a turn.

use super::broker::Broker;
use super::load::{Length, Load};
use super::row::Row;
use super::session::Session;
use super::{caches, reading};
use crate::shell::{self, Done};
use std::time::{Duration, Instant};

/// The least that Kafka accepts.
const SEGMENT_BYTES_MIN: u64 = 1 << 20;
/// A record of 1 KiB in a batch.
const RECORD_BYTES: u64 = 1034;
/// The default of `max.message.bytes` allows no more.
const BATCH_RECORDS_MAX: u64 = 1000;
/// Number of groups of partitions whose segments roll at different times.
const PHASES: u32 = 6;
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// This many partitions, whose retention deletes as much as producers write.
    Retained(u32),
    /// The load of the row creates the topic.
    Empty(Row),
    /// The same, and each turn deletes the topic. It has no retention, so the turns of all rounds would fill the disk.
    PerTurn(Row),
    /// Records that have just been written.
    Recent,
}

impl Stage {
    pub fn topic(self) -> String {
        match self {
            Stage::Retained(partitions) => format!("spread{partitions}"),
            Stage::Empty(row) | Stage::PerTurn(row) => row.name().to_owned(),
            Stage::Recent => "recent".to_owned(),
        }
    }

    pub fn prepare(self, session: &Session, broker: &Broker<'_>) -> Done {
        let scale = &session.options.scale;
        match self {
            Stage::Retained(partitions) => {
                fill(session, broker, &self.topic(), partitions.min(scale.partitions))
            }
            Stage::Empty(_) | Stage::PerTurn(_) => Ok(()),
            Stage::Recent => reading::write(session, broker, &[&self.topic()], scale.recent_bytes),
        }
    }
}

/// The limits of each partition of a topic.
#[derive(Debug, PartialEq, Eq)]
pub struct Retention {
    retention_bytes: u64,
    segment_bytes: u64,
}

impl Retention {
    pub fn of(kept_bytes: u64, partitions: u32) -> Retention {
        let retention_bytes = kept_bytes / u64::from(partitions);
        Retention {
            retention_bytes,
            segment_bytes: (retention_bytes / 2).max(SEGMENT_BYTES_MIN),
        }
    }

    /// The load then creates its topic with these limits.
    pub fn apply(&self, load: Load) -> Load {
        load.topic_config(&format!("retention.bytes={}", self.retention_bytes))
            .topic_config(&format!("segment.bytes={}", self.segment_bytes))
            .topic_config("file.delete.delay.ms=100")
    }
}

/// Brings a topic into its steady state, with large batches.
///
/// Partitions of equal size would all roll in the same second, once for each GiB. A turn would then have all rolls and deletions, or none.
/// So the topic gets its partitions in steps, and the earlier ones are ahead by a part of a segment.
fn fill(session: &Session, broker: &Broker<'_>, topic: &str, partitions: u32) -> Done {
    let retention = Retention::of(session.options.scale.kept_bytes, partitions);
    let step_bytes = retention.segment_bytes / u64::from(PHASES);
    let step_batches = (step_bytes / RECORD_BYTES).div_ceil(BATCH_RECORDS_MAX);
    let batch_records = step_bytes / RECORD_BYTES / step_batches;
    let write = |partitions: u32, steps: u64, connections: u32| {
        let load = Load::new(&format!(
            "produce --record-bytes 1024 --acks all --in-flight 16 --batch-records {batch_records} --partitions {partitions} --connections {connections}"
        ));
        let records = u64::from(partitions) * steps * step_batches * batch_records;
        retention
            .apply(load)
            .run(session, broker, topic, Length::Records(records))
            .map(|_| ())
    };
    for phase in 1..PHASES {
        write(partitions * phase / PHASES, 1, 1)?; // one connection gives each partition the same
        grow(session, broker, topic, partitions * (phase + 1) / PHASES)?;
    }
    write(
        partitions,
        (retention.retention_bytes + retention.segment_bytes).div_ceil(step_bytes),
        2,
    )?;
    wait_until("retention has deleted nothing", || {
        let first = format!("{topic}-0/{:020}.log", 0);
        let segments = caches::segments_of(broker.home().path(), topic);
        !segments.iter().any(|segment| segment.ends_with(&first))
    })?;
    // Every active segment must have been opened after a deletion, as on a broker that has run for days.
    write(partitions, PHASES.into(), 2)
}

fn grow(session: &Session, broker: &Broker<'_>, topic: &str, partitions: u32) -> Done {
    topic_command(
        session,
        broker,
        &["add-partitions", topic, &partitions.to_string()],
    )?;
    // Kafka's controller answers before its broker knows the partitions.
    let last = broker
        .home()
        .path()
        .join(format!("data/{topic}-{}", partitions - 1));
    wait_until("the new partitions do not exist", || {
        broker.home().contender.is_ringlog() || last.exists()
    })
}

/// Call it also after a failed turn, and after a warm-up with the load of the row.
pub fn end_turn(session: &Session, broker: &Broker<'_>, row: Row) -> Done {
    match row.stage() {
        Some(stage @ Stage::PerTurn(_)) => remove(session, broker, &stage.topic()),
        _ => Ok(()),
    }
}

/// Deletes a topic, and waits until its segments are gone. Their removal must not fall into a turn.
pub fn remove(session: &Session, broker: &Broker<'_>, topic: &str) -> Done {
    topic_command(session, broker, &["delete", "--if-exists", topic])?;
    wait_until("the deleted topic still has segments", || {
        caches::segments_of(broker.home().path(), topic).is_empty()
    })
}

fn topic_command(session: &Session, broker: &Broker<'_>, words: &[&str]) -> Done {
    let mut command = shell::program(&session.binary);
    command.arg("topic").args(words);
    shell::output(command.args(["--bootstrap", &broker.bootstrap()])).map(|_| ())
}

fn wait_until(otherwise: &str, is_reached: impl Fn() -> bool) -> Done {
    let began = Instant::now();
    while !is_reached() {
        if began.elapsed() > TIMEOUT {
            return Err(format!("{otherwise} after {} s", TIMEOUT.as_secs()));
        }
        std::thread::sleep(POLL);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Kafka rejects a topic with smaller segments.
    #[test]
    fn a_segment_is_half_of_the_retention_and_at_least_a_mebibyte() {
        let limits = |partitions| {
            let retention = Retention::of(2 << 30, partitions);
            (retention.retention_bytes, retention.segment_bytes)
        };
        assert_eq!(limits(4), (512 << 20, 256 << 20));
        assert_eq!(limits(2048), (1 << 20, 1 << 20));
    }
}
