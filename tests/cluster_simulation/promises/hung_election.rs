//! A replica whose disk hangs has the longest log, but only in its memory.

use std::path::PathBuf;
use std::time::Duration;

use reactor::sim::seeds::Violation;
use reactor::{Chance, File, OpenMode};

use crate::access::TOPIC;
use crate::cluster::{Cluster, Ways};
use crate::identity::check_records;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::{replicas, steps};

const BROKERS: usize = 4;
const SEGMENT: &str = "00000000000000000000.log";
const LAG_MAX: Duration = Duration::from_secs(1);
/// Each producer writes one record, so that records go on arriving while none is acknowledged.
const PRODUCERS: u32 = 14;
const BETWEEN_RECORDS: Duration = Duration::from_millis(100);
/// Enough for a start, and for an election that waits for absent replicas.
const A_WHILE: Duration = Duration::from_secs(6);

/// The disk of a follower hangs. The others acknowledge records without it, and lose power before they have fsynced later ones. They
/// return, but do not reach that follower. Then all three lose power, and the follower returns first.
pub struct HungElection;

impl Scenario for HungElection {
    const SEEDS: u64 = 12;
    const NAME: &'static str = "hung-election";
    const MOVES_LOGS: bool = true;

    fn plan(seed: u64) -> Plan {
        Plan {
            lag_max: LAG_MAX,
            min_insync: [1, 2][seed as usize % 2],
            // A hand-over would mark the follower within seconds, and leave only a short time for the first election.
            properties: &["ringlog.handover.timeout.ms=0"],
            ..Plan::quiet(BROKERS, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let mut chance = Chance::new(seed);
        let controller = steps::find_controller(cluster)?;
        let replicas = [1, 2, 3].map(|step| (controller + step) % BROKERS);
        let [leader, follower, hung] = replicas;
        steps::make_assigned_topic(cluster, TOPIC, &[replicas])?;
        steps::check_writes(cluster)?;

        let producers = Vec::from_iter((0..PRODUCERS).map(|number| {
            let mut producer = Producer::new(number, Acks::All, Duration::ZERO, steps::access(cluster));
            cluster.start_client(&format!("producer-{number}"), async move {
                reactor::sleep(BETWEEN_RECORDS * number).await;
                producer.write(0, 1).await;
            })
        }));
        let first_disk = HungDisk::begin(cluster, hung);
        steps::step(cluster, LAG_MAX * 3 / 4 + chance.duration_below(LAG_MAX / 4))?;
        let other_disks = [leader, follower].map(|broker| HungDisk::begin(cluster, broker));
        steps::step(cluster, LAG_MAX * 3 / 4)?;
        producers
            .into_iter()
            .for_each(|client| cluster.world.kill(client));

        other_disks.into_iter().for_each(|disk| disk.cut_power(cluster));
        steps::step(cluster, A_WHILE / 2)?;
        for other in [leader, follower] {
            cluster.cut(hung, other, Ways::Both);
            cluster.start(other);
        }
        steps::step(cluster, A_WHILE)?;
        first_disk.cut_power(cluster);
        for other in [leader, follower] {
            cluster.world.power_cut(cluster.brokers[other].host);
        }
        cluster.reunite();
        cluster.start(hung);
        steps::step(cluster, A_WHILE)?;
        check_records(cluster)
    }
}

/// A broker whose disk hangs, with the fsynced length of its segment.
struct HungDisk {
    broker: usize,
    segment: PathBuf,
    synced_bytes: u64,
}

impl HungDisk {
    fn begin(cluster: &Cluster, broker: usize) -> HungDisk {
        let disk = cluster.world.disk(cluster.brokers[broker].host);
        disk.set_device_delay(Duration::MAX);
        let segment = replicas::folder(cluster, broker, 0).join(SEGMENT);
        HungDisk {
            broker,
            synced_bytes: disk.durable(&segment).map_or(0, |bytes| bytes.len() as u64),
            segment,
        }
    }

    /// The segment loses all that was written during the hang. The simulated disk would keep a part by chance, and all after a
    /// blocking fsync. The disk works again afterwards.
    fn cut_power(self, cluster: &Cluster) {
        let host = cluster.brokers[self.broker].host;
        cluster.world.power_cut(host);
        cluster.world.disk(host).set_device_delay(Duration::ZERO);
        cluster.change_files(self.broker, move || {
            File::open(&self.segment, OpenMode::ReadWrite)?.set_len(self.synced_bytes)
        });
    }
}
