//! Answers a request that changes nothing, from this broker's copy.

use std::time::Duration;

use node::Caller;
use registry::planted::{self, Bug};
use registry::{Outcome, Request, Response, Route};

use super::error::RegistryError;
use super::host::{Host, WAITER_BYTES};

/// How long a mirror waits for an unknown id. A guess: twice the lag that a mirror has at most in good times.
const MIRROR_LAG: Duration = Duration::from_secs(2);

pub async fn answer(
    host: &Host,
    request: &Request,
    route: &Route,
    caller: &Caller,
) -> Result<Response, RegistryError> {
    let mut room = route
        .may_be_slow()
        .then(|| host.reserve_room(request))
        .transpose()?;
    let mut earlier = None;
    let turn = host.turn_of(route).await;
    if host.is_copy_usable() {
        let outcome = host.decide(route, caller);
        if is_final(host, &outcome) {
            drop(turn);
            return Ok(host.conclude(outcome, caller).await);
        }
        let position = host.copy.borrow().position();
        earlier = (outcome.response.body.len() <= WAITER_BYTES).then_some((position, outcome));
    }
    drop(turn);
    if room.is_none() {
        room = Some(host.reserve_room(request)?);
    }
    let attempt = async || {
        let caught_up = host.catch_up().await;
        let position = host.copy.borrow().position();
        if let Some((_, outcome)) = earlier.take_if(|(then, _)| caught_up.is_ok() && *then == position) {
            return Ok(outcome);
        }
        let _turn = host.turn_of(route).await;
        if !host.is_copy_usable() {
            return Err(caught_up.err().unwrap_or(RegistryError::Behind));
        }
        let outcome = host.decide(route, caller);
        match caught_up {
            Err(error) if !is_final(host, &outcome) => Err(error),
            _ => Ok(outcome),
        }
    };
    // Boxed, so that the task of a read by id stays small.
    let mut outcome = Box::pin(host.persist(host.deadline(), attempt)).await?;
    if outcome.response.status == 404 && route.is_by_id() && host.is_mirror() {
        outcome = Box::pin(await_schema(host, route, caller, outcome)).await;
    }
    drop(room);
    Ok(host.conclude(outcome, caller).await)
}

/// Mirrors copy their topics independently, so a record can arrive before its schema. Its consumer would stop at a 404.
async fn await_schema(host: &Host, route: &Route, caller: &Caller, mut outcome: Outcome) -> Outcome {
    let deadline = reactor::now() + MIRROR_LAG;
    let position = || host.copy.borrow().position();
    let mut decided_at = position();
    while outcome.response.status == 404 && reactor::now() < deadline {
        let left = deadline.saturating_since(reactor::now());
        if !host.wait_until(left, || position() != decided_at).await {
            break;
        }
        let _turn = host.turn_of(route).await;
        decided_at = position();
        if host.is_copy_usable() {
            outcome = host.decide(route, caller);
        }
    }
    outcome
}

/// Whether the answer needs no word of the leader. While there is none, nothing can change, and clients get what the copy has. But they
/// never get "not found" for something that the copy may only lack.
fn is_final(host: &Host, outcome: &Outcome) -> bool {
    !outcome.may_be_stale
        || (outcome.response.status == 200 && host.is_leaderless())
        || planted::is(Bug::NotFoundWithoutCatchingUp)
}

impl Host {
    /// Whether the copy is loaded, and is that of the present topic.
    pub fn is_copy_usable(&self) -> bool {
        let copy = self.copy.borrow();
        copy.is_loaded() && copy.position().next.topic_id == self.topic_id().unwrap_or_default()
    }
}
