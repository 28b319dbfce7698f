//! How clients authenticate at each open listener.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use config::SaslSettings;
use net::sasl::KerberosService;
use node::Node;
use node::metrics::Snapshot;

use super::Entrances;
use crate::issuers::AcceptedTokens;

/// All threads share it, as an extension of the node. The lock is taken once for each authentication.
#[derive(Debug, Default)]
pub struct AuthenticationTable(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Authentication settings of each open listener. `None`: its clients do not use SASL.
    authentication: BTreeMap<String, Option<Arc<ListenerAuthentication>>>,
    entrances: Arc<Entrances>,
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

impl AuthenticationTable {
    pub fn of(node: &Node) -> &AuthenticationTable {
        node.extensions.get()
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
        let listeners = AuthenticationTable::default();
        assert!(listeners.authentication("IN").is_err());
        listeners.opened("IN", None);
        assert!(matches!(listeners.authentication("IN"), Ok(None)));
        listeners.closed("IN");
        assert!(listeners.authentication("IN").is_err());
    }
}
