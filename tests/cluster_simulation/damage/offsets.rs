//! Damage in `__consumer_offsets`, whose records the broker itself interprets.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::log::file_name::FileKind;
use metadata::image::ConfigResource;
use reactor::sim::ProcessId;
use reactor::sim::seeds::Violation;
use reactor::{Signal, disk};

use super::stage::BROKERS;
use crate::access::pause;
use crate::cluster::Cluster;
use crate::groups::{commit_offset, committed_offset};
use crate::invariants::GROUP_OFFSETS;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::{replicas, requests, steps};

const OFFSETS: &str = "__consumer_offsets";
const FOLDER: &str = "/data/__consumer_offsets-0";
const GROUP: &str = "watched";
/// A segment holds fewer than ten commits.
const SEGMENT_BYTES: &str = "1024";
const UNTIL_SETTLED: Duration = Duration::from_secs(3);
/// A leader waits 30 s for a replica that has the records.
const UNTIL_GIVEN_UP: Duration = Duration::from_secs(30);

/// A group keeps its offset when a damaged replica takes over, and when an older commit is damaged on the last replica.
pub struct DamagedOffsets;

impl Scenario for DamagedOffsets {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "damaged-offsets";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &["offsets.topic.num.partitions=1", "log.cleaner.backoff.ms=3600000"],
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
            let question = ask(cluster);
            steps::step(cluster, UNTIL_SETTLED)?;
            check(cluster, question, offset)?;
            steps::step(cluster, UNTIL_SETTLED)?;
            await_in_sync(cluster)?;
            replicas::check_identical(cluster, OFFSETS, 0)?;
        }

        let leader = await_in_sync(cluster)?;
        stop(cluster, others(leader))?;
        stop(cluster, [leader])?;
        flip_value(cluster, leader, 7_001);
        for broker in others(leader) {
            cluster.change_files(broker, || disk::remove_dir_all(Path::new(FOLDER)));
        }
        cluster.start_missing();
        steps::step(cluster, UNTIL_GIVEN_UP)?;
        let question = ask(cluster);
        check(cluster, question, 7_003)?;
        commit(cluster, 7_004)?;
        steps::step(cluster, UNTIL_SETTLED)?;
        await_in_sync(cluster)?;
        replicas::check_identical(cluster, OFFSETS, 0)
    }
}

fn others(broker: usize) -> impl Iterator<Item = usize> {
    (0..BROKERS).filter(move |other| *other != broker)
}

fn stop(cluster: &mut Cluster, brokers: impl IntoIterator<Item = usize>) -> Result<(), Violation> {
    // The wait would otherwise start them again.
    cluster.absent.extend(0..BROKERS);
    for broker in brokers {
        let process = cluster.brokers[broker].process.expect("a started broker");
        cluster.world.signal(process, Signal::Terminate);
        steps::wait_for(cluster, process, "a broker stops")?;
    }
    cluster.absent.clear();
    Ok(())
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

/// A client that asks for the group's offset until it gets one.
struct Question {
    client: ProcessId,
    offset: Rc<Cell<Option<i64>>>,
}

fn ask(cluster: &mut Cluster) -> Question {
    let (access, offset) = (steps::access(cluster), Rc::new(Cell::new(None)));
    let found = offset.clone();
    let client = cluster.start_client("consumer", async move {
        while found.get().is_none() {
            pause().await;
            found.set(committed_offset(&access, GROUP, 0, false).await);
        }
    });
    Question { client, offset }
}

fn check(cluster: &mut Cluster, question: Question, committed: i64) -> Result<(), Violation> {
    steps::wait_for(cluster, question.client, "the group has a coordinator")?;
    match question.offset.get() {
        Some(found) if found == committed => Ok(()),
        found => Err(Violation {
            invariant: GROUP_OFFSETS,
            text: format!("the group has committed {committed}, and finds {found:?}"),
        }),
    }
}

/// Starts the brokers that are down. Returns the leader.
fn await_in_sync(cluster: &mut Cluster) -> Result<usize, Violation> {
    let (access, leader) = (steps::access(cluster), Rc::new(Cell::new(None)));
    let found = leader.clone();
    let observer = cluster.start_client("observer", async move {
        while found.get().is_none() {
            pause().await;
            let topic = access.topic_named(OFFSETS).await;
            let partition = topic.and_then(|mut topic| topic.partitions.pop());
            let in_sync = partition.filter(|partition| partition.isr_nodes.len() == BROKERS);
            found.set(in_sync.and_then(|partition| usize::try_from(partition.leader_id.0 - 1).ok()));
        }
    });
    steps::wait_for(cluster, observer, "all replicas are in sync")?;
    Ok(leader.get().expect("the observer has ended"))
}

/// The segment with the last commit of `offset`, and the position of that value.
fn find(cluster: &Cluster, broker: usize, offset: i64) -> (PathBuf, u64) {
    let disk = cluster.world.disk(cluster.brokers[broker].host);
    let names = disk.names(Path::new(FOLDER)).into_iter().rev();
    let mut segments = names
        .filter(|name| name.ends_with(".log"))
        .map(|name| Path::new(FOLDER).join(name));
    let found = segments.find_map(|path| {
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
