//! The only replicas of a single broker lose files. Each stays offline until its files are back, or the operator gives its records up.
//! Before that, crashes during retention and DeleteRecords must take none of them offline. Neither must a crash of an earlier release.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use reactor::disk;
use reactor::sim::seeds::Violation;
use reactor::sim::{Chance, Halt};
use types::ErrorCode;

use crate::access::{Access, Leaders, TOPIC, pause};
use crate::cluster::Cluster;
use crate::invariants::ABSENCE;
use crate::plan::{Plan, StoreKind};
use crate::producer::create_topic_with;
use crate::scenario::Scenario;
use crate::tiering::{delete_records, set_config};
use crate::{offsets_steps, replicas, steps};

/// The partitions, by what they lose.
const FOLDER: usize = 0;
const ALL_SEGMENTS: usize = 1;
const FIRST_SEGMENT: usize = 2;
const MIDDLE_SEGMENT: usize = 3;
const LAST_SEGMENT: usize = 4;
const NOTHING: usize = 5;
const DAMAGED: Range<usize> = FOLDER..NOTHING;

/// A segment holds two records.
const CONFIGS: [(&str, i64); 3] = [
    ("internal.segment.bytes", 1_024),
    ("retention.bytes", 4_096),
    ("file.delete.delay.ms", 0),
];
const VALUE_BYTES: usize = 400;
/// Retention runs meanwhile. A burst would also put rolls off, and leave too few segments.
const ROUND_PAUSE: Duration = Duration::from_millis(150);
const CRASHES: usize = 3;
/// Enough for a start, and for the next attempt to open a log.
const A_WHILE: Duration = Duration::from_secs(7);

pub struct AbsentFiles;

impl Scenario for AbsentFiles {
    const SEEDS: u64 = 4;
    const NAME: &'static str = "absent-files";

