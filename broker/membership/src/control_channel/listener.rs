//! The control listener: answers other members, and clients that use Kafka's protocol.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::LocalBoxFuture;
use metadata::service::{RemoteCalls, RemoteConnection};
use net::frame_receiver::{FrameReceiver, LostConnection};
use net::listener::Listener;
use net::transport::Transport;
use reactor::sync::Notify;
use reactor::{Instant, SendChunk};

use super::gate::{Admitted, Demands, Gate};
use super::{FRAME_BYTES_MAX, UNANSWERED_MAX, frame};

/// Kafka's APIs of controllers.
pub trait ControllerApis: 'static {
    /// Returns the response to the request in `frame` (header and body), as a frame. `None` closes the connection. `calls` is
    /// `None` before the control thread runs.
    fn answer(
        &self,
        frame: BytesMut,
        calls: Option<Rc<RemoteCalls>>,
    ) -> LocalBoxFuture<'static, Option<Bytes>>;
}

/// For stores without voters among the brokers: no API is served.
pub struct NoApis;

impl ControllerApis for NoApis {
    fn answer(
        &self,
        _frame: BytesMut,
        _calls: Option<Rc<RemoteCalls>>,
    ) -> LocalBoxFuture<'static, Option<Bytes>> {
        Box::pin(async { None })
    }
}

/// The most connections at a time. A member needs one or two; more come from outside the cluster.
const CONNECTIONS_MAX: usize = 4096;

pub(super) async fn accept<A: ControllerApis>(
    listener: Listener,
    calls: Option<Rc<RemoteCalls>>,
    demands: Rc<Demands>,
    apis: Rc<A>,
) {
    let warned = Rc::new(Cell::new(None));
    let open = Rc::new(Cell::new(0));
    let error = loop {
        let incoming = match listener.accept().await {
            Ok(incoming) => incoming,
            Err(error) => break error,
        };
        if open.get() >= CONNECTIONS_MAX {
            continue;
        }
        let (open, calls, apis) = (open.clone(), calls.clone(), apis.clone());
        let (demands, warned) = (demands.clone(), warned.clone());
        open.set(open.get() + 1);
        reactor::spawn(async move {
            let peer = incoming.peer_addr();
            match incoming.accept().await {
                Ok(transport) => {
                    let local = transport.local_addr().ok().map(|address| address.ip());
                    let gate = Gate::new(demands, peer.ip(), local, transport.is_encrypted());
                    if let Err(why) = serve(transport, calls, &gate, apis).await {
                        warn_of_stranger(peer, why, &warned);
                    }
                }
                Err(error) => warn_of_stranger(peer, &error.to_string(), &warned),
            }
            open.set(open.get() - 1);
        })
        .detach();
    };
    tracing::error!(%error, "the control listener has failed");
}

/// A scanner can connect a thousand times a second.
const WARN_EVERY: Duration = Duration::from_secs(60);

fn warn_of_stranger(peer: SocketAddr, why: &str, warned: &Cell<Option<Instant>>) {
    let now = reactor::now();
    if warned
        .get()
        .is_none_or(|before| now.saturating_since(before) >= WARN_EVERY)
    {
        warned.set(Some(now));
        tracing::warn!(%peer, why, "refused a connection to the control listener");
    }
}

/// The sending side of a connection.
struct Answers {
    transport: Transport,
    outgoing: RefCell<VecDeque<Bytes>>,
    unanswered: Cell<usize>,
    changed: Notify,
    ended: Cell<bool>,
}

/// Returns when the connection has ended.
///
/// # Errors
/// The reason, if the peer may not use this listener.
async fn serve<A: ControllerApis>(
    transport: Transport,
    calls: Option<Rc<RemoteCalls>>,
    gate: &Gate,
    apis: Rc<A>,
) -> Result<(), &'static str> {
    let peer = transport.peer_addr();
    let answers = Rc::new(Answers {
        transport,
        outgoing: RefCell::default(),
        unanswered: Cell::new(0),
        changed: Notify::new(),
        ended: Cell::new(false),
    });
    let connection = calls.as_ref().map(|calls| Rc::new(calls.connected()));
    let sender = reactor::spawn(answers.clone().send());
    let ended = receive(&answers, calls, connection.as_ref(), gate, &*apis).await;
    answers.end();
    sender.await;
    match ended {
        Ok(()) => Ok(()),
        Err(Ended::Stranger(why)) => Err(why),
        Err(Ended::Fault(why)) => {
            tracing::debug!(%peer, why, "closing a member's connection");
            Ok(())
        }
    }
}

/// Why this side closes a connection.
enum Ended {
    /// The peer does not belong to the cluster.
    Stranger(&'static str),
    Fault(String),
}

async fn receive<A: ControllerApis>(
    answers: &Rc<Answers>,
    calls: Option<Rc<RemoteCalls>>,
    connection: Option<&Rc<RemoteConnection>>,
    gate: &Gate,
    apis: &A,
) -> Result<(), Ended> {
    let mut frames = FrameReceiver::new(answers.transport.clone(), FRAME_BYTES_MAX);
    loop {
        let (bytes_max, timeout) = gate.limits();
        frames.accept_up_to(bytes_max);
        let frame = match reactor::timeout(timeout, frames.receive()).await {
            Ok(Ok(frame)) => frame,
            Ok(Err(LostConnection::Io(io::ErrorKind::UnexpectedEof))) => return Ok(()),
            Ok(Err(lost)) => return Err(Ended::Fault(lost.to_string())),
            Err(_) => return Err(Ended::Fault("idle".to_owned())),
        };
        answers.room().await;
        let frame = match gate.admit(frame) {
            Admitted::Request(frame) => frame,
            Admitted::Answered(answer) => {
                answers.push(answer);
                continue;
            }
            Admitted::Refused(why) => return Err(Ended::Stranger(why)),
        };
        match frame::split_question(frame) {
            Ok((correlation_id, body)) => {
                let connection =
                    connection.ok_or_else(|| Ended::Fault("this node is starting".to_owned()))?;
                let (answers, connection) = (answers.clone(), connection.clone());
                answers.unanswered.set(answers.unanswered.get() + 1);
                reactor::spawn(async move {
                    let answer = connection.answer(&body).await;
                    answers.unanswered.set(answers.unanswered.get() - 1);
                    answers.push(frame::answer(correlation_id, &answer));
                })
                .detach();
            }
            Err(frame) => match apis.answer(frame, calls.clone()).await {
                Some(answer) => answers.push(answer),
                None => return Err(Ended::Fault("a request that is not served here".to_owned())),
            },
        }
    }
}

impl Answers {
    fn push(&self, frame: Bytes) {
        self.outgoing.borrow_mut().push_back(frame);
        self.changed.notify_waiters();
    }

    fn end(&self) {
        self.ended.set(true);
        self.transport.shutdown();
        self.changed.notify_waiters();
    }

    async fn room(&self) {
        loop {
            let changed = self.changed.notified();
            if self.unanswered.get() < UNANSWERED_MAX && self.outgoing.borrow().len() < UNANSWERED_MAX {
                return;
            }
            changed.await;
        }
    }

    async fn send(self: Rc<Self>) {
        loop {
            let changed = self.changed.notified();
            let pieces: Vec<SendChunk> = self
                .outgoing
                .borrow_mut()
                .drain(..)
                .map(SendChunk::Bytes)
                .collect();
            if !pieces.is_empty() {
                if self.transport.send(pieces).await.is_err() {
                    self.transport.shutdown();
                    return;
                }
                self.changed.notify_waiters();
                continue;
            }
            if self.ended.get() {
                return;
            }
            changed.await;
        }
    }
}
