//! All replicas have one damaged batch, and all but one have a second one. Each gets the second batch back, whichever replica leads.

use std::path::PathBuf;
use std::time::Duration;

use engine::batch::Batches;
use reactor::sim::seeds::Violation;
use types::Offset;

use super::stage::BROKERS;
use crate::cluster::Cluster;
use crate::invariants::REPAIRED;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::{replicas, steps};

const LOST: Offset = Offset(1);
const KEPT: Offset = Offset(3);
const UNTIL_SETTLED: Duration = Duration::from_secs(5);
/// The followers give up after 30 s, and then the replica that has led.
const UNTIL_GIVEN_UP: Duration = Duration::from_secs(80);

pub struct ScatteredDamage;

impl Scenario for ScatteredDamage {
    const SEEDS: u64 = BROKERS as u64;
    const NAME: &'static str = "scattered-damage";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &["ringlog.scrub.interval.ms=5000"],
            ..Plan::quiet(BROKERS, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        (0..5).try_for_each(|_| steps::check_writes(cluster))?;
        steps::step(cluster, UNTIL_SETTLED)?;
        cluster.model.with(|state| state.has_damage = true);
        for broker in 0..BROKERS {
            flip(cluster, broker, LOST);
            if broker != seed as usize % BROKERS {
                flip(cluster, broker, KEPT);
            }
        }
        steps::step(cluster, UNTIL_GIVEN_UP)?;
        match (0..BROKERS).find(|broker| find_valid(cluster, *broker, KEPT).is_none()) {
            None => steps::check_writes(cluster),
            Some(broker) => Err(Violation {
                invariant: REPAIRED,
                text: format!(
                    "broker {} lacks offset {KEPT}, which another replica has",
                    broker + 1
                ),
            }),
        }
    }
}

fn flip(cluster: &Cluster, broker: usize, offset: Offset) {
    let (path, end) = find_valid(cluster, broker, offset).expect("the replica has the batch");
    let disk = cluster.world.disk(cluster.brokers[broker].host);
    disk.flip_bit(&path, end - 1, 0);
}

/// The file and the end of the batch at `offset`, if its CRC is right. All batches are in the first segment.
fn find_valid(cluster: &Cluster, broker: usize, offset: Offset) -> Option<(PathBuf, u64)> {
    let path = replicas::folder(cluster, broker, 0).join(format!("{:020}.log", 0));
    let bytes = cluster.world.disk(cluster.brokers[broker].host).cached(&path)?;
    let mut end = 0;
    let mut batches = Batches::new(&bytes).map_while(Result::ok);
    let batch = batches.find(|batch| {
        end += batch.size_bytes() as u64;
        batch.base_offset() == offset
    })?;
    batch.verify_crc().ok().map(|()| (path, end))
}
