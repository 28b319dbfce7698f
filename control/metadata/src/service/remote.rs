//! Questions of other members, received on the control listener.

use std::cell::Cell;
use std::rc::Rc;

use reactor::oneshot;

use super::broker_watch::BrokerWatch;
use super::call_router::CallRouter;
use super::peers::Peers;
use super::port::{Call, CallError, Outcome};
use super::probe;
use super::shared_state::SharedState;
use super::stop_checks;
use super::store_survey::{self, Check};
use super::wire::{Question, Reply};
use crate::controller::{Request, unregister_controller};
use types::{BrokerId, Offset};

/// Answers other members. Lives on the control thread, shared through an `Rc`.
pub struct RemoteCalls {
    state: Rc<SharedState>,
    router: Rc<CallRouter>,
    watch: Rc<BrokerWatch>,
    peers: Rc<dyn Peers>,
}

/// One connection of another member; dropped when it ends.
pub struct RemoteConnection {
    calls: Rc<RemoteCalls>,
    /// The broker whose heartbeats arrive on it.
    broker: Cell<Option<BrokerId>>,
}

impl RemoteCalls {
    pub(super) fn new(
        state: Rc<SharedState>,
        router: Rc<CallRouter>,
        watch: Rc<BrokerWatch>,
        peers: Rc<dyn Peers>,
    ) -> RemoteCalls {
        RemoteCalls {
            state,
            router,
            watch,
            peers,
        }
    }

    pub fn connected(self: &Rc<Self>) -> RemoteConnection {
        RemoteConnection {
            calls: self.clone(),
            broker: Cell::new(None),
        }
    }

    /// For an operator's request on the control listener. It is passed on to the active controller.
    pub async fn unregister_controller(&self, id: BrokerId) -> Result<(), CallError> {
        let request = unregister_controller(id, &self.state.image())?;
        self.router.call(Request::UnregisterBroker(request)).await?;
        Ok(())
    }

    fn not_controller(&self) -> Reply {
        let known = self
            .state
            .controller()
            .map(|controller| (controller.controller, controller.epoch));
        Reply::NotController { known }
    }

    async fn decide(&self, request: Request) -> Reply {
        let epoch = self.state.leading();
        if epoch.is_none() {
            return self.not_controller();
        }
        let (answer, outcome): (_, oneshot::Receiver<Outcome>) = reactor::oneshot();
        if !self.router.take(Call { request, answer }) {
            return Reply::Busy;
        }
        match outcome.await.unwrap_or(Err(CallError::Stopped)) {
            Ok(decided) => Reply::Decided {
                response: Box::new(decided.response),
                offset: decided.offset.0,
                epoch,
            },
            Err(CallError::NoController) => self.not_controller(),
            Err(error) => Reply::of(error),
        }
    }
}

impl RemoteConnection {
    pub async fn answer(&self, question: &[u8]) -> Vec<u8> {
        let reply = match Question::decode(question) {
            Ok(Question::Ping) => Reply::Pong,
            Ok(Question::Suspects(epoch)) => {
                Reply::Suspects(self.calls.state.suspicion().is_some_and(|own| own.epoch == epoch))
            }
            Ok(Question::Identify) => Reply::Process {
                broker_id: self.calls.state.me.id,
                incarnation_id: self.calls.state.me.incarnation_id,
            },
            Ok(Question::Store { with_check, marker }) => {
                let check = with_check.then_some(Check { marker });
                Reply::Store(Box::new(store_survey::answer(&self.calls.state, check).await))
            }
            Ok(Question::Confirm { offset }) => stop_checks::confirm(&self.calls.state, Offset(offset)).await,
            Ok(Question::Decide(request)) => {
                if let Request::BrokerHeartbeat(heartbeat) = &*request {
                    self.broker.set(Some(heartbeat.broker_id));
                }
                self.calls.decide(*request).await
            }
            Err(error) => Reply::Misunderstood(error.to_string()),
        };
        reply.encode()
    }
}

impl Drop for RemoteConnection {
    /// A broker's connection ends with its process, long before its heartbeats are missed.
    fn drop(&mut self) {
        let Some(broker) = self.broker.get() else {
            return;
        };
        if self.calls.state.leading().is_some() {
            let calls = &self.calls;
            probe::begin(&calls.state, &calls.watch, &calls.peers, broker);
        }
    }
}
