//! Each kind of background work meets a lasting obstacle, and `cluster health` and the metrics must show it until it ends.

use std::path::{Path, PathBuf};
use std::time::Duration;

use balancer::{BalanceRequest, Selection};
use client::Verdict;
use metadata::image::ConfigResource;
use reactor::disk;
use reactor::sim::seeds::Violation;

use crate::access::TOPIC;
use crate::cluster::{Cluster, LOG_DIRS, Ways};
use crate::costs::scrape;
use crate::invariants::STALLS_SHOW;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::{replicas, requests, steps};

/// Failures of this length are no stall. Twice as long, they are one, with all pauses between the attempts.
const BRIEF: Duration = Duration::from_secs(45);
/// Longer than the pause of each kind of work.
const RETRY: Duration = Duration::from_secs(15);
const TIMEOUT: Duration = Duration::from_secs(6);

pub struct StalledWork;

impl Scenario for StalledWork {
    const SEEDS: u64 = 1;
    const NAME: &'static str = "stalled-work";

    fn plan(_: u64) -> Plan {
        Plan {
            log_dirs: 2,
            lag_max: Duration::from_secs(2),
            properties: &[
                scrape::ADMIN_LISTENER,
                // A hand-over would give the follower a leader that it reaches.
                "ringlog.handover.timeout.ms=0",
                "replica.socket.timeout.ms=2000",
                "log.cleaner.backoff.ms=2000",
                "log.retention.check.interval.ms=2000",
            ],
            ..Plan::quiet(3, 1)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let controller = steps::find_controller(cluster)?;
        let [leader, follower] = [1, 2].map(|step| (controller + step) % 3);
        steps::make_assigned_topic(cluster, TOPIC, &[[leader, follower, controller]])?;
        stall_until_repaired(cluster, leader, follower)?;
        stall_until_deleted(cluster, leader, follower)
    }
}

/// The leader cannot create its compacted segment, and the follower cannot reach the leader.
fn stall_until_repaired(cluster: &mut Cluster, leader: usize, follower: usize) -> Result<(), Violation> {
    configure(
        cluster,
        &[("segment.ms", Some("100")), ("flush.messages", Some("1"))],
    )?;
    steps::check_writes(cluster)?;
    cluster.cut(leader, follower, Ways::Both);
    steps::check_writes(cluster)?;
    let obstacle = block_file(cluster, leader, format!("{:020}.log.cleaned", 0));
    configure(cluster, &[("cleanup.policy", Some("compact"))])?;
    steps::step(cluster, BRIEF)?;
    expect(cluster, &[])?;
    steps::step(cluster, BRIEF)?;
    let stalls = [
        ("compaction", leader, "is a directory"),
        ("replication", follower, "cannot fetch from broker"),
    ];
    expect(cluster, &stalls)?;

    cluster.reunite();
    cluster.change_files(leader, move || disk::remove_dir_all(&obstacle));
    steps::step(cluster, RETRY)?;
    expect(cluster, &[])
}

/// The leader cannot create the segment that would replace its expired one, and the name of the follower's moved folder is taken.
fn stall_until_deleted(cluster: &mut Cluster, leader: usize, follower: usize) -> Result<(), Violation> {
    configure(cluster, &[("segment.ms", None), ("cleanup.policy", None)])?;
    steps::check_writes(cluster)?;
    let end = cluster.model.with(|state| state.acknowledged_end(0));
    block_file(cluster, leader, format!("{end:020}.log"));
    configure(cluster, &[("retention.bytes", Some("0"))])?;

    let from = usize::from(replicas::folder(cluster, follower, 0).starts_with(LOG_DIRS[1]));
    let target = Path::new(LOG_DIRS[1 - from]).join(format!("{TOPIC}-0"));
    cluster.change_files(follower, move || disk::create_dir_all(&target.join("foreign")));
    let request = BalanceRequest::Decommission {
        selection: Selection::Directory {
            broker: follower as i32 + 1,
            path: LOG_DIRS[from].to_owned(),
        },
        validate_only: false,
    };
    command(cluster, async move |client| {
        Box::pin(client.balance(&request)).await.expect("a decommission");
    })?;
    steps::step(cluster, 2 * BRIEF)?;
    expect(
        cluster,
        &[
            ("move", follower, "not empty"),
            ("retention", leader, "is a directory"),
            ("roll", leader, "is a directory"),
        ],
    )?;

    steps::run(cluster, "the topic is deleted", async |access| {
        access
            .ask(0, &requests::deletion(TOPIC))
            .await
            .expect("a response");
    })?;
    steps::step(cluster, RETRY)?;
    expect(cluster, &[])
}

/// Puts a directory where the replica will create this file. Unlike an I/O error, that leaves the log directory online.
fn block_file(cluster: &Cluster, broker: usize, name: String) -> PathBuf {
    let path = replicas::folder(cluster, broker, 0).join(name);
    let created = path.clone();
    cluster.change_files(broker, move || disk::create_dir_all(&created));
    path
}

fn configure(cluster: &mut Cluster, configs: &[(&str, Option<&str>)]) -> Result<(), Violation> {
    let request = requests::config_change(&ConfigResource::topic(TOPIC), configs);
    steps::run(cluster, "the topic is configured", async move |access| {
        let response = access.ask(0, &request).await.expect("a response");
        assert_eq!(response.responses[0].error_code, 0);
    })?;
    // All brokers apply the change.
    steps::step(cluster, Duration::from_secs(1))
}

fn command<T: 'static>(
    cluster: &mut Cluster,
    run: impl AsyncFnOnce(client::Cluster) -> T + 'static,
) -> Result<T, Violation> {
    let bootstrap = cluster.addresses()[0].to_string();
    steps::run(cluster, "a command ends", async move |_| {
        run(requests::connect(&bootstrap, TIMEOUT)
            .await
            .expect("a connection"))
        .await
    })
}

/// The verdict and the metrics must have exactly these stalls: the work, the broker's index, and a part of the cause. Sorted by the work.
fn expect(cluster: &mut Cluster, stalls: &[(&str, usize, &str)]) -> Result<(), Violation> {
    let verdict = command(cluster, async |client| {
        Verdict::of(&client.observe().await.expect("an observation"))
    })?;
    let reasons = verdict
        .reasons
        .iter()
        .filter(|reason| reason.code == "work_stalled");
    let mut subjects = Vec::from_iter(reasons.flat_map(|reason| &reason.subjects));
    subjects.sort();
    let is_named = |(subject, (work, broker, cause)): (&&String, &(&str, usize, &str))| {
        subject.starts_with(&format!("{work} of {TOPIC}-0 on broker {}", broker + 1))
            && subject.to_lowercase().contains(cause)
    };
    let count = scrape::sum(cluster, &[0, 1, 2], "ringlog_stalled_partitions")?;
    cluster.world.note(&format!("stalls: {subjects:?}"));
    match [subjects.len(), count as usize] == [stalls.len(); 2] && subjects.iter().zip(stalls).all(is_named) {
        true => Ok(()),
        false => Err(Violation {
            invariant: STALLS_SHOW,
            text: format!("expected {stalls:?}; the metrics count {count}, and the verdict is {verdict:?}"),
        }),
    }
}
