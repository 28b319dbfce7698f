//! A stage is the topic on which the brokers take the turns of a row.

use super::broker::Home;
use super::case::Case;
use super::cluster::Cluster;
use super::load::{Length, Load};
use super::row::Row;
use super::session::Session;
use super::spread::Spread;
use crate::shell::Done;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The least that Kafka accepts.
const SEGMENT_BYTES_MIN: u64 = 1 << 20;
/// A record of 1 KiB in a batch.
const RECORD_BYTES: u64 = 1034;
/// The default of `max.message.bytes` allows no more.
const BATCH_RECORDS_MAX: u64 = 1000;
/// Number of groups of partitions whose segments roll at different times.
const PHASES: u32 = 6;
const TIMEOUT: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Each turn has a new topic. One topic for all turns would fill the disk.
    PerTurn,
    /// All turns share a new topic, which takes long to create.
    Shared,
    /// All turns share a topic whose retention deletes as much as producers write.
    Retained,
    /// Each run of a workload file creates and deletes a topic of its own.
    OfWorkload,
}

/// The name of a row's topic, or the prefix of a workload's.
pub fn topic(row: Row) -> &'static str {
    match row.stage() {
        Some(Stage::OfWorkload) => "ringlog-bench",
        _ => row.name(),
    }
}

/// Comes before the first turn of a row.
pub fn prepare(session: &Session, cluster: &Cluster, row: Row) -> Done {
    match row.stage() {
        Some(Stage::Shared) => create(session, cluster, row.name(), partitions(session, row), &[]),
        Some(Stage::Retained) => fill(session, cluster, row.name(), partitions(session, row)),
        Some(Stage::PerTurn | Stage::OfWorkload) | None => Ok(()),
    }
}

/// The topic's config that says where a record is when it is acknowledged. With a lower `min.insync.replicas`, a cluster could become
/// faster by shrinking its ISR.
pub fn config(cluster: &Cluster, case: Case) -> &'static str {
    match (case.durability, cluster.brokers.len()) {
        (Some(durability), _) => durability.topic_config(cluster.contender()),
        (None, 1) => "min.insync.replicas=1",
        (None, _) if case.row == Row::Rolling => "min.insync.replicas=2",
        (None, _) => "min.insync.replicas=3",
    }
}

/// Gives the topic its durability, and checks that it is on the disk of the case.
pub fn begin_turn(session: &Session, cluster: &Cluster, case: Case) -> Done {
    let (topic, config) = (case.row.name(), config(cluster, case));
    match case.row.stage() {
        Some(Stage::OfWorkload) => return Ok(()),
        Some(Stage::PerTurn) => create(session, cluster, topic, partitions(session, case.row), &[config])?,
        _ => {}
    }
    cluster.command(session, &["config", "set", "--topic", topic, config])?;
    let is_on_disk = |segment: &Path| {
        cluster
            .homes()
            .any(|home| segment.starts_with(home.path_on(case.disk)))
    };
    match segments(cluster, topic)
        .iter()
        .find(|segment| !is_on_disk(segment))
    {
        Some(segment) => Err(format!(
            "{} is not on the {} disk",
            segment.display(),
            case.disk.name()
        )),
        None => Ok(()),
    }
}

/// Call it also after a failed turn.
pub fn end_turn(session: &Session, cluster: &Cluster, row: Row) -> Done {
    match row.stage() {
        Some(Stage::PerTurn | Stage::OfWorkload) => finish(session, cluster, row),
        _ => Ok(()),
    }
}

/// Comes after the last turn of a row.
pub fn finish(session: &Session, cluster: &Cluster, row: Row) -> Done {
    remove(session, cluster, topic(row))
}

fn partitions(session: &Session, row: Row) -> u32 {
    match Spread::of(row) {
        Some(spread) => spread.partitions.min(session.options.scale.partitions),
        None if row == Row::Small => 8,
        None if row == Row::Rolling => 24,
        None => 1,
    }
}

