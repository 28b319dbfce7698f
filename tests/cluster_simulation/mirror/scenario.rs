//! A link copies under faults, and then one episode happens.

use std::time::Duration;

use reactor::sim::Chance;
use reactor::sim::seeds::Violation;

use super::episodes::TROUBLE;
use super::stage::Stage;
use crate::cluster::Cluster;
use crate::metadata;
use crate::nemesis::Kind;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::transactional_producer::PARTITIONS;

/// Chooses the episode of all seeds.
const VARIABLE: &str = "MIRROR";
const PROPERTIES: &[&str] = &[
    "ringlog.mirror.refresh.ms=1000",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    "log.cleaner.backoff.ms=500",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
];
const PROPERTIES_OF_ONE_BROKER: &[&str] = &[
    "ringlog.mirror.refresh.ms=1000",
    "offsets.topic.num.partitions=1",
    "offsets.topic.replication.factor=1",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
];
const KINDS: [Kind; 8] = [
    Kind::Kill,
    Kind::KillAtOperation,
    Kind::PowerCut,
    Kind::CleanStop,
    Kind::Pause,
    Kind::Partition,
    Kind::Isolate,
    Kind::LeasesRevoked,
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Episode {
    Promotion,
    Failover,
    UncleanSource,
    Gap,
    Replaced,
    HighEpoch,
    UncleanMirror,
    Compacted,
    Failbacks,
}

const EPISODES: [(Episode, &str); 9] = [
    (Episode::Promotion, "promotion"),
    (Episode::Failover, "failover"),
    (Episode::UncleanSource, "unclean-source"),
    (Episode::Gap, "gap"),
    (Episode::Replaced, "replaced"),
    (Episode::HighEpoch, "high-epoch"),
    (Episode::UncleanMirror, "unclean-mirror"),
    (Episode::Compacted, "compacted"),
    (Episode::Failbacks, "failbacks"),
];

pub struct Mirror;

impl Scenario for Mirror {
    const SEEDS: u64 = EPISODES.len() as u64;
    const NAME: &'static str = "mirror";
    const MOVES_LOGS: bool = true;

    fn plan(seed: u64) -> Plan {
        plan(
            &mut Chance::new(seed),
            episode_of(seed).0 == Episode::UncleanSource,
        )
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let mut chance = Chance::new(seed ^ 0x6d69_7272_6f72);
        let (episode, name) = episode_of(seed);
        let second = plan(&mut chance, episode == Episode::UncleanMirror);
        let plans = format!("cluster 1: {:?}\ncluster 2: {second:?}", cluster.plan);
        let mut others = vec![cluster.beside("second", second)];
        if episode == Episode::HighEpoch {
            let third = Plan {
                store: StoreKind::Embedded,
                min_insync: 1,
                properties: PROPERTIES_OF_ONE_BROKER,
                ..Plan::quiet(1, PARTITIONS)
            };
            others.push(cluster.beside("third", third));
        }
        let mut sides = vec![&mut *cluster];
        sides.extend(others.iter_mut());
        let mut stage = Stage::new(
            sides,
            chance,
            matches!(episode, Episode::Compacted | Episode::Failbacks),
        );
        if let Err(violation) = play(&mut stage, episode) {
            let text = format!(
                "{}\nepisode {name}; {}\n{plans}",
                violation.text,
                stage.describe_link()
            );
            return Err(Violation { text, ..violation });
        }
        drop(stage);
        cluster
            .model
            .with(|state| *state.figures.faults.entry(name).or_default() += 1);
        for other in &others {
            let figures = other.model.with(|state| state.figures.clone());
            cluster.model.with(|state| state.figures.add(&figures));
            metadata::check(other)?;
        }
        metadata::check(cluster)
    }
}

/// # Panics
/// If the variable has an unknown word.
fn episode_of(seed: u64) -> (Episode, &'static str) {
    let Ok(word) = std::env::var(VARIABLE) else {
        return EPISODES[seed as usize % EPISODES.len()];
    };
    let found = EPISODES.into_iter().find(|(_, name)| *name == word);
    found.unwrap_or_else(|| {
        panic!(
            "{VARIABLE}={word}: expected one of {:?}",
            EPISODES.map(|(_, name)| name)
        )
    })
}

/// A cluster that `has_one_survivor` needs a store that works without a majority of its brokers.
fn plan(chance: &mut Chance, has_one_survivor: bool) -> Plan {
    let store = match has_one_survivor || chance.coin() {
        true => StoreKind::Memory,
        false => StoreKind::Quorum,
    };
    Plan {
        store,
        shards: chance.pick(&[1, 2]),
        fault_every: Duration::from_millis(1_500),
        kinds: KINDS
            .into_iter()
            .filter(|kind| kind.is_for(store) && chance.coin())
            .collect(),
        lag_max: Duration::from_secs(3),
        properties: PROPERTIES,
        ..Plan::quiet(3, PARTITIONS)
    }
}

fn play(stage: &mut Stage<'_>, episode: Episode) -> Result<(), Violation> {
    stage.create_topic()?;
    stage.write(3)?;
    stage.start_writers();
    if matches!(episode, Episode::Promotion | Episode::Failover) {
        stage.start_transactions();
    }
    stage.run_for(Duration::from_secs(1))?;
    stage.create_link(false)?;
    stage.start_local_producer();
    stage.run_for(Duration::from_secs(1))?;
    stage.cause_faults(TROUBLE)?;
    match episode {
        Episode::Promotion | Episode::Compacted => stage.promote(),
        Episode::Failover => stage.fail_over_and_back(),
        Episode::UncleanSource => stage.lose_records_on_source(),
        Episode::Failbacks => stage.change_sides_repeatedly(),
        Episode::Gap => stage.overtake_paused_mirror(),
        Episode::Replaced => stage.replace_source_topic(),
        Episode::HighEpoch => stage.raise_source_epochs(),
        Episode::UncleanMirror => stage.lose_records_on_mirror(),
    }
}
