//! The state of the open listeners, shared by all shards.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use config::{Listener, Overrides, SaslSettings, SecurityProtocol, changes_listeners};
use net::sasl::KerberosService;
use types::LeanCollect;

use super::Entrances;
use crate::issuers::AcceptedTokens;
use crate::metrics::Snapshot;

/// The lock is taken once for each authentication, and for each list of brokers that a client gets.
#[derive(Debug, Default)]
pub struct Listeners(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    advertised: Arc<[Advertised]>,
    /// Authentication settings of each open listener. `None`: its clients do not use SASL.
    authentication: BTreeMap<String, Option<Arc<ListenerAuthentication>>>,
    entrances: Arc<Entrances>,
    /// The changes of this broker's listeners in the newest image.
    wanted: Overrides,
    /// The task that makes these changes.
    waiting: Option<Waker>,
}

/// An address for clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advertised {
    pub listener: Listener,
    pub protocol: SecurityProtocol,
}

/// How clients authenticate at a listener.
#[derive(Debug)]
pub struct ListenerAuthentication {
    pub sasl: SaslSettings,
    pub kerberos: Option<KerberosService>,
    pub tokens: Option<AcceptedTokens>,
}

/// The listener was closed after the client had connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the listener has been closed")]
pub struct ClosedListener;

impl Listeners {
    /// Replaces the addresses for clients.
    pub fn advertise(&self, advertised: Vec<Advertised>) {
        self.lock().advertised = advertised.into();
    }

    pub fn advertised(&self) -> Arc<[Advertised]> {
        self.lock().advertised.clone()
    }

    pub fn set_entrances(&self, entrances: Entrances) {
        self.lock().entrances = Arc::new(entrances);
    }

    pub fn entrances(&self) -> Arc<Entrances> {
        self.lock().entrances.clone()
    }

    /// `authentication`: `None` if clients do not use SASL.
    pub fn opened(&self, listener: &str, authentication: Option<Arc<ListenerAuthentication>>) {
        self.lock()
            .authentication
            .insert(listener.to_owned(), authentication);
    }

    pub fn closed(&self, listener: &str) {
        self.lock().authentication.remove(listener);
    }

    /// `None`: the listener's clients do not use SASL.
    ///
    /// # Errors
    /// If the listener is closed. Its clients must not get in without authentication.
    pub fn authentication(
        &self,
        listener: &str,
    ) -> Result<Option<Arc<ListenerAuthentication>>, ClosedListener> {
        self.lock()
            .authentication
            .get(listener)
            .cloned()
            .ok_or(ClosedListener)
    }

    /// Takes the changes of this broker's configuration. Every shard reports the same ones.
    pub fn configure(&self, overrides: &Overrides) {
        let mut state = self.lock();
        let wanted = overrides.iter().filter(|(name, _)| changes_listeners(name));
        if wanted.clone().eq(state.wanted.iter()) {
            return;
        }
        state.wanted = wanted
            .map(|(name, value)| (name.clone(), value.clone()))
            .lean_collect();
        let waiting = state.waiting.take();
        drop(state);
        waiting.into_iter().for_each(Waker::wake);
    }

    /// Waits until the configuration differs from `made`. One task at a time.
    pub async fn changed(&self, made: &Overrides) -> Overrides {
        poll_fn(|cx| {
            let mut state = self.lock();
            if state.wanted != *made {
                return Poll::Ready(state.wanted.clone());
            }
            state.waiting = Some(cx.waker().clone());
            Poll::Pending
        })
        .await
    }

    pub fn collect(&self, out: &mut Snapshot) {
        for (listener, authentication) in &self.lock().authentication {
            if let Some(tokens) = authentication
                .as_ref()
                .and_then(|authentication| authentication.tokens.as_ref())
            {
                tokens.collect(listener, out);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a client that connected just before its listener was closed would be served without authentication.
    #[test]
    fn clients_of_a_closed_listener_do_not_get_in() {
        let listeners = Listeners::default();
        assert!(listeners.authentication("IN").is_err());
        listeners.opened("IN", None);
        assert!(matches!(listeners.authentication("IN"), Ok(None)));
        listeners.closed("IN");
        assert!(listeners.authentication("IN").is_err());
    }
}