    fn plan(_: u64) -> Plan {
        Plan {
            store: StoreKind::Embedded,
            min_insync: 1,
            properties: &[
                "log.retention.check.interval.ms=100",
                "log.initial.task.delay.ms=0",
            ],
            ..Plan::quiet(1, NOTHING + 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::run(cluster, "a topic is created", async |access| {
            create_topic_with(&access, 1, &CONFIGS).await
        })?;
        let (mut chance, host) = (Chance::new(seed), cluster.brokers[0].host);
        for _ in 0..CRASHES {
            let end = fill(cluster)?;
            let halt = chance.pick(&[Halt::Kill, Halt::PowerCut]);
            cluster.world.halt_after(host, halt, chance.below(60));
            let (partition, to) = (chance.index(NOTHING), end - chance.below(4) as i64);
            steps::run(cluster, "records are deleted", async move |access| {
                delete_records(&access, partition, to).await
            })?;
            steps::step(cluster, Duration::from_millis(chance.below(300)))?;
            cluster.world.power_cut(host);
        }
        let end = fill(cluster)?;

        // A crash leaves the recovery points of the last restart.
        offsets_steps::stop(cluster, [0])?;
        if seed % 2 == 1 {
            cluster.start_missing();
            steps::step(cluster, A_WHILE)?;
            cluster.world.power_cut(host);
            shorten_as_old_release(cluster, NOTHING);
        }
        let moved = Vec::from_iter(DAMAGED.flat_map(|partition| victims(cluster, partition)));
        rename(cluster, &moved, |path| (path.to_owned(), aside(path)));
        for _ in 0..2 {
            cluster.start_missing();
            steps::step(cluster, A_WHILE)?;
            check_offline(cluster)?;
            cluster.world.power_cut(host);
        }

        let is_given_up = seed % 4 < 2;
        if is_given_up {
            steps::run(cluster, "the operator decides", async |access| {
                while !set_config(&access, "unclean.leader.election.enable", "true".to_owned()).await {
                    pause().await;
                }
            })?;
            steps::step(cluster, A_WHILE)?;
        } else {
            rename(cluster, &moved, |path| (aside(path), path.to_owned()));
        }
        for partition in DAMAGED {
            let offset = steps::run(cluster, "writes resume", async move |access| {
                write(&access, partition).await
            })?;
            if offset < end && !(is_given_up && partition == LAST_SEGMENT) {
                return Err(violation(format!(
                    "partition {partition} gives offset {offset} again"
                )));
            }
        }

        // What is given up stays so.
        steps::run(cluster, "the operator restores the config", async |access| {
            while !set_config(&access, "unclean.leader.election.enable", "false".to_owned()).await {
                pause().await;
            }
        })?;
        cluster.world.power_cut(host);
        fill(cluster).map(drop)
    }
}

/// Writes more than the retention keeps to each partition. Returns the lowest end.
fn fill(cluster: &mut Cluster) -> Result<i64, Violation> {
    steps::run(cluster, "sound partitions take writes", async |access| {
        let mut ends = [0; NOTHING + 1];
        for _ in 0..12 {
            for (partition, end) in ends.iter_mut().enumerate() {
                *end = write(&access, partition).await + 1;
            }
            reactor::sleep(ROUND_PAUSE).await;
        }
        ends.into_iter().min().expect("a partition")
    })
}

async fn write(access: &Access, partition: usize) -> i64 {
    loop {
        match try_write(access, partition).await {
            Some((ErrorCode::None, offset)) => return offset,
            _ => pause().await,
        }
    }
}

async fn try_write(access: &Access, partition: usize) -> Option<(ErrorCode, i64)> {
    let request = access
        .leaders(&Leaders::default())
        .await?
        .produce(partition, 1, VALUE_BYTES);
    let client = access.client(0).await.ok()?;
    let answer = async { client.send_produce(request).await.ok()??.answer().await.ok() };
    let answer = answer.await.or_else(|| {
        access.forget(0);
        None
    })?;
    let answer = &answer.responses[0].partition_responses[0];
    Some((ErrorCode::from_code(answer.error_code), answer.base_offset))
}

/// The folder, or all files of the segments, that the partition loses.
fn victims(cluster: &Cluster, partition: usize) -> Vec<PathBuf> {
    let folder = replicas::folder(cluster, 0, partition);
    let names = cluster.world.disk(cluster.brokers[0].host).names(&folder);
    let bases = Vec::from_iter(names.iter().filter_map(|name| name.strip_suffix(".log")));
    let bases = match partition {
        ALL_SEGMENTS => &bases[..],
        FIRST_SEGMENT => &bases[..1],
        MIDDLE_SEGMENT => &bases[1..2],
        LAST_SEGMENT => &bases[bases.len() - 1..],
        _ => return vec![folder],
    };
    let lost = names
        .iter()
        .filter(|name| bases.iter().any(|base| name.starts_with(base)));
    lost.map(|name| folder.join(name)).collect()
}

/// Leaves the files of 0.3.0 after its retention, and of 0.7.0 after the end of tiered storage, if they crash before their next checkpoint.
/// Both have removed each `*.tmp` and the first segment, and have stored no new log start. The log is sound.
fn shorten_as_old_release(cluster: &Cluster, partition: usize) {
    let folder = replicas::folder(cluster, 0, partition);
    let names = cluster.world.disk(cluster.brokers[0].host).names(&folder);
    let first = names
        .iter()
        .find_map(|name| name.strip_suffix(".log"))
        .expect("a segment");
    let removed = names
        .iter()
        .filter(|name| name.starts_with(first) || name.ends_with(".tmp"));
    let removed = Vec::from_iter(removed.map(|name| folder.join(name)));
    rename(cluster, &removed, |path| (path.to_owned(), aside(path)));
}

/// A name that no broker knows.
fn aside(path: &Path) -> PathBuf {
    path.with_file_name(format!("aside {} .", path.file_name().expect("a name").display()))
}

fn rename(cluster: &Cluster, paths: &[PathBuf], names: fn(&Path) -> (PathBuf, PathBuf)) {
    let paths = paths.to_vec();
    cluster
        .world
        .halt_after(cluster.brokers[0].host, Halt::Kill, u64::MAX / 2);
    cluster.change_files(0, move || {
        paths.iter().try_for_each(|path| {
            let (from, to) = names(path);
            disk::rename(&from, &to)?;
            disk::sync_dir(to.parent().expect("a parent"))
        })
    });
}

/// The damaged partitions reject writes, and the metadata shows that to `cluster health`.
fn check_offline(cluster: &mut Cluster) -> Result<(), Violation> {
    for partition in DAMAGED {
        let answer = steps::run(cluster, "a record is sent", async move |access| {
            try_write(&access, partition).await
        })?;
        if !matches!(answer, Some((ErrorCode::KafkaStorageError, _))) {
            return Err(violation(format!(
                "partition {partition} lacks files, and answers {answer:?}"
            )));
        }
    }
    steps::run(cluster, "only the damaged replicas are offline", async |access| {
        write(&access, NOTHING).await;
        loop {
            let partitions = access
                .topic_named(TOPIC)
                .await
                .map(|topic| topic.partitions)
                .unwrap_or_default();
            let offline = partitions.iter().filter(|one| !one.offline_replicas.is_empty());
            if offline.map(|one| one.partition_index as usize).eq(DAMAGED) {
                return;
            }
            pause().await;
        }
    })
}

fn violation(text: String) -> Violation {
    Violation {
        invariant: ABSENCE,
        text,
    }
}
