//! This member's lease, and the keys that depend on it.

use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{Either, select};

use super::log::{Shared, StoreBackoff};
use super::open::read;
use super::outage::no_space;
use super::value::{self, Registration};
use crate::store::error::{LogFault, OpenError};
use crate::store::kv::{
    KeepAlive, Lease, LeaseId, Outcome, Rejection, Step, Store, StoreError, Transaction, Version,
};
use crate::store::meta_log::Member;

use super::keys::Keys;

/// Keep-alives per lease time.
const KEEP_ALIVES: u32 = 3;
/// Pause after a keep-alive without an answer.
const RETRY: Duration = Duration::from_millis(300);
/// After this many failures it is no longer just an election in the store.
const FAILURES: u32 = 5;
/// Maximum duration of a new registration if nothing is wrong.
const ENTER_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause between two tries to write to a store that rejects writes.
const WRITE_RETRY: Duration = Duration::from_secs(1);

/// Result of a try to register.
enum Attempt {
    Registered,
    /// Another process with this id is registered, and may be alive.
    Occupied(Registration),
    Again(String),
    LeaseLost,
}

/// Registers `member` under `lease`, and replaces its dead predecessor, if any. If another broker with this
/// id is registered, waits up to one lease time for its lease to end.
pub(super) async fn enter(
    store: &Store,
    keys: &Keys,
    member: &Member,
    lease_ttl: Duration,
) -> Result<LeaseId, OpenError> {
    let mut backoff = StoreBackoff::default();
    let mut lease = grant(store, lease_ttl).await?;
    // The store has lengthened the other's lease as it has ours.
    let longest = lease.ttl.max(lease_ttl);
    let deadline = reactor::now() + longest + longest / 2;
    loop {
        match attempt(store, keys, member, lease.id).await? {
            Attempt::Registered => return Ok(lease.id),
            Attempt::Occupied(other) if reactor::now() >= deadline => {
                store.revoke(lease.id);
                return Err(OpenError::DuplicateBroker {
                    id: member.id,
                    incarnation_id: other.incarnation_id,
                    endpoint: other.endpoint,
                });
            }
            Attempt::Occupied(other) => {
                tracing::warn!(
                    id = member.id.0,
                    endpoint = %other.endpoint,
                    "another broker with this id, but other log directories, is registered: waiting for \
                     its lease to end"
                );
                reactor::sleep(lease_ttl / 10).await;
                if !matches!(
                    store.keep_alive(lease.id).await,
                    Ok(KeepAlive::Alive) | Err(StoreError::Unavailable(_))
                ) {
                    lease = grant(store, lease_ttl).await?;
                }
            }
            Attempt::Again(why) => backoff.pause(&why).await,
            Attempt::LeaseLost => lease = grant(store, lease_ttl).await?,
        }
    }
}

async fn grant(store: &Store, lease_ttl: Duration) -> Result<Lease, OpenError> {
    let mut backoff = StoreBackoff::default();
    let ttl = lease_ttl.max(store.limits().lease_min);
    loop {
        match store.grant(ttl).await {
            Ok(lease) => return Ok(lease),
            Err(error @ StoreError::Unavailable(_)) => backoff.wait(&error).await,
            Err(error @ StoreError::Refused(_)) => return Err(OpenError::Store(error)),
        }
    }
}

async fn attempt(store: &Store, keys: &Keys, member: &Member, lease: LeaseId) -> Result<Attempt, OpenError> {
    let own = Registration::of(member);
    let key = keys.broker(member.id);
    let found = read(store, &key).await?;
    let mut steps = Vec::new();
    if let Some(found) = &found {
        let other = Registration::decode(&found.value).map_err(|what| OpenError::Value {
            key: key.clone(),
            what,
        })?;
        let is_own = other.incarnation_id == own.incarnation_id;
        if !is_own && !own.succeeds(&other) {
            return Ok(Attempt::Occupied(other));
        }
        if !is_own {
            // Our predecessor is dead. If it was the controller, there is no controller now.
            let key = keys.controller();
            if let Some(controller) = read(store, &key).await? {
                let leadership =
                    value::decode_controller(&controller.value).map_err(|what| OpenError::Value {
                        key: key.clone(),
                        what,
                    })?;
                if leadership.controller == member.id {
                    steps.push(Step::Delete {
                        key,
                        version: controller.version,
                    });
                }
            }
        }
    }
    steps.push(Step::Put {
        key,
        version: found.map(|found| found.version),
        value: own.encode(),
        lease: Some(lease),
    });
    match store.transact(&Transaction { steps }).await {
        Outcome::Done(_) => Ok(Attempt::Registered),
        Outcome::LeaseLost => Ok(Attempt::LeaseLost),
        // Possibly by an earlier try that succeeded: then the next one finds our own incarnation.
        Outcome::Refused => Ok(Attempt::Again(
            "the registration has changed meanwhile".to_owned(),
        )),
        Outcome::Unknown(why) => Ok(Attempt::Again(why)),
        Outcome::NoSpace(why) => Ok(Attempt::Again(no_space(store.name(), &why))),
        Outcome::Rejected(Rejection::Denied(why)) => Err(OpenError::Store(StoreError::Refused(why))),
        Outcome::Rejected(rejection) => Ok(Attempt::Again(format!("{rejection:?}"))),
    }
}

