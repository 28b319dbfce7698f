//! The source stops compacting a topic, and the link fails before it has copied that config. The mirror must keep all records.

use std::time::Duration;

use metadata::image::ConfigResource;
use reactor::sim::Chance;
use reactor::sim::seeds::Violation;

use super::clients::Peer;
use super::stage::Stage;
use crate::access::TOPIC;
use crate::cluster::Cluster;
use crate::invariants::MIRROR_KEEPS;
use crate::plan::Plan;
use crate::requests;
use crate::scenario::Scenario;
use crate::transactional_producer::PARTITIONS;

const BROKERS: usize = 3;
/// Several segments, with each key many times.
const RECORD_COUNT: u64 = 150;
/// Three times `ringlog.mirror.refresh.ms`.
const OUTAGE: Duration = Duration::from_secs(30);

/// Afterwards the source compacts again, and so must the mirror.
pub struct MirrorCompaction;

impl Scenario for MirrorCompaction {
    const SEEDS: u64 = 1;
    const NAME: &'static str = "mirror-compaction";

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &[
                "ringlog.mirror.refresh.ms=10000",
                "offsets.topic.num.partitions=1",
                "log.cleaner.backoff.ms=500",
            ],
            ..Plan::quiet(BROKERS, PARTITIONS)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let mut second = cluster.beside("second", Self::plan(seed));
        let mut stage = Stage::new(vec![cluster, &mut second], Chance::new(seed), true);
        stage.create_topic()?;
        stage.create_link(false)?;
        stage.run_for(Duration::from_secs(1))?;
        set_policy(&mut stage, "delete")?;
        stage.write(RECORD_COUNT)?;
        stage.await_copy()?;
        (0..BROKERS).for_each(|broker| stage.cut_off(broker));
        stage.run_for(OUTAGE)?;
        let logs = stage.retry("the mirror is read", async |_: &Peer, mirror: &Peer| {
            mirror.logs().await
        })?;
        if let Some(log) = logs.iter().find(|log| log.records.len() as i64 != log.end) {
            return Err(Violation {
                invariant: MIRROR_KEEPS,
                text: format!("the mirror has only {} records in {log}", log.records.len()),
            });
        }

        stage.world.heal();
        set_policy(&mut stage, "compact")?;
        stage.retry("the mirror is compacted", async |_: &Peer, mirror: &Peer| {
            let logs = mirror.logs().await?;
            let whole = logs.iter().find(|log| log.records.len() as i64 == log.end);
            whole.map_or(Ok(()), |log| Err(format!("it has all records of {log}")))
        })
    }
}

fn set_policy(stage: &mut Stage<'_>, policy: &'static str) -> Result<(), Violation> {
    stage.retry(
        "the source has the policy",
        async move |source: &Peer, _: &Peer| {
            let configs = [("cleanup.policy", Some(policy))];
            let request = requests::config_change(&ConfigResource::topic(TOPIC), &configs);
            match source.access.ask(0, &request).await {
                Ok(answer) if answer.responses[0].error_code == 0 => Ok(()),
                other => Err(format!("{other:?}")),
            }
        },
    )
}
