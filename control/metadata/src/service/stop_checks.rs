//! Answers whether nodes may stop. The controller writes a record without content, and asks each node to confirm that it has read it.
//! [`Controller::check_stops`](crate::controller::Controller::check_stops) then counts only those nodes.
//!
//! The write also proves that this controller has not been replaced, and that leaders can move. Questions that wait together share one.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use engine::planted::{self, Bug};
use reactor::oneshot;
use types::{BrokerId, ErrorCode, Offset, StopQuestion};

use super::broker_watch::BrokerWatch;
use super::call_router::CallRouter;
use super::port::{Call, CallError, Decided, Outcome};
use super::probe::control_endpoint;
use super::shared_state::SharedState;
use super::wire::{Question, Reply};
use crate::controller::{AllocateProducerIds, Ballot, Request, Response, WriteProof};
use crate::image::BrokerImage;
use crate::store::MetaLog;

/// Guesses, far above a healthy fsync and round trip. Each is below the 5 s of the console, and their sum below the 10 s of the Helm chart.
const WRITE_TIMEOUT: Duration = Duration::from_secs(4);
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(3);
/// Limits the writes that users who may only describe the cluster can cause.
const ROUND_PAUSE: Duration = Duration::from_millis(200);
/// Each answer walks all partitions on the control thread. Further questions get [`CallError::Busy`].
const WAITING_MAX: usize = 32;

type Waiting = (StopQuestion, oneshot::Sender<Outcome>);

pub(super) struct StopChecks {
    state: Rc<SharedState>,
    watch: Rc<BrokerWatch>,
    waiting: RefCell<Vec<Waiting>>,
    is_running: Cell<bool>,
}

impl StopChecks {
    pub(super) fn new(state: Rc<SharedState>, watch: Rc<BrokerWatch>) -> Rc<StopChecks> {
        Rc::new(StopChecks {
            state,
            watch,
            waiting: RefCell::default(),
            is_running: Cell::new(false),
        })
    }

    pub(super) fn ask(
        self: &Rc<Self>,
        router: &Rc<CallRouter>,
        question: StopQuestion,
        answer: oneshot::Sender<Outcome>,
    ) {
        if self.waiting.borrow().len() >= WAITING_MAX {
            let _asker_may_be_gone = answer.send(Err(CallError::Busy));
            return;
        }
        self.waiting.borrow_mut().push((question, answer));
        if !self.is_running.replace(true) {
            reactor::spawn(self.clone().run(router.clone())).detach();
        }
    }

    async fn run(self: Rc<Self>, router: Rc<CallRouter>) {
        while !self.waiting.borrow().is_empty() {
            self.round(&router).await;
            reactor::sleep(ROUND_PAUSE).await;
        }
        self.is_running.set(false);
    }

    /// Answers the questions that wait now. A write proves nothing to a question that has arrived after its start.
    async fn round(&self, router: &Rc<CallRouter>) {
        let questions = self.waiting.take();
        let mut write = pin!(self.write(router));
        match reactor::timeout(WRITE_TIMEOUT, write.as_mut()).await {
            Ok(Ok(offset)) => {
                self.answer(questions, &self.confirmations(router, offset).await)
                    .await
            }
            Ok(Err(error)) => {
                self.answer(questions, &WriteProof::Failed(error.to_string()))
                    .await
            }
            Err(_) => {
                let failed = WriteProof::Failed("a write has not been acknowledged".to_owned());
                self.answer(questions, &failed).await;
                // Further writes would only fill the controller's queue.
                while reactor::timeout(ROUND_PAUSE, write.as_mut()).await.is_err() {
                    self.answer(self.waiting.take(), &failed).await;
                }
            }
        }
    }

    /// Returns the write's offset when this member's image has it.
    async fn write(&self, router: &Rc<CallRouter>) -> Result<Offset, CallError> {
        if planted::is(Bug::StopJudgedWithoutWrite) {
            return Ok(Offset::NONE);
        }
        let call = async |request| {
            let (answer, outcome) = reactor::oneshot();
            router.submit(Call { request, answer });
            outcome.await.unwrap_or(Err(CallError::Stopped))
        };
        let decided = match call(Request::NoOp).await {
            // For the rolling upgrade from 0.7.0, whose controller lacks that request. A block of producer ids is its only harmless write.
            Err(CallError::Refused(error)) if error.code == ErrorCode::UnsupportedVersion => {
                let request = AllocateProducerIds {
                    broker_id: self.state.me.id,
                    broker_epoch: self.state.session.broker_epoch().ok_or(CallError::NoController)?,
                };
                call(Request::AllocateProducerIds(request)).await
            }
            outcome => outcome,
        }?;
        self.state.reached(decided.offset).await;
        Ok(decided.offset)
    }

    async fn confirmations(&self, router: &CallRouter, offset: Offset) -> WriteProof {
        let (before, peers) = (self.state.image(), router.peers());
        let confirm = async |node: &BrokerImage| {
            if node.id == self.state.me.id {
                return Some(ballot(&self.state));
            }
            let peer = peers.as_ref()?.connect(&control_endpoint(node)?).await.ok()?;
            let reply = peer
                .ask(Question::Confirm { offset: offset.0 }.encode())
                .await
                .ok()?;
            match Reply::decode(&reply).ok()? {
                Reply::Confirmed {
                    incarnation_id,
                    ballot,
                } if incarnation_id == node.incarnation_id => Some(ballot),
                // For the rolling upgrade from 0.7.0, which shows only that it runs.
                Reply::Misunderstood(_) => Some(Ballot::Counts),
                _ => None,
            }
        };
        let active = before.nodes().values().filter(|node| node.is_active());
        let asked = active.map(async |node| {
            let ballot = reactor::timeout(CONFIRM_TIMEOUT, confirm(node)).await.ok()??;
            Some((node.id, node.epoch, ballot))
        });
        let (answers, after) = (reactor::join_all(asked).await, self.state.image());
        let mut confirmed = BTreeMap::new();
        for (id, epoch, ballot) in answers.into_iter().flatten() {
            if after.node(id).is_some_and(|node| node.epoch == epoch) {
                confirmed.insert(id, ballot);
            }
        }
        WriteProof::Confirmed(confirmed)
    }

    async fn answer(&self, questions: Vec<Waiting>, proof: &WriteProof) {
        let image = self.state.image();
        let voters: Vec<BrokerId> = match self.state.log() {
            MetaLog::Embedded(_) => vec![self.state.me.id],
            log => log.voters(),
        };
        for (question, answer) in questions {
            let checks = self
                .watch
                .controller()
                .check_stops(&question, &image, &voters, proof);
            let decided = |checks| Decided {
                response: Response::CheckStop(checks),
                offset: image.position().offset,
            };
            let _asker_may_be_gone = answer.send(checks.map(decided).map_err(CallError::from));
            reactor::yield_turn().await;
        }
    }
}

/// This member's reply to [`Question::Confirm`]. A voter publishes only records that are on its disk.
pub(super) async fn confirm(state: &SharedState, offset: Offset) -> Reply {
    match reactor::timeout(CONFIRM_TIMEOUT, state.reached(offset)).await {
        Ok(()) => Reply::Confirmed {
            incarnation_id: state.me.incarnation_id,
            ballot: ballot(state),
        },
        Err(_) => Reply::Undecided,
    }
}

fn ballot(state: &SharedState) -> Ballot {
    let log = state.log();
    match log.has_lost_vote() || log.wrong_address().is_some() {
        true => Ballot::Void,
        false => Ballot::Counts,
    }
}
