//! The metadata moves to another store and onwards, while clients work and brokers, disks, links and the store fail.
//!
//! No acknowledged record or topic may be lost, and every broker must arrive in the next store without an operator. That includes a
//! broker that was down, although the previous store is gone.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use reactor::Signal;
use reactor::sim::seeds::Violation;
use reactor::sim::{Chance, ProcessId};
use types::{StoreAction, StoreStatus};

use crate::access::{Access, pause};
use crate::cluster::{Cluster, Ways};
use crate::invariants::MOVED;
use crate::nemesis::Kind;
use crate::plan::{Plan, StoreKind};
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::{metadata, replicas, requests, steps};

const SECRET: &str = "ringlog.cluster.secret=0123456789abcdef0123456789abcdef";
/// Longer than a survey waits for a broker whose machine is off.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const TOPIC_EVERY: Duration = Duration::from_millis(150);
/// About the time from the command to the first controller in the next store.
const MOVE_MS: u64 = 300;
/// A broker that stops before the end of its first start counts as new, and rejects `ringlog.store.next`.
const FIRST_START: Duration = Duration::from_millis(500);
/// No voter of a quorum, so a move does not wait for it.
const LAST: usize = 3;

pub struct StoreMove;

impl Scenario for StoreMove {
    const SEEDS: u64 = 60;
    const NAME: &'static str = "store-move";
    const CASES: &'static [&'static str] =
        &["late-broker", "late-broker-without-old-store", "cut-off-broker"];

    fn plan(seed: u64) -> Plan {
        let [store, ..] = route(seed);
        let brokers = if store == StoreKind::Embedded { 1 } else { LAST + 1 };
        let mut chance = Chance::new(seed);
        let is_usable = |kind: &Kind| kind.is_for(StoreKind::Embedded) || brokers > 1;
        let kinds = Kind::ALL.iter().copied().filter(is_usable);
        Plan {
            store,
            producers: 1,
            producer_pause: Duration::from_millis(50),
            readers: 1,
            min_insync: brokers.min(2),
            trouble: Duration::from_millis(1_000),
            fault_every: Duration::from_millis(chance.pick(&[100, 300])),
            kinds: kinds.filter(|_| chance.happens(300_000)).collect(),
            ..Plan::quiet(brokers, 2)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_topic(cluster)?;
        steps::step(cluster, FIRST_START)?;
        let created = Rc::new(RefCell::new(Vec::new()));
        let mut clients = steps::start_clients(cluster);
        for (number, pair) in route(seed).windows(2).enumerate() {
            prepare(cluster, pair[0], pair[1])?;
            let creator = create_topics(steps::access(cluster), number, created.clone());
            let creator = cluster.start_client(&format!("creator-{number}"), creator);
            move_under_faults(seed + number as u64, cluster, pair[1])?;
            cluster.world.kill(creator);
            steps::check_writes(cluster)?;
        }
        clients.drain(..).for_each(|client| cluster.world.kill(client));
        steps::check_writes(cluster)?;
        steps::run(cluster, "all records are read", async |access| {
            Reader::new(1_000, access).read_all().await
        })?;
        replicas::check(cluster)?;
        check_topics(cluster, created.take())
    }
}

fn route(seed: u64) -> [StoreKind; 3] {
    use StoreKind::{Embedded, Memory, Quorum};
    match seed % 6 {
        0 | 2 => [Memory, Quorum, Memory],
        1 | 3 => [Quorum, Memory, Quorum],
        4 => [Embedded, Quorum, Memory],
        _ => [Embedded, Memory, Quorum],
    }
}

/// The rolling restart that names the next store.
fn prepare(cluster: &mut Cluster, from: StoreKind, to: StoreKind) -> Result<(), Violation> {
    let voter_count = cluster.brokers.len().min(3);
    let mut properties = vec![
        format!("ringlog.store={}", cluster.store_url(from, voter_count)),
        format!("ringlog.store.next={}", cluster.store_url(to, voter_count)),
    ];
    // A first quorum has no secret, and the store then makes one.
    let has_secret = cluster.properties.values().flatten().any(|pair| pair == SECRET);
    properties.extend((has_secret || to == StoreKind::Quorum).then(|| SECRET.to_owned()));
    for index in 0..cluster.brokers.len() {
        cluster.properties.insert(index, properties.clone());
        stop(cluster, index)?;
        cluster.start(index);
        await_status(cluster, "a prepared broker joins", move |status| {
            let own = status.brokers.get(index);
            own.is_some_and(|own| own.next.is_some()) && status.brokers.iter().all(|broker| !broker.is_fenced)
        })?;
    }
    Ok(())
}

fn stop(cluster: &mut Cluster, index: usize) -> Result<(), Violation> {
    let Some(process) = cluster.brokers[index].process else {
        return Ok(());
    };
    cluster.world.signal(process, Signal::Terminate);
    steps::wait_for(cluster, process, "a broker ends that was asked to stop")
}

