//! Counts what requests use of their client's quotas, and throttles the client.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::poll_immediate;
use metadata::client_quota::{QuotaKey, WINDOW};
use metadata::controller::{ApiError, Payer, Request, Response};
use net::connection::{ConnectionContext, Order};
use node::access::{RequestContext, WorkQuota};
use node::quotas::Work;
use node::quotas::delivery::{self, Delivery};
use shard::{Quota, Shard};

use super::Call;

/// Kafka's limit for a single delay because of `request_percentage`.
const WORK_DELAY_MAX: Duration = Duration::from_secs(1);
/// CreateTopics, DeleteTopics and CreatePartitions.
const TOPIC_APIS: [i16; 3] = [19, 20, 37];
/// Bytes of a request's header, without the client id.
const HEADER_BYTES: usize = 11;

impl Call {
    /// The client's quota for `key`. Other brokers have none.
    pub(crate) fn quota(&self, shard: &Shard, key: QuotaKey) -> Option<Quota> {
        let quotas = &shard.quotas;
        if !quotas.limits(key) {
            return None;
        }
        quota_of(shard, &self.context, &self.request.header.client_id, key)
    }

    /// The size of the request, as long as nobody has taken its body.
    pub(crate) fn request_bytes(&self) -> usize {
        HEADER_BYTES + self.request.header.client_id.len() + self.request.body.len()
    }

    /// Counts bytes that the client has sent, or that it gets in any case. The connection's next request waits for the result.
    pub(crate) async fn transferred(&self, shard: &Rc<Shard>, quota: &Quota, bytes: usize) {
        let _hold = self.context.connection.throttle.hold();
        let used = shard.use_quota(quota, |used| used.record(reactor::now(), bytes as f64));
        let delay = used.await.delay(reactor::now(), quota.limit);
        throttle(shard, &self.context, quota, delay);
    }

    /// Counts the records of a fetch, and decides whether the client gets them.
    pub(crate) async fn fetched(&self, shard: &Rc<Shard>, quota: &Quota, bytes: u64) -> Delivery {
        let (now, amount) = (reactor::now(), bytes as f64);
        let used = shard.use_quota(quota, |used| used.record(now, amount)).await;
        let (delivery, delay) = delivery::decide(&used, now, bytes, quota.limit);
        match delivery {
            Delivery::Records => {}
            Delivery::Advance => {
                shard
                    .use_quota(quota, |used| used.settle_at(now + delay, quota.limit))
                    .await;
            }
            Delivery::Nothing => {
                shard.use_quota(quota, |used| used.record(now, -amount)).await;
            }
        }
        throttle(shard, &self.context, quota, delay);
        delivery
    }

    /// Sends a request to the controller, which may charge the client for changes of topics.
    pub(super) async fn ask_controller(&self, shard: &Shard, request: Request) -> Result<Response, ApiError> {
        let quota = self.quota(shard, QuotaKey::ControllerMutationRate);
        let Some((quota, is_strict)) = quota.zip(self.is_strict(&request)) else {
            return shard.call_controller(request).await;
        };
        let payer = Payer {
            user: self.context.principal.name().to_owned(),
            client_id: self.request.header.client_id.to_string(),
            is_strict,
        };
        match shard
            .call_controller(Request::Charged(payer, Box::new(request)))
            .await?
        {
            Response::Charged {
                throttle_ms,
                response,
            } => {
                // Other requests create topics only by the way. Muted, a member of a group could send no heartbeat.
                if self.is_of_topic_api() {
                    throttle(shard, &self.context, &quota, Duration::from_millis(throttle_ms));
                }
                Ok(*response)
            }
            other => Ok(other),
        }
    }

    fn is_of_topic_api(&self) -> bool {
        TOPIC_APIS.contains(&self.request.header.api_key)
    }