/// Creates a topic with a record in each partition, because a broker may create files only for the first record.
pub fn create(session: &Session, cluster: &Cluster, topic: &str, partitions: u32, configs: &[&str]) -> Done {
    let load = Load::new(&format!(
        "produce --batch-records 1 --partitions {partitions} --request-batches {partitions}"
    ));
    let load = configs.iter().copied().fold(load, Load::topic_config);
    let began = Instant::now();
    loop {
        // Kafka's controller answers before its broker leads the partitions.
        match load.run(session, cluster, topic, Length::Records(partitions.into())) {
            Err(_) if began.elapsed() < TIMEOUT / 2 => std::thread::sleep(POLL),
            done => return done.map(drop),
        }
    }
}

/// Brings a topic into its steady state, with large batches.
///
/// Partitions of equal size would all roll in the same second, and a turn would have all rolls and deletions, or none.
/// So the topic gets its partitions in steps, and the earlier ones are ahead by a part of a segment.
fn fill(session: &Session, cluster: &Cluster, topic: &str, partitions: u32) -> Done {
    let segment_bytes = (session.options.scale.kept_bytes / u64::from(partitions)).max(SEGMENT_BYTES_MIN);
    let step_bytes = segment_bytes / u64::from(PHASES);
    let step_batches = (step_bytes / RECORD_BYTES).div_ceil(BATCH_RECORDS_MAX);
    let batch_records = step_bytes / RECORD_BYTES / step_batches;
    let write = |partitions: u32, steps: u64, connections: u32| {
        let load = Load::new(&format!(
            "produce --record-bytes 1024 --acks all --in-flight 16 --batch-records {batch_records} --partitions {partitions} --connections {connections}"
        ));
        let records = u64::from(partitions) * steps * step_batches * batch_records;
        load.topic_config(&format!("retention.bytes={segment_bytes}"))
            .topic_config(&format!("segment.bytes={segment_bytes}"))
            .run(session, cluster, topic, Length::Records(records))
            .map(|_| ())
    };
    for phase in 1..PHASES {
        write(partitions * phase / PHASES, 1, 1)?; // one connection gives each partition the same
        grow(session, cluster, topic, partitions * (phase + 1) / PHASES)?;
    }
    write(partitions, (2 * segment_bytes).div_ceil(step_bytes), 2)?;
    wait_until("retention has deleted nothing", || {
        let first = format!("{topic}-0/{:020}.log", 0);
        !segments(cluster, topic)
            .iter()
            .any(|segment| segment.ends_with(&first))
    })?;
    // Every active segment must have been opened after a deletion, as on a broker that has run for days.
    write(partitions, PHASES.into(), 2)
}

fn grow(session: &Session, cluster: &Cluster, topic: &str, partitions: u32) -> Done {
    cluster.command(
        session,
        &["topic", "add-partitions", topic, &partitions.to_string()],
    )?;
    // Kafka's controller answers before its broker knows the partitions.
    let (home, last) = (cluster.first().home(), format!("data/{topic}-{}", partitions - 1));
    wait_until("the new partitions do not exist", || {
        home.contender.is_ringlog() || home.paths().any(|path| path.join(&last).exists())
    })
}

/// Deletes a topic, and waits until its segments are gone. Their removal must not fall into a turn.
pub fn remove(session: &Session, cluster: &Cluster, topic: &str) -> Done {
    cluster.command(session, &["topic", "delete", "--if-exists", topic])?;
    wait_until("the deleted topic still has segments", || {
        segments(cluster, topic).is_empty()
    })
}

pub fn segments(cluster: &Cluster, topic: &str) -> Vec<PathBuf> {
    let entries = |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten();
    let prefix = format!("{topic}-");
    let partitions = cluster
        .homes()
        .flat_map(Home::paths)
        .flat_map(|path| entries(&path.join("data")));
    let own = partitions.filter(|folder| folder.file_name().to_string_lossy().starts_with(&prefix));
    let files = own
        .flat_map(|folder| entries(&folder.path()))
        .map(|file| file.path());
    files
        .filter(|file| file.extension().is_some_and(|extension| extension == "log"))
        .collect()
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
