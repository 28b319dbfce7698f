//! Clocks are wrong by more than every retention.

use std::time::Duration;

use metadata::image::ConfigResource;
use reactor::sim::seeds::Violation;

use super::clients::{check_each_leader, run_only, write};
use crate::access::{TOPIC, pause};
use crate::cluster::Cluster;
use crate::invariants::GROUP_OFFSETS;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps::run;
use crate::transactional_producer::{GROUP, offset_of};
use crate::{groups, requests, steps};

const MONTH_MS: i64 = 30 * 24 * 3_600_000;

/// A record and a group offset are written while all clocks are behind. Then the clocks jump ahead, one more at a time. All brokers
/// die, and the first to return has a clock that stays ahead. At last the record moves to object storage, and the others jump again.
pub struct Clocks;

impl Scenario for Clocks {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "clocks";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &[
                "transaction.state.log.num.partitions=1",
                "offsets.topic.num.partitions=1",
                "log.message.timestamp.type=LogAppendTime",
                "log.retention.check.interval.ms=300",
                "ringlog.remote.url=file:///simulated",
                "remote.log.manager.task.interval.ms=100",
                "offsets.retention.check.interval.ms=300",
            ],
            ..Plan::quiet(3, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let brokers = [0, 1, 2].map(|step| ((seed + step) % 3) as usize);
        steps::make_topic(cluster)?;
        steps::step(cluster, Duration::from_secs(1))?;
        set_clocks(cluster, &brokers, -MONTH_MS)?;
        write(cluster, async |mut producer| {
            producer.put(1, Some(1)).await;
            producer.commit(Some(7)).await;
        })?;
        steps::step(cluster, Duration::from_secs(1))?;
        set_clocks(cluster, &brokers, 0)?;
        for broker in brokers {
            set_clocks(cluster, &[broker], MONTH_MS)?;
        }

        run_only(cluster, &[])?;
        set_clocks(cluster, &brokers[1..], 0)?;
        run_only(cluster, &brokers[..1])?;
        run_only(cluster, &brokers)?;
        check_each_leader(cluster, &[(1, 1)])?;

        enable_tiering(cluster)?;
        set_clocks(cluster, &brokers, MONTH_MS)?;
        check_each_leader(cluster, &[(1, 1)])?;
        check_group_offset(cluster, offset_of(7))
    }
}

/// Sets the wall clocks of `brokers` ahead, and waits until each kind of retention has run.
fn set_clocks(cluster: &mut Cluster, brokers: &[usize], ahead_ms: i64) -> Result<(), Violation> {
    for broker in brokers {
        cluster
            .world
            .set_wall_offset(cluster.brokers[*broker].host, ahead_ms);
    }
    steps::step(cluster, Duration::from_secs(1))
}

/// Enables tiered storage, and waits for the upload.
fn enable_tiering(cluster: &mut Cluster) -> Result<(), Violation> {
    let configs = [
        ("remote.storage.enable", Some("true")),
        ("local.retention.ms", Some("100")),
    ];
    let request = requests::config_change(&ConfigResource::topic(TOPIC), &configs);
    let answer = run(cluster, "a config changes", async move |access| {
        access.ask(0, &request).await
    })?;
    assert_eq!(answer.expect("no faults").responses[0].error_code, 0);
    steps::step(cluster, Duration::from_secs(3))
}

fn check_group_offset(cluster: &mut Cluster, expected: i64) -> Result<(), Violation> {
    let found = run(cluster, "the group's coordinator answers", async |access| {
        loop {
            match groups::committed_offset(&access, GROUP, 0, true).await {
                Some(found) => return found,
                None => pause().await,
            }
        }
    })?;
    if found == expected {
        return Ok(());
    }
    Err(Violation {
        invariant: GROUP_OFFSETS,
        text: format!("the group's offset is {found} instead of {expected}"),
    })
}
