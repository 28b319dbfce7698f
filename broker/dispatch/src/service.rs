//! Passes each request to the handler of its API.
//!
//! Requests that cannot be served are treated as in Kafka. An unknown version of ApiVersions gets a response
//! in version 0 with error 35. Any other unknown API or version, and any malformed request, closes the
//! connection.

use std::future::poll_fn;
use std::rc::{Rc, Weak};
use std::task::Poll;
use std::time::Duration;

use api::handling::brokers::passes_for_broker;
use api::request::{Call, ChargedWork, Hangup, Outcome, UNCOUNTED_BYTES_MAX};
use api::{Answer, Api};
use metadata::client_quota::QuotaKey;
use net::actor::ACT_AS;
use net::connection::{
    Charge, CloseReason, Conduct, ConnectionContext, Connections, Limits, Reply, Request, Service, Wait,
};
use net::member_proof::MEMBER_PROOF;
use net::sasl::Session;
use net::transport::Transport;
use node::access::{RequestContext, WorkQuota};
use node::admission::Rejected;
use node::machine::memory_plan::ENTRY_BYTES;
use reactor::Instant;
use reactor::sync::Budget;
use shard::{Clients, Shard};

use super::authentication;
use super::member::{answer_act_as, answer_proof};
use crate::api::{api_versions, sasl_authenticate, sasl_handshake};
use crate::table;

/// The service that `net` calls for every request of this shard's connections.
pub struct Dispatch {
    /// Weak, because the shard owns the connections, and they own this.
    shard: Weak<Shard>,
    /// For messages before authentication.
    authentication_room: Budget,
}

/// Creates the client connections of a shard. They serve the APIs of the table.
pub fn connect_clients(shard: &Rc<Shard>) -> Box<dyn Clients> {
    let (requests, memory) = (&shard.node.config.requests, &shard.node.memory);
    let limits = Limits {
        request_bytes_max: requests.request_max_bytes as usize,
        in_flight_max: requests.connection_inflight_count as usize,
        unsent_bytes_max: usize::try_from(requests.connection_unanswered_bytes).unwrap_or(usize::MAX),
        idle_max: requests
            .connection_idle_ms
            .map_or(Duration::MAX, Duration::from_millis),
        held_back_bytes_max: memory.held_back_bytes,
        work_bytes_max: memory.work_bytes,
        ..Limits::default()
    };
    let kept_bytes = memory.kept_request_bytes;
    let budget = Budget::keeping(memory.request_bytes + kept_bytes, kept_bytes);
    let dispatch = Dispatch {
        shard: Rc::downgrade(shard),
        authentication_room: Budget::keeping(memory.authentication_bytes, memory.authentication_bytes / 2),
    };
    shard
        .metrics
        .add_apis(table::rows().map(|api| (api.key, api.name)));
    let (id, shard_count) = (shard.id().0 as u64, shard.router.shard_count() as u64);
    Box::new(Connections::new(
        Rc::new(dispatch),
        limits,
        budget,
        id,
        shard_count,
    ))
}

impl Service for Dispatch {
    fn conduct(api_key: i16) -> Conduct {
        find(api_key).map_or_else(Conduct::default, |api| api.conduct)
    }

    fn call(&self, request: Request) -> impl Future<Output = Reply> + 'static {
        // Not an async block: it would hold three copies of its state, and each request moves and allocates that.
        let mut begun = self.begin(request);
        poll_fn(move |cx| match &mut begun {
            Ok(begun) => begun.answer.as_mut().poll(cx).map(|outcome| begun.reply(outcome)),
            Err(reply) => Poll::Ready(std::mem::replace(reply, Reply::None)),
        })
    }

    fn authenticate(
        &self,
        transport: Transport,
        connection: Rc<ConnectionContext>,
    ) -> impl Future<Output = Result<(), CloseReason>> + 'static {
        let (shard, room) = (self.shard.upgrade(), self.authentication_room.clone());
        async move {
            let shard = shard.ok_or(CloseReason::Shutdown)?;
            authentication::authenticate(shard, room, transport, connection).await
        }
    }

    fn ended(&self, connection: &ConnectionContext, reason: &CloseReason) {
        let Some(shard) = self.shard.upgrade() else {
            return;
        };
        shard.fetch_sessions.borrow_mut().connection_ended(connection.id);
        if !reason.is_refusal() {
            return;
        }
        // A client that does not re-authenticate in time is disconnected. This is not a failed authentication.
        if let (CloseReason::Authentication(why), None) = (reason, &*connection.session.borrow()) {
            let (peer, listener) = (connection.peer.get(), &connection.listener);
            let audit = &shard.authorization.audit;
            audit.authentication_failed(peer, &connection.client_id.borrow(), listener, why);
        }
        shard.node.rejection_log.log(&Rejected {
            peer: connection.peer.get(),
            listener: &connection.listener,
            client_id: &connection.client_id.borrow(),
            cause: reason,
        });
    }
}

/// A request whose handler runs.
struct Begun {
    shard: Rc<Shard>,
    api: &'static Api,
    version: i16,
    /// The start of the request's latency. A wait for the client's quota says nothing about the broker, and is left out.
    released: Instant,
    answer: Answer,
    _entries: Option<Charge>,
}

