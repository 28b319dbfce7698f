//! Damage in `__consumer_offsets`, whose records the broker itself interprets.

use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::batch::Batches;
use engine::format::file_name::FileKind;
use metadata::image::ConfigResource;
use reactor::disk;
use reactor::sim::seeds::Violation;

use crate::access::pause;
use crate::cluster::Cluster;
use crate::groups::{commit_offset, committed_offset};
use crate::offsets_steps::{BROKERS, OFFSETS, ask, await_in_sync, check, others, stop};
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::transactional_producer::{self, Outcomes, TransactionalProducer, offset_of};
use crate::{replicas, requests, steps};

const FOLDER: &str = "/data/__consumer_offsets-0";
const GROUP: &str = "watched";
/// A segment holds fewer than ten commits.
const SEGMENT_BYTES: &str = "1024";
const UNTIL_SETTLED: Duration = Duration::from_secs(3);
/// A leader waits 30 s for a replica that has the records.
const UNTIL_GIVEN_UP: Duration = Duration::from_secs(30);
/// If all replicas are damaged, each may find its damage only when it leads, and then waits as long.
const UNTIL_ALL_GIVE_UP: Duration = Duration::from_secs(100);

/// A group keeps its offset when a damaged replica takes over, and when an older commit or a transaction marker is damaged on the last
/// replica or on all replicas.
pub struct DamagedOffsets;

impl Scenario for DamagedOffsets {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "damaged-offsets";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &[
                "offsets.topic.num.partitions=1",
                "transaction.state.log.num.partitions=1",
                "log.cleaner.backoff.ms=3600000",
            ],
            ..Plan::quiet(BROKERS, 1)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        commit(cluster, 7_000)?;
        shrink_segments(cluster)?;
        let damages: [fn(&Cluster, usize, i64); 3] = [flip_value, raise_base_offset, remove_segment];
        for (offset, damage) in (7_001..).zip(damages) {
            commit(cluster, offset)?;
            let leader = await_in_sync(cluster)?;
            stop(cluster, others(leader))?;
            others(leader).for_each(|broker| damage(cluster, broker, offset));
            await_in_sync(cluster)?;
            stop(cluster, [leader])?;
            // Only damaged replicas run meanwhile, so no answer is as good as the right one.
            let question = ask(cluster, GROUP);
            steps::step(cluster, UNTIL_SETTLED)?;
            check(cluster, question, offset)?;
            steps::step(cluster, UNTIL_SETTLED)?;
            await_in_sync(cluster)?;
            replicas::check_identical(cluster, OFFSETS, 0)?;
        }

        transact(cluster, 10)?;
        commit(cluster, 7_003)?;
        let leader = await_in_sync(cluster)?;
        stop(cluster, others(leader))?;
        stop(cluster, [leader])?;
        flip_value(cluster, leader, 7_001);
        flip_marker(cluster, leader, COMMIT);
        flip_marker(cluster, leader, LAST_ABORT);
        for broker in others(leader) {
            cluster.change_files(broker, || disk::remove_dir_all(Path::new(FOLDER)));
        }
        cluster.start_missing();
        steps::step(cluster, UNTIL_GIVEN_UP)?;
        let question = ask(cluster, GROUP);
        check(cluster, question, 7_003)?;
        commit(cluster, 7_004)?;
        steps::step(cluster, UNTIL_SETTLED)?;
        await_in_sync(cluster)?;
        replicas::check_identical(cluster, OFFSETS, 0)?;
        let question = ask(cluster, transactional_producer::GROUP);
        check(cluster, question, offset_of(10))?;
        damage_all_replicas(cluster)
    }
}

/// All replicas lose two markers. When they have given up these ranges, they lose a commit in a later segment.
fn damage_all_replicas(cluster: &mut Cluster) -> Result<(), Violation> {
    transact(cluster, 20)?;
    commit(cluster, 7_005)?;
    commit(cluster, 7_006)?;
    let leader = await_in_sync(cluster)?;
    stop(cluster, others(leader).chain([leader]))?;
    for broker in 0..BROKERS {
        flip_marker(cluster, broker, COMMIT);
        flip_marker(cluster, broker, LAST_ABORT);
    }
    cluster.start_missing();
    check_after_giving_up(cluster, transactional_producer::GROUP, offset_of(20))?;
    steps::step(cluster, UNTIL_GIVEN_UP)?;

    let leader = await_in_sync(cluster)?;
    (0..BROKERS).for_each(|broker| flip_value(cluster, broker, 7_005));
    stop(cluster, [leader])?;
    cluster.start_missing();
    check_after_giving_up(cluster, GROUP, 7_006)
}

fn check_after_giving_up(cluster: &mut Cluster, group: &'static str, offset: i64) -> Result<(), Violation> {
    let question = ask(cluster, group);
    let deadline = cluster.world.now() + UNTIL_ALL_GIVE_UP;
    while question.offset.get().is_none() && cluster.world.now() < deadline {
        steps::step(cluster, UNTIL_SETTLED)?;
    }
    check(cluster, question, offset)
}

