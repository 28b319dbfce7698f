//! A follower's fetch of an earlier leader epoch acknowledges nothing. The follower may have truncated its log since then, under another
//! leader.

use std::rc::Rc;
use std::time::Duration;

use net::client::{Client, ClientOptions};
use reactor::sim::seeds::Violation;

use crate::access::{Access, Leaders, pause};
use crate::cluster::{Cluster, Ways};
use crate::member::MemberAccess;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::steps;

/// Enough to elect a new leader after a death, and for a restarted broker to join the ISR.
const A_WHILE: Duration = Duration::from_secs(3);
/// Time between the producer's two records. The isolation begins [`MOMENT`] before the second one.
const PRODUCER_PAUSE: Duration = Duration::from_secs(1);
/// Enough for a few requests. Three of them are shorter than a session, so the isolated leader goes on.
const MOMENT: Duration = Duration::from_millis(100);
/// The last version that names the follower in the field `replica_id`.
pub const FETCH_VERSION: i16 = 14;

/// A leader is isolated with a record that only it has. Fetches of the epoch before arrive, and say that both followers have the record.
/// Then the leader dies. A client sends these fetches, in place of a network that has delayed them for two elections.
pub struct LateFetch;

impl Scenario for LateFetch {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "late-fetch";
    const MOVES_LOGS: bool = true;

    fn plan(_: u64) -> Plan {
        Plan::quiet(3, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        steps::check_writes(cluster)?;
        kill_leader(cluster)?; // so that there is an earlier epoch
        steps::step(cluster, A_WHILE)?;

        let mut producer = Producer::new(0, Acks::All, Duration::ZERO, steps::access(cluster));
        let (access, before) = (steps::access(cluster), acknowledged_end(cluster));
        let producing = cluster.start_client("producer", async move {
            producer.write(0, 1).await;
            reactor::sleep(PRODUCER_PAUSE).await;
            producer.write(0, 1).await;
        });
        let is_first_pending = || acknowledged_end(cluster) == before;
        let waited = cluster
            .world
            .run_while(cluster.world.now() + A_WHILE, is_first_pending);
        waited.expect("the simulation runs");
        steps::step(cluster, PRODUCER_PAUSE - MOMENT)?;
        let (leader, epoch) = leader(cluster);
        cluster.isolate(&[leader], Ways::Both);
        steps::step(cluster, 2 * MOMENT)?;
        assert_eq!(acknowledged_end(cluster), before + 1, "the second record waits");

        let followers = (0..cluster.brokers.len()).filter(|broker| *broker != leader);
        let fetches = fetch_late(
            access,
            (MemberAccess::to(cluster, leader), epoch),
            followers.collect(),
            before + 2,
        );
        let fetching = cluster.start_client("late", fetches);
        steps::wait_for(cluster, fetching, "the late fetches are answered")?;
        steps::step(cluster, MOMENT)?;
        kill_leader(cluster)?;

        steps::wait_for(cluster, producing, "the second record is acknowledged")?;
        let reader = Reader::new(0, steps::access(cluster));
        let reading = cluster.start_client("reader", reader.read_all());
        steps::wait_for(cluster, reading, "all records are read")
    }
}

fn acknowledged_end(cluster: &Cluster) -> i64 {
    cluster.model.with(|state| state.acknowledged_end(0))
}

/// Index and epoch of the latest leader that a client has seen.
fn leader(cluster: &Cluster) -> (usize, i32) {
    let latest = cluster.model.with(|state| state.latest_leader(0));
    latest.expect("a client has written")
}

/// Kills the leader, and so the data that it was sending. Returns after its successor has taken a write and it has started again.
fn kill_leader(cluster: &mut Cluster) -> Result<(), Violation> {
    let leader = &cluster.brokers[leader(cluster).0];
    cluster.world.kill(leader.process.expect("a started broker"));
    for other in &cluster.brokers {
        cluster.world.reset_connections(leader.host, other.host);
    }
    cluster.reunite();
    steps::step(cluster, A_WHILE)?;
    steps::check_writes(cluster)
}

/// Sends a fetch from `offset` for each follower, with the epoch before the leader's.
async fn fetch_late(
    access: Rc<Access>,
    (leader, epoch): (MemberAccess, i32),
    followers: Vec<usize>,
    offset: i64,
) {
    let leaders = loop {
        match access.leaders(&Leaders::default()).await {
            Some(leaders) => break leaders,
            None => pause().await,
        }
    };
    let connecting = async { Ok(leader.connect().await) };
    let client = Client::begin(ClientOptions::default(), connecting).await;
    let client = client.expect("clients reach the leader");
    for follower in followers {
        let request = leaders
            .fetch(0, epoch - 1, offset)
            .with_replica_id((follower as i32 + 1).into())
            .with_session_epoch(0)
            .with_max_wait_ms(0);
        let answer = client.call_at(FETCH_VERSION, &request).await;
        assert_eq!(answer.expect("an answer").error_code, 0, "a session begins");
    }
}
