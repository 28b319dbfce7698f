//! The way of a request that may change the registry: to the leader of `_schemas-0`, and into its log.

use std::cell::Cell;
use std::time::Duration;

use net::registry::{Forwarded, LogMark, Position, REGISTRY_REST, RestAnswer, RestRequest};
use node::audit::shortened;
use node::{Caller, RegistryUnavailable, Written};
use reactor::Instant;
use registry::planted::{self, Bug};
use registry::{Record, Request, Response, Route, TOPIC};

use super::error::RegistryError;
use super::host::Host;
use super::log_append::{append, batch_of};
use super::topic::Leader;

/// The writer gives up this much earlier than the broker that waits for it, so that its reason reaches the client.
const FORWARDING_MARGIN: Duration = Duration::from_secs(1);

/// A response, and the end of the records from which it follows.
type Decided = (Response, Option<LogMark>);

struct Write<'a> {
    host: &'a Host,
    request: &'a Request,
    route: &'a Route,
    caller: &'a Caller,
    deadline: Instant,
    /// An attempt may have reached the log, and nobody has said whether it was committed.
    is_uncertain: Cell<bool>,
}

/// Answers a client of this broker. When it gets the response, this broker's copy shows the change.
pub async fn answer(
    host: &Host,
    request: &Request,
    route: &Route,
    caller: &Caller,
) -> Result<Response, RegistryError> {
    let _room = host.reserve_room(request)?;
    let write = Write::new(host, request, route, caller, host.deadline());
    let (response, end) = write.persist(async || write.attempt().await).await?;
    if let Some(end) = end {
        let _reads_catch_up_by_themselves = host.reach(end).await;
    }
    Ok(response)
}

/// Answers a broker that takes this one for the leader. The request goes no further: that broker looks for the next leader.
pub async fn answer_forwarded(host: &Host, request: &Request, route: &Route, caller: &Caller) -> Written {
    let deadline = reactor::now() + host.leader_timeout().saturating_sub(FORWARDING_MARGIN);
    let write = Write::new(host, request, route, caller, deadline);
    let attempt = async || match host.leader() {
        Ok(leader) if leader.broker == host.node.id => write.decide(leader).await.map(Some),
        _ => Ok(None),
    };
    let decided = match host.reserve_room(request) {
        Ok(_room) => write.persist(attempt).await,
        Err(error) => Err(error),
    };
    match decided {
        Ok(Some((response, end))) => Written::Answered(response, end),
        Ok(None) if write.is_uncertain.get() => Written::Deposed,
        Ok(None) => Written::NotLeader,
        Err(error) => Written::Answered(RegistryUnavailable::from(error).response(), None),
    }
}