/// The markers of [`transact`], counted from the end of the log.
const COMMIT: usize = 2;
const LAST_ABORT: usize = 0;

/// Commits one transaction, and aborts two. Without the first marker, the group loses its offset. Without the last one, that offset never
/// becomes stable.
fn transact(cluster: &mut Cluster, number: u64) -> Result<(), Violation> {
    let access = steps::access(cluster);
    let mut producer = TransactionalProducer::new(access.clone(), true, Outcomes::default());
    let client = cluster.start_client("transactional", async move {
        producer.identify().await;
        producer.commit(Some(number)).await;
        producer.abort(number + 1).await;
        producer.abort(number + 2).await;
        let group = transactional_producer::GROUP;
        while committed_offset(&access, group, 0, true).await.is_none() {
            pause().await;
        }
    });
    steps::wait_for(cluster, client, "transactions end")
}

fn shrink_segments(cluster: &mut Cluster) -> Result<(), Violation> {
    let access = steps::access(cluster);
    let operator = cluster.start_client("operator", async move {
        let configs = [("internal.segment.bytes", Some(SEGMENT_BYTES))];
        let request = requests::config_change(&ConfigResource::topic(OFFSETS), &configs);
        let answer = access.ask(0, &request).await.expect("an answer");
        assert_eq!(answer.responses[0].error_code, 0, "{answer:?}");
    });
    steps::wait_for(cluster, operator, "the segments get smaller")
}

/// Another group commits before and after, so that the batch lies in a closed segment in the middle of the log.
fn commit(cluster: &mut Cluster, offset: i64) -> Result<(), Violation> {
    let access = steps::access(cluster);
    let client = cluster.start_client("committer", async move {
        let filler = [("other", 1); 10];
        for (group, offset) in filler.into_iter().chain([(GROUP, offset)]).chain(filler) {
            while !commit_offset(&access, group, ("", -1), 0, offset).await {
                pause().await;
            }
        }
    });
    steps::wait_for(cluster, client, "offsets are committed")
}

/// The newest comes first.
fn segments(cluster: &Cluster, broker: usize) -> impl Iterator<Item = PathBuf> + use<> {
    let disk = cluster.world.disk(cluster.brokers[broker].host);
    let names = disk.names(Path::new(FOLDER)).into_iter().rev();
    names
        .filter(|name| name.ends_with(".log"))
        .map(|name| Path::new(FOLDER).join(name))
}

/// The segment with the last commit of `offset`, and the position of that value.
fn find(cluster: &Cluster, broker: usize, offset: i64) -> (PathBuf, u64) {
    let disk = cluster.world.disk(cluster.brokers[broker].host);
    let found = segments(cluster, broker).find_map(|path| {
        let position = disk
            .cached(&path)?
            .windows(8)
            .rposition(|bytes| bytes == offset.to_be_bytes())?;
        Some((path, position as u64))
    });
    found.expect("the replica has the commit")
}

fn flip_value(cluster: &Cluster, broker: usize, offset: i64) {
    let (path, position) = find(cluster, broker, offset);
    cluster
        .world
        .disk(cluster.brokers[broker].host)
        .flip_bit(&path, position + 7, 7);
}

fn flip_marker(cluster: &Cluster, broker: usize, from_end: usize) {
    let disk = cluster.world.disk(cluster.brokers[broker].host);
    let mut markers = segments(cluster, broker).flat_map(|path| {
        let (bytes, mut end, mut markers) = (disk.cached(&path).expect("a segment"), 0, Vec::new());
        for batch in Batches::new(&bytes).map_while(Result::ok) {
            end += batch.size_bytes() as u64;
            if batch.attributes().is_control() {
                markers.push((path.clone(), end));
            }
        }
        markers.into_iter().rev()
    });
    let (path, end) = markers.nth(from_end).expect("the replica has the marker");
    disk.flip_bit(&path, end - 2, 0);
}

/// Hits a batch before the commit of `offset`. A replay that continued at the raised offset would skip that commit.
fn raise_base_offset(cluster: &Cluster, broker: usize, offset: i64) {
    let (path, _) = find(cluster, broker, offset - 1);
    cluster
        .world
        .disk(cluster.brokers[broker].host)
        .flip_bit(&path, 6, 0);
}

fn remove_segment(cluster: &Cluster, broker: usize, offset: i64) {
    let (path, _) = find(cluster, broker, offset);
    cluster.change_files(broker, move || {
        let files = FileKind::OF_SEGMENT.map(|kind| path.with_extension(kind.extension()));
        files
            .iter()
            .filter(|file| disk::exists(file))
            .try_for_each(|file| disk::remove_file(file))
    });
}
