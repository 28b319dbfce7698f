//! The steps of the manual for a move, and the checks that the scenarios share.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use reactor::Signal;
use reactor::sim::ProcessId;
use reactor::sim::seeds::Violation;
use types::{StoreAction, StoreStatus};

use crate::access::{Access, pause};
use crate::cluster::{CONTROL_PORT, Cluster};
use crate::invariants::{LIVENESS, MOVED};
use crate::plan::StoreKind;
use crate::{requests, steps};

const SECRET: &str = "ringlog.cluster.secret=0123456789abcdef0123456789abcdef";
/// Longer than a survey waits for a broker whose machine is off.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const TOPIC_EVERY: Duration = Duration::from_millis(150);
/// A broker that stops before the end of its first start counts as new, and rejects `ringlog.store.next`.
pub const FIRST_START: Duration = Duration::from_millis(500);
/// No voter of a quorum, so a move does not wait for it.
pub const LAST: usize = 3;

/// The properties of step 1 of the manual.
pub fn files_of_move(cluster: &Cluster, from: StoreKind, to: StoreKind) -> Vec<String> {
    let voter_count = cluster.brokers.len().min(3);
    let mut properties = vec![
        format!("ringlog.store={}", cluster.store_url(from, voter_count)),
        format!("ringlog.store.next={}", cluster.store_url(to, voter_count)),
    ];
    // A first quorum has no secret, and the store then makes one.
    let has_secret = cluster.properties.values().flatten().any(|pair| pair == SECRET);
    properties.extend((has_secret || to == StoreKind::Quorum).then(|| SECRET.to_owned()));
    properties
}

/// The rolling restart that names the next store.
pub fn prepare(cluster: &mut Cluster, properties: &[String]) -> Result<(), Violation> {
    for index in 0..cluster.brokers.len() {
        // A fixed listener, so that a wrong address of a voter has no effect before the move.
        let listener = format!("ringlog.control.listener=broker-{}:{CONTROL_PORT}", index + 1);
        cluster
            .properties
            .insert(index, [properties, &[listener]].concat());
        stop(cluster, index)?;
        cluster.start(index);
        await_status(cluster, "a prepared broker joins", move |status| {
            let own = status.brokers.get(index);
            own.is_some_and(|own| own.next.is_some()) && status.brokers.iter().all(|broker| !broker.is_fenced)
        })?;
    }
    Ok(())
}

pub fn stop(cluster: &mut Cluster, index: usize) -> Result<(), Violation> {
    let Some(process) = cluster.brokers[index].process else {
        return Ok(());
    };
    cluster.world.signal(process, Signal::Terminate);
    steps::wait_for(cluster, process, "a broker ends that was asked to stop")
}

pub fn await_arrival(cluster: &mut Cluster, to: StoreKind) -> Result<(), Violation> {
    let has_arrived = move |status: &StoreStatus| {
        let mut brokers = status.brokers.iter();
        status.is_settled()
            && brokers.all(|broker| !broker.is_fenced && broker.store.as_deref() == Some(scheme(to)))
    };
    await_status(cluster, "all brokers use the next store", has_arrived)
}

/// Repeats the command until the metadata has moved.
pub fn start_operator(cluster: &mut Cluster, seed: u64, to: StoreKind) -> ProcessId {
    let access = steps::access(cluster);
    let addresses = cluster.addresses();
    cluster.start_client(&format!("operator-{seed}"), async move {
        // It asks the brokers in turn, because each attempt at a machine without power takes a whole timeout.
        for address in addresses.iter().cycle().skip(access.any_broker()) {
            let status = ask(&address.to_string(), StoreAction::Move).await;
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

pub async fn ask(address: &str, action: StoreAction) -> Option<StoreStatus> {
    let client = requests::connect(address, REQUEST_TIMEOUT).await.ok()?;
    client.store(action).await.ok()
}

pub async fn create_topics(access: Rc<Access>, round: usize, created: Rc<RefCell<Vec<String>>>) {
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

/// A broker that was cut off may still be reading the log, so each gets the time of a step.
pub fn check_topics(cluster: &mut Cluster, created: Vec<String>) -> Result<(), Violation> {
    let (broker_count, missing) = (cluster.brokers.len(), Rc::new(RefCell::new(None)));
    let last_missing = missing.clone();
    let listed = steps::run(cluster, "all brokers list their topics", async move |access| {
        let all = kafka_protocol::messages::MetadataRequest::default().with_topics(None);
        for broker in 0..broker_count {
            loop {
                let topics = access.ask(broker, &all).await.expect("an answer").topics;
                let names = Vec::from_iter(
                    topics
                        .iter()
                        .filter_map(|topic| Some(topic.name.as_ref()?.as_str())),
                );
                let Some(name) = created.iter().find(|name| !names.contains(&name.as_str())) else {
                    break;
                };
                last_missing.replace(Some(format!("broker {} lacks {name}", broker + 1)));
                pause().await;
            }
        }
    });
    listed.map_err(
        |violation| match missing.take().filter(|_| violation.invariant == LIVENESS) {
            Some(text) => Violation {
                invariant: MOVED,
                text,
            },
            None => violation,
        },
    )
}

pub fn count(cluster: &Cluster, case: &'static str) {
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