impl<'a> Write<'a> {
    fn new(
        host: &'a Host,
        request: &'a Request,
        route: &'a Route,
        caller: &'a Caller,
        deadline: Instant,
    ) -> Write<'a> {
        Write {
            host,
            request,
            route,
            caller,
            deadline,
            is_uncertain: Cell::new(false),
        }
    }

    /// A second registration finds the first, and a second setting equals it. A deletion is never repeated once it may have happened:
    /// `latest` would name the next version, and any other would get "not found".
    async fn persist<T>(
        &self,
        attempt: impl AsyncFn() -> Result<T, RegistryError>,
    ) -> Result<T, RegistryError> {
        let marked = |error| match error {
            RegistryError::Uncertain(_) => error,
            _ if self.is_uncertain.get() => RegistryError::Uncertain(Box::new(error)),
            _ => error,
        };
        let once = async || match attempt().await {
            Err(error) if self.request.method == "DELETE" => Err(marked(error)),
            result => result,
        };
        self.host.persist(self.deadline, once).await.map_err(marked)
    }

    async fn attempt(&self) -> Result<Decided, RegistryError> {
        let host = self.host;
        if host.topic_id().is_none() {
            // A request that is denied or invalid must not create the topic.
            host.catch_up().await?;
            if let Some(response) = self.answer_unchanged(|_| host.topic_id().is_none()).await {
                return Ok((response, None));
            }
            host.create_topic().await?;
        }
        match host.leader() {
            Ok(leader) if leader.broker == host.node.id => self.decide(leader).await,
            Ok(leader) => self.forward(leader).await,
            // Producers register their schema at each start. They go on without a leader if it is known.
            Err(error) => {
                let known = self.answer_unchanged(|response| response.status == 200 && host.is_leaderless());
                known.await.map(|response| (response, None)).ok_or(error)
            }
        }
    }

    /// The copy's own answer, if that needs no records and `is_valid`.
    async fn answer_unchanged(&self, is_valid: impl Fn(&Response) -> bool) -> Option<Response> {
        let host = self.host;
        let turn = host.turn_of(self.route).await;
        let outcome = host
            .is_copy_usable()
            .then(|| host.decide(self.route, self.caller))?;
        drop(turn);
        if !outcome.records.is_empty() || !is_valid(&outcome.response) {
            return None;
        }
        Some(host.conclude(outcome, self.caller).await)
    }

    /// Decides as the writer. The shard appends only where the copy ends, so no decision can miss a record: not one of a former leader,
    /// of a mirror, or of a write that has timed out.
    async fn decide(&self, leader: Leader) -> Result<Decided, RegistryError> {
        let host = self.host;
        let _turn = host.write_turn.reserve(1).await;
        if !planted::is(Bug::WriterIgnoresLogEnd) {
            host.catch_up().await?;
        }
        let slow_turn = host.turn_of(self.route).await;
        if !host.is_copy_usable() {
            return Err(RegistryError::Behind);
        }
        let (position, outcome) = (
            host.copy.borrow().position(),
            host.decide(self.route, self.caller),
        );
        drop(slow_turn);
        if outcome.records.is_empty() {
            return Ok((host.conclude(outcome, self.caller).await, Some(position.next)));
        }
        let skip = host.before_change()?;
        host.check_retention()?;
        if let Some(skip) = skip {
            self.skip_ids(leader, position, skip).await?;
            // The next attempt decides with the new ids.
            return Err(RegistryError::Behind);
        }
        let batch = batch_of(&outcome.records)?;
        let (change, caller) = (outcome.change, self.caller.clone());
        let was_uncertain = self.is_uncertain.replace(true);
        // The shard reports the change, so it reaches the audit trail even if this request has given up by then.
        let appended = host
            .shards
            .run(host.shards.owner(&leader.key()), async move |shard| {
                append(&shard, position, batch, change, &caller).await
            });
        let end = match appended.await? {
            Ok(committed) => committed?,
            Err(not_appended) => {
                self.is_uncertain.set(was_uncertain);
                return Err(not_appended);
            }
        };
        let _next_write_catches_up = host.reach(end).await;
        Ok((outcome.response, Some(end)))
    }

    /// Appends the record that skips schema ids after a failover. It is no part of the request's change, so
    /// its failure does not make the request's outcome uncertain.
    async fn skip_ids(&self, leader: Leader, position: Position, skip: Record) -> Result<(), RegistryError> {
        let shards = &self.host.shards;
        let (batch, caller) = (batch_of(&[skip])?, self.caller.clone());
        let appended = shards.run(shards.owner(&leader.key()), async move |shard| {
            append(&shard, position, batch, None, &caller).await
        });
        let _end = appended.await???;
        tracing::info!(topic = TOPIC, "schema ids skipped after the failover");
        Ok(())
    }

    async fn forward(&self, leader: Leader) -> Result<Decided, RegistryError> {
        let (host, link) = (self.host, &self.host.write_link);
        let _turn = host.write_turn.reserve(1).await;
        let principal = self.caller.principal.to_string();
        let request = RestRequest {
            method: &self.request.method,
            target: &self.request.target,
            body: &self.request.body,
            forwarded: Some(Forwarded {
                principal: &principal,
                address: self.caller.address,
                client_id: shortened(&self.caller.client_id),
            }),
        };
        let connection = link.open(host, leader).await?;
        let was_uncertain = self.is_uncertain.replace(true);
        let timeout = self.deadline.saturating_since(reactor::now());
        let answer = connection.call(REGISTRY_REST, request.encode(), timeout).await?;
        let refusal = match RestAnswer::decode(&answer) {
            Some(RestAnswer::Answered { status, body, end }) => {
                let response = Response {
                    status,
                    content_type: registry::CONTENT_TYPE,
                    body: body.into(),
                };
                return Ok((response, end));
            }
            Some(RestAnswer::Deposed) => return Err(RegistryError::NoLeader),
            None => return Err(RegistryError::malformed(leader.broker)),
            Some(RestAnswer::NotLeader) => RegistryError::NoLeader,
            Some(RestAnswer::Off) => RegistryError::Off(leader.broker),
            Some(RestAnswer::NotBroker) => RegistryError::NotRecognised(leader.broker),
        };
        self.is_uncertain.set(was_uncertain);
        Err(refusal)
    }
}
