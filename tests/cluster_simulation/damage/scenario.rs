//! Producers and readers on three brokers, whose disks are damaged again and again.

use std::time::Duration;

use reactor::sim::Chance;
use reactor::sim::seeds::Violation;

use super::episode::Episode;
use super::stage::{BROKERS, Stage};
use crate::cluster::Cluster;
use crate::plan::{Plan, StoreKind};
use crate::producer::create_topic_with;
use crate::scenario::Scenario;
use crate::{metadata, replicas, steps};

/// Days become seconds.
const PROPERTIES: &[&str] = &[
    "ringlog.scrub.interval.ms=1000",
    "ringlog.log.idle.ms=1000",
    "ringlog.election.wait.ms=3000",
];
const EPISODES: usize = 3;

pub struct Damage;

impl Scenario for Damage {
    const SEEDS: u64 = 24;
    const NAME: &'static str = "damage";
    const CASES: &'static [&'static str] = &[
        "record-bit",
        "header-bit",
        "epoch-bit",
        "short-segment",
        "removed-segment",
        "removed-partition",
        "derived-bit",
        "removed-derived",
        "journal-bit",
        "old-partition",
        "old-directory",
        "open",
        "idle",
        "stopped",
        "killed",
        "power-cut",
        "all-stopped",
        "all-killed",
        "all-power-cut",
        "two-replicas",
        "two-return",
    ];

    fn plan(seed: u64) -> Plan {
        let mut chance = Chance::new(seed);
        Plan {
            store: chance.pick(&[StoreKind::Memory, StoreKind::Quorum]),
            shards: chance.pick(&[1, 2]),
            are_shards_changing: true,
            producers: chance.pick(&[1, 2]),
            // Their last records are often on one replica only, so the logs differ after a crash.
            acks_leader_producers: chance.pick(&[0, 0, 1]),
            producer_pause: Duration::from_millis(chance.pick(&[20, 50, 100])),
            min_insync: chance.pick(&[1, 2, 2, 2]),
            properties: PROPERTIES,
            ..Plan::quiet(BROKERS, chance.pick(&[1, 2, 3]))
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let mut chance = Chance::new(seed ^ 0x6461_6d61_6765);
        make_topic(cluster, &mut chance)?;
        steps::check_writes(cluster)?;
        let episodes = (0..EPISODES).filter_map(|_| Episode::draw(&mut chance, &cluster.plan));
        let episodes: Vec<Episode> = episodes.collect();

        let mut stage = Stage::new(cluster, chance);
        for (number, episode) in (1..).zip(episodes) {
            stage.play(episode).map_err(|violation| Violation {
                text: format!("{} (episode {number}: {episode})", violation.text),
                ..violation
            })?;
        }
        stage.read_from_other_leaders()?;
        replicas::check(cluster)?;
        metadata::check(cluster)
    }
}

fn make_topic(cluster: &mut Cluster, chance: &mut Chance) -> Result<(), Violation> {
    let configs = vec![
        (
            "internal.segment.bytes",
            chance.pick(&[2_000, 6_000, 20_000, 1_000_000]),
        ),
        // The scrubber checks only closed segments.
        ("segment.ms", 8_000),
        ("index.interval.bytes", chance.pick(&[500, 4_096])),
    ];
    cluster.world.note(&format!("{configs:?}"));
    let access = steps::access(cluster);
    let creator = cluster.start_client("creator", async move {
        create_topic_with(&access, BROKERS as i16, &configs).await;
    });
    steps::wait_for(cluster, creator, "a topic is created")
}