fn move_under_faults(seed: u64, cluster: &mut Cluster, to: StoreKind) -> Result<(), Violation> {
    let episode = if cluster.brokers.len() > LAST {
        cluster.world.random_u64() % 5
    } else {
        0
    };
    let is_late = matches!(episode, 1 | 2);
    if is_late {
        cluster.absent.insert(LAST);
        stop(cluster, LAST)?;
    }
    let operator = start_operator(cluster, seed, to);
    let before_faults = Duration::from_micros(cluster.world.random_u64() % (MOVE_MS * 1_000));
    steps::step(cluster, before_faults)?;
    if episode == 3 {
        count(cluster, "cut-off-broker");
        let victim = cluster.world.random_u64() as usize % cluster.brokers.len();
        cluster.isolate(&[victim], Ways::Both);
    }
    // The store's log has gaps where the quorum had the metadata, until an import has removed the ended one.
    let kind = std::mem::replace(&mut cluster.plan.store, StoreKind::Quorum);
    steps::cause_faults(seed, cluster)?;
    cluster.plan.store = kind;
    cluster.reunite();
    steps::wait_for(cluster, operator, "the command moves the metadata")?;
    let is_store_gone = episode == 2 && to == StoreKind::Quorum;
    if is_late {
        count(
            cluster,
            if is_store_gone {
                "late-broker-without-old-store"
            } else {
                "late-broker"
            },
        );
        cluster.at_store(move |store| store.set_available(!is_store_gone));
        cluster.absent.remove(&LAST);
    }
    let has_arrived = move |status: &StoreStatus| {
        let mut brokers = status.brokers.iter();
        status.is_settled()
            && brokers.all(|broker| !broker.is_fenced && broker.store.as_deref() == Some(scheme(to)))
    };
    await_status(cluster, "all brokers use the next store", has_arrived)?;
    cluster.at_store(|store| store.set_available(true));
    metadata::check_end(cluster)
}

/// Repeats the command until the metadata has moved.
fn start_operator(cluster: &mut Cluster, seed: u64, to: StoreKind) -> ProcessId {
    let access = steps::access(cluster);
    let addresses = cluster.addresses();
    cluster.start_client(&format!("operator-{seed}"), async move {
        loop {
            let status = ask(&addresses[access.any_broker()].to_string(), StoreAction::Move).await;
            if status.is_some_and(|status| status.store == scheme(to) && status.is_settled()) {
                return;
            }
            pause().await;
        }
    })
}

fn await_status(
    cluster: &mut Cluster,
    what: &str,
    holds: impl Fn(&StoreStatus) -> bool + 'static,
) -> Result<(), Violation> {
    let first = cluster.addresses()[0].to_string();
    steps::run(cluster, what, async move |_| {
        while !ask(&first, StoreAction::Status)
            .await
            .is_some_and(|status| holds(&status))
        {
            pause().await;
        }
    })
}

async fn ask(address: &str, action: StoreAction) -> Option<StoreStatus> {
    let client = requests::connect(address, REQUEST_TIMEOUT).await.ok()?;
    client.store(action).await.ok()
}

async fn create_topics(access: Rc<Access>, round: usize, created: Rc<RefCell<Vec<String>>>) {
    for number in 0..20 {
        let name = format!("topic-{round}-{number}");
        let answer = access
            .ask(access.any_broker(), &requests::creation(&name, 1, 1))
            .await;
        if answer.is_ok_and(|answer| answer.topics[0].error_code == 0) {
            created.borrow_mut().push(name);
        }
        reactor::sleep(TOPIC_EVERY).await;
    }
}

fn check_topics(cluster: &mut Cluster, created: Vec<String>) -> Result<(), Violation> {
    let broker_count = cluster.brokers.len();
    let missing = steps::run(cluster, "all brokers list their topics", async move |access| {
        let all = kafka_protocol::messages::MetadataRequest::default().with_topics(None);
        for broker in 0..broker_count {
            let topics = access.ask(broker, &all).await.expect("an answer").topics;
            let is_listed = |name: &&String| {
                topics
                    .iter()
                    .any(|topic| topic.name.as_ref().is_some_and(|own| own.as_str() == *name))
            };
            if let Some(name) = created.iter().find(|name| !is_listed(name)) {
                return Some(format!("broker {} lacks {name}", broker + 1));
            }
        }
        None
    })?;
    missing.map_or(Ok(()), |text| {
        Err(Violation {
            invariant: MOVED,
            text,
        })
    })
}

fn count(cluster: &Cluster, case: &'static str) {
    cluster
        .model
        .with(|state| *state.figures.faults.entry(case).or_default() += 1);
}

fn scheme(kind: StoreKind) -> &'static str {
    match kind {
        StoreKind::Embedded => "embedded",
        StoreKind::Memory => "etcd",
        StoreKind::Quorum => "quorum",
    }
}