/// Keeps the lease alive, and gets a new one when it is lost.
pub(super) async fn run(shared: Rc<Shared>) {
    let interval = shared.lease_ttl / KEEP_ALIVES;
    let mut pause = interval;
    let mut failures = 0;
    loop {
        let _ = reactor::timeout(pause, shared.renew.notified()).await;
        pause = interval;
        let lease = shared.state.borrow().lease;
        match shared.store.keep_alive(lease).await {
            Ok(KeepAlive::Alive) => {
                failures = 0;
                shared.answers();
                shared.look_who_knows_secret().await;
                shared.restore_controller().await;
                if shared.state.borrow().outage.is_some() {
                    shared.try_to_write().await;
                    pause = interval.min(WRITE_RETRY);
                }
            }
            Ok(KeepAlive::Lost) => {
                tracing::warn!("the store has ended this broker's lease: registering again");
                if let Err(fault) = shared.enter_again().await {
                    tracing::error!(%fault, "another broker has registered with this broker's id");
                    return;
                }
            }
            Err(error) => {
                tracing::debug!(%error, "the lease was not kept alive");
                failures += 1;
                if failures >= FAILURES {
                    shared.is_away(&error);
                }
                pause = RETRY.min(interval);
            }
        }
    }
}

impl Shared {
    /// Registers again under a new lease, however long the store rejects it: an expired lease deposes no
    /// controller.
    async fn enter_again(self: &Rc<Self>) -> Result<(), LogFault> {
        loop {
            let entering = pin!(enter(&self.store, &self.keys, &self.member, self.lease_ttl));
            let entered =
                match select(entering, pin!(reactor::sleep(ENTER_TIMEOUT.min(self.lease_ttl)))).await {
                    Either::Left((entered, _)) => entered,
                    Either::Right(((), entering)) => {
                        self.refuses_writes("the store does not accept the registration of this broker");
                        entering.await
                    }
                };
            match entered {
                Ok(lease) => {
                    self.state.borrow_mut().lease = lease;
                    self.takes_writes();
                    self.changed.notify_waiters();
                    self.restore_controller().await;
                    return Ok(());
                }
                Err(OpenError::Store(error)) => {
                    self.refuses_writes(&error.to_string());
                    reactor::sleep(WRITE_RETRY).await;
                }
                Err(error) => {
                    let key = self.keys.broker(self.member.id);
                    return Err(self.fail("registration", &key, &error.to_string()));
                }
            }
        }
    }

    /// Writes this broker's unchanged registration. Without other changes, this is the only way to notice
    /// that the store accepts writes again.
    async fn try_to_write(&self) {
        let lease = self.state.borrow().lease;
        if let Ok(Attempt::Registered) = attempt(&self.store, &self.keys, &self.member, lease).await {
            self.takes_writes();
        }
    }

    /// Writes the `controller` key again if the lost lease has deleted it while this member leads. The
    /// transaction fails if another member has begun an epoch since.
    async fn restore_controller(self: &Rc<Self>) {
        let (leading, lease) = {
            let state = self.state.borrow();
            (state.leads, state.lease)
        };
        let Some(leading) = leading else { return };
        let key = self.keys.controller();
        let generation = self.state.borrow().generation;
        if !matches!(self.store.get(&key).await, Ok(None)) {
            return;
        }
        let leadership = self.own_leadership(leading.epoch);
        let steps = vec![
            Step::Check {
                key: self.keys.controller_epoch(),
                version: Some(leading.epoch_version),
            },
            Step::Put {
                key,
                version: None,
                value: value::encode_controller(&leadership),
                lease: Some(lease),
            },
        ];
        if let Outcome::Done(versions) = self.transact(&Transaction { steps }).await {
            let mut state = self.state.borrow_mut();
            if state.generation == generation {
                let version = versions.get(1).copied().flatten().unwrap_or(Version(-1));
                state.controller = Some((leadership, version));
            }
        }
        // on any other result the next read shows the state
    }
}
