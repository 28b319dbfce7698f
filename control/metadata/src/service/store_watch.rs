//! Checks whether the store, or the other voters of the quorum, answer, and tells operators through the log
//! and [`ControlMetrics`]. Runs from the first moment, since a start waits for them.

use std::convert::Infallible;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use reactor::join_all;
use reactor::{Instant, Socket};

use super::log_writes::Obstacle;
use super::membership::Membership;
use super::metrics::ControlMetrics;
use super::shared_state::SharedState;
use config::Endpoint;

/// Interval of the checks. They send nothing: they read the state that the clients of the store, or the
/// quorum, maintain.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Delay before the first message. Longer than an election, shorter than the second or so for which an
/// operator watches the log of a starting broker.
const LOG_AFTER: Duration = Duration::from_millis(700);
/// Keeps the log readable after a night without a store. A guess.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// How long an address may take to accept a test connection.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);

pub(super) struct StoreWatch {
    metrics: Arc<ControlMetrics>,
    /// Addresses of a store on other machines.
    endpoints: Vec<Endpoint>,
    outage: Option<Outage>,
}

/// A period without an answer.
struct Outage {
    since: Instant,
    logged_at: Option<Instant>,
    /// Results of the test connections to the endpoints.
    endpoints: String,
}

impl StoreWatch {
    pub(super) fn new(metrics: Arc<ControlMetrics>, endpoints: Vec<Endpoint>) -> StoreWatch {
        StoreWatch {
            metrics,
            endpoints,
            outage: None,
        }
    }

    /// Reports outage while a store opens, which waits for an answer as long as it takes.
    pub(super) async fn while_opening<T>(&mut self, opening: impl Future<Output = T>) -> T {
        self.metrics
            .start_waits_for("the metadata store to open and to accept this broker");
        let waiting = async {
            loop {
                self.update(Some("the store has not accepted this broker yet"))
                    .await;
                reactor::sleep(CHECK_INTERVAL).await;
            }
        };
        let waiting: std::pin::Pin<Box<dyn Future<Output = Infallible> + '_>> = Box::pin(waiting);
        let opened = match select(Box::pin(opening), waiting).await {
            Either::Left((opened, _)) => opened,
            Either::Right((never, _)) => match never {},
        };
        self.update(None).await;
        opened
    }

    /// Runs until the broker stops or leaves.
    pub(super) async fn run(mut self, state: Rc<SharedState>, membership: Rc<Membership>) {
        while !state.is_stopping() && !membership.is_leaving() {
            self.endpoints = state.relocation.store().endpoints();
            self.metrics.set_voters(state.log().voters_answering());
            self.metrics.set_voter_ids(state.log().voters());
            self.metrics.set_lost_vote(state.log().has_lost_vote());
            self.metrics.set_wrong_address(state.log().wrong_address());
            self.update(state.log().obstacle().as_deref()).await;
            reactor::sleep(CHECK_INTERVAL).await;
        }
    }

    async fn update(&mut self, obstacle: Option<&str>) {
        let now = reactor::now();
        let Some(reason) = obstacle else {
            if let Some(outage) = self.outage.take()
                && outage.logged_at.is_some()
            {
                let ms = now.saturating_since(outage.since).as_millis();
                tracing::info!(ms, "the metadata log can be written again");
            }
            self.metrics.log_writes().set(Obstacle::Store, None);
            return;
        };
        let outage = self.outage.get_or_insert_with(|| Outage {
            since: now,
            logged_at: None,
            endpoints: String::new(),
        });
        let is_due = match outage.logged_at {
            None => now.saturating_since(outage.since) >= LOG_AFTER,
            Some(at) => now.saturating_since(at) >= LOG_INTERVAL,
        };
        if is_due {
            outage.logged_at = Some(now);
            outage.endpoints = failed_connections(&self.endpoints).await;
        }
        let reason = match outage.endpoints.is_empty() {
            true => reason.to_owned(),
            false => format!("{reason} ({})", outage.endpoints),
        };
        if is_due {
            let seconds = now.saturating_since(outage.since).as_secs_f32();
            tracing::warn!(seconds, reason, "waiting for the metadata log");
        }
        self.metrics.log_writes().set(Obstacle::Store, Some(&reason));
    }
}

/// Lists the addresses that do not accept a connection, with the reason.
async fn failed_connections(endpoints: &[Endpoint]) -> String {
    let looks = endpoints.iter().map(|endpoint| async move {
        let connected = reactor::timeout(CONNECT_TIMEOUT, connect(endpoint)).await;
        let what = match connected {
            Ok(Ok(_closed_at_once)) => return None,
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                "refuses the connection".to_owned()
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "does not answer".to_owned(),
        };
        Some(format!("{endpoint} {what}"))
    });
    let told: Vec<String> = join_all(looks).await.into_iter().flatten().collect();
    told.join(", ")
}

/// Without a `net::transport`: no byte is sent, and etcd and ZooKeeper have security protocols of their own.
async fn connect(endpoint: &Endpoint) -> io::Result<Socket> {
    reactor::connect_to_host(&endpoint.host, endpoint.port, Socket::connect).await
}