    /// Whether the quota rejects the request's topics. Older clients do not know the error: their changes are made.
    /// `None`: the request is free.
    fn is_strict(&self, request: &Request) -> Option<bool> {
        match request {
            Request::CreateTopics(_) => Some(self.version() >= 6 || !self.is_of_topic_api()),
            Request::DeleteTopics(_) => Some(self.version() >= 5),
            Request::CreatePartitions(_) => Some(self.version() >= 3),
            Request::AutoCreateTopics(_) => Some(false),
            _ => None,
        }
    }
}

/// Delays the client's next request, and counts the wait for the metrics.
fn throttle(shard: &Shard, context: &RequestContext, quota: &Quota, delay: Duration) {
    if !delay.is_zero() {
        count_delay(shard, quota, delay, context.throttle(delay));
    }
}

fn count_delay(shard: &Shard, quota: &Quota, delay: Duration, added_wait: Duration) {
    let throttled = &shard.quotas.throttled;
    throttled.add(reactor::now(), &quota.account, delay, added_wait);
}

/// The most bytes that a client may read at once: what its quota allows within a window.
pub fn bytes_at_once(quota: &Quota) -> u32 {
    (quota.limit * WINDOW.as_secs_f64()) as u32 // saturates
}

fn quota_of(shard: &Shard, context: &RequestContext, client_id: &str, key: QuotaKey) -> Option<Quota> {
    if context.principal.is_member() {
        return None;
    }
    let image = shard.image();
    let applied = image
        .client_quotas()
        .find(key, context.principal.name(), client_id)?;
    Some(Quota::new(key, applied))
}

/// Charges a client for the work of one request.
pub struct ChargedWork {
    shard: Rc<Shard>,
    connection: Rc<ConnectionContext>,
    quota: Quota,
    charged: Cell<Duration>,
}

impl ChargedWork {
    /// `None` without a quota for this client.
    pub fn of(shard: &Rc<Shard>, context: &RequestContext, client_id: &str) -> Option<Rc<ChargedWork>> {
        let quota = quota_of(shard, context, client_id, QuotaKey::RequestPercentage)?;
        Some(Rc::new(ChargedWork {
            shard: shard.clone(),
            connection: context.connection.clone(),
            quota,
            charged: Cell::default(),
        }))
    }

    /// Measures the work of `handler`. Charges for the rest of it once the request is answered, unless nothing was
    /// charged before: then the request is exempt.
    ///
    /// The connection's next request may begin before a pipelined request is answered. So its first poll is charged at once.
    pub async fn measure<F: Future>(self: Rc<Self>, order: Order, handler: F) -> F::Output {
        let work = Work::default();
        let mut measured = work.clone().measure(self.shard.quotas.clone(), handler);
        let output = match poll_immediate(&mut measured).await {
            Some(output) => output,
            None => {
                if order == Order::Pipelined {
                    self.charge_admission(work.done());
                }
                measured.await
            }
        };
        if !self.charged.get().is_zero() {
            self.charge_up_to(work.done());
        }
        output
    }

    fn charge_admission(&self, work: Duration) {
        let delay = self.charge_up_to(work);
        if !delay.is_zero() {
            let added_wait = self.connection.throttle.delay(reactor::now(), delay);
            count_delay(&self.shard, &self.quota, delay, added_wait);
        }
    }

    /// Returns how long the client must wait.
    fn charge_up_to(&self, work: Duration) -> Duration {
        let new = work.saturating_sub(self.charged.replace(work));
        let percent_seconds = new.as_secs_f64() * 100.0;
        let now = reactor::now();
        let used = self
            .shard
            .use_quota_now(&self.quota, |used| used.record(now, percent_seconds));
        used.delay(now, self.quota.limit).min(WORK_DELAY_MAX)
    }
}

impl WorkQuota for ChargedWork {
    fn charge(&self, context: &RequestContext) {
        let Some(work) = self.shard.quotas.working() else {
            return;
        };
        let delay = self.charge_up_to(work.so_far());
        throttle(&self.shard, context, &self.quota, delay);
    }
}
