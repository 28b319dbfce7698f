//! The addresses of the open listeners, and the changes that the configuration wants of them.

use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use config::{Listener, Overrides, SecurityProtocol, changes_listeners};
use types::LeanCollect;

/// The lock is taken once for each list of brokers that a client gets.
#[derive(Debug, Default)]
pub struct Listeners(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    advertised: Arc<[Advertised]>,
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

impl Listeners {
    /// Replaces the addresses for clients.
    pub fn advertise(&self, advertised: Vec<Advertised>) {
        self.lock().advertised = advertised.into();
    }

    pub fn advertised(&self) -> Arc<[Advertised]> {
        self.lock().advertised.clone()
    }

    /// The names under which clients know this broker.
    pub fn advertised_hosts(&self) -> Vec<String> {
        let advertised = self.advertised();
        let hosts = advertised.iter().map(|one| one.listener.endpoint.host.clone());
        hosts.collect()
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

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
