//! A broker returns when the quorum has only a snapshot for it. It follows voters that have restarted, but no restored ones.

use reactor::sim::seeds::Violation;
use types::ErrorCode;

use super::steps::{A_WHILE, kill};
use crate::access::pause;
use crate::cluster::Cluster;
use crate::damage::Backup;
use crate::invariants::LAST_METADATA;
use crate::plan::{Plan, StoreKind};
use crate::scenario::Scenario;
use crate::{requests, steps};

const VOTERS: [usize; 3] = [0, 1, 2];
const OBSERVER: usize = 3;
/// Their records fill several snapshots.
const TOPICS: usize = 20;

pub struct RestoredVoters;

impl Scenario for RestoredVoters {
    const SEEDS: u64 = 4;
    const NAME: &'static str = "restored-voters";

    fn plan(_: u64) -> Plan {
        Plan {
            store: StoreKind::Quorum,
            properties: &["metadata.log.max.record.bytes.between.snapshots=1000"],
            ..Plan::quiet(OBSERVER + 1, 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_topic(cluster)?;
        cluster.absent.insert(OBSERVER);
        kill(cluster, OBSERVER);
        restart_voters(cluster)?;
        create_topics(cluster, "restarted", TOPICS)?;
        expect_to_follow(cluster, true)?;

        let backups =
            VOTERS.map(|index| Backup::with_metadata(&cluster.world.disk(cluster.brokers[index].host)));
        // With this restart, both histories begin an epoch at the same offset.
        if seed % 2 == 1 {
            restart_voters(cluster)?;
        }
        create_topics(cluster, "lost", 1)?;
        steps::step(cluster, A_WHILE)?;
        (0..=OBSERVER).for_each(|index| kill(cluster, index));
        for (index, backup) in VOTERS.into_iter().zip(backups) {
            backup.replace_directory(cluster, index);
        }
        // The restored voters pass the epoch that the observer has seen.
        for _ in 0..3 {
            restart_voters(cluster)?;
        }
        create_topics(cluster, "restored", TOPICS)?;
        expect_to_follow(cluster, false)
    }
}

fn restart_voters(cluster: &mut Cluster) -> Result<(), Violation> {
    VOTERS.into_iter().for_each(|index| kill(cluster, index));
    cluster.start_missing();
    steps::step(cluster, A_WHILE)
}

fn create_topics(cluster: &mut Cluster, prefix: &'static str, count: usize) -> Result<(), Violation> {
    steps::run(cluster, "topics are created", async move |access| {
        let exists =
            |code| [ErrorCode::None, ErrorCode::TopicAlreadyExists].contains(&ErrorCode::from_code(code));
        for number in 0..count {
            let request = requests::creation(&format!("{prefix}-{number}"), 1, 1);
            let ask = || access.ask(VOTERS[0], &request);
            while !ask()
                .await
                .is_ok_and(|answer| exists(answer.topics[0].error_code))
            {
                pause().await;
            }
            // A snapshot ends before the next one begins.
            pause().await;
        }
    })
}

fn expect_to_follow(cluster: &mut Cluster, is_expected: bool) -> Result<(), Violation> {
    cluster.start(OBSERVER);
    steps::step(cluster, A_WHILE)?;
    let text = match (cluster.is_running(OBSERVER), is_expected) {
        (true, false) => "a broker follows voters that lack its metadata",
        (false, true) => "a broker rejects voters that have only restarted",
        (true, true) | (false, false) => return Ok(()),
    };
    Err(Violation {
        invariant: LAST_METADATA,
        text: text.to_owned(),
    })
}