impl Dispatch {
    /// Starts the handler. If there is none, returns the reply to the request.
    fn begin(&self, request: Request) -> Result<Begun, Reply> {
        let shard = self.shard.upgrade().ok_or(Reply::Close(CloseReason::Shutdown))?;
        let (key, version, received) = (
            request.header.api_key,
            request.header.api_version,
            request.received,
        );
        if key == MEMBER_PROOF {
            return Err(answer_proof(&shard, &request));
        }
        if key == ACT_AS {
            return Err(answer_act_as(&shard, &request));
        }
        let has_ended = |session: &Session| session.has_ended(received);
        let is_renewal = key == sasl_handshake::API.key || key == sasl_authenticate::API.key;
        if !is_renewal
            && request
                .connection
                .session
                .borrow()
                .as_ref()
                .is_some_and(has_ended)
        {
            let why = "the session has expired (connections.max.reauth.ms, its token has expired, or its user or token was \
                       deleted), and the client has not re-authenticated";
            return Err(Reply::Close(CloseReason::Authentication(why.to_owned())));
        }
        let Some(api) = find(key).filter(|api| api.serves(version) && api.is_served_by(&shard.node)) else {
            shard
                .metrics
                .unknown_requests
                .set(shard.metrics.unknown_requests.get() + 1);
            let is_api_versions = key == api_versions::API.key;
            return Err(if is_api_versions {
                api_versions::unsupported(&request)
            } else {
                Reply::refuse(not_served(key, version))
            });
        };
        let entries = charge_entries(&shard, api, &request)?;
        let mut context = RequestContext::new(&request, api.authorization(), shard.authorization.clone());
        if passes_for_broker(&shard, &context, &request.header.client_id) {
            request.connection.memory.grant_to_broker();
        }
        let charged = if shard.quotas.limits(QuotaKey::RequestPercentage) && !api.is_of_cluster() {
            ChargedWork::of(&shard, &context, &request.header.client_id)
        } else {
            None
        };
        context.work = charged.clone().map(|charged| -> Rc<dyn WorkQuota> { charged });
        let released = request.connection.throttle.release_time(received, reactor::now);
        let answer = (api.handler)(shard.clone(), Call { request, context });
        let answer = match charged {
            Some(charged) => Box::pin(charged.measure(api.conduct.order, answer)),
            None => answer,
        };
        Ok(Begun {
            shard,
            api,
            version,
            released,
            answer,
            _entries: entries,
        })
    }
}

/// The row of one of Kafka's APIs, or of one of ringlog's own.
fn find(key: i16) -> Option<&'static Api> {
    table::find(key).or_else(|| admin_api::OWN_ROWS.iter().copied().find(|api| api.key == key))
}

/// Counts the memory that the handler will need. An entry of a few bytes takes a hundred times as much there.
fn charge_entries(shard: &Shard, api: &Api, request: &Request) -> Result<Option<Charge>, Reply> {
    if api.counts_entries || request.body.len() <= UNCOUNTED_BYTES_MAX {
        return Ok(None);
    }
    let count = net::shape::count_elements(api.key, request.header.api_version, &request.body);
    let count_max = shard.node.memory.entry_count_max();
    if count > count_max {
        return Err(Reply::refuse(format!(
            "{} with {count} entries: the memory of this broker allows {count_max}",
            api.name
        )));
    }
    // A request that waits for other clients outlives its connection, perhaps for weeks. Nobody could free its charge.
    let is_charged = api.conduct.wait != Wait::ForOthers;
    Ok(is_charged.then(|| {
        request
            .connection
            .memory
            .charge(count * ENTRY_BYTES, api.conduct.order)
    }))
}

impl Begun {
    fn reply(&self, outcome: Outcome) -> Reply {
        self.shard
            .metrics
            .answered(self.api.key, reactor::now().saturating_since(self.released));
        outcome.unwrap_or_else(|reason| match reason {
            Hangup::Stopping => Reply::Close(CloseReason::Shutdown),
            Hangup::Malformed(_)
            | Hangup::InvalidShape(_)
            | Hangup::TooManyEntries { .. }
            | Hangup::Unencodable(_) => {
                Reply::refuse(format!("{} version {}: {reason}", self.api.name, self.version))
            }
        })
    }
}

/// Explains in the log why a client cannot work with this broker.
fn not_served(key: i16, version: i16) -> String {
    let Some(api) = find(key) else {
        let name = net::shape::api(key).map_or("an unknown API", |api| api.name);
        return format!("{name} (API key {key}) is not supported");
    };
    let Api {
        name,
        min_served,
        max_version,
        ..
    } = api;
    if version < *min_served {
        // KIP-896 removed versions from Kafka 4.0 that only clients before 2.1 need. This table follows it.
        format!(
            "{name} version {version} is too old: at least {min_served}, as for Kafka 4.0 (clients since Kafka 2.1 have it)"
        )
    } else if version > *max_version {
        format!("{name} version {version} is too new: at most {max_version}")
    } else {
        format!("{name} is supported only with ringlog.store=quorum://...")
    }
}
