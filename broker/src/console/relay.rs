//! Passes requests from the main thread to the console's, and their responses back.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt};
use http_server::{Body, Connection, Request, Response};
use hyper::StatusCode;
use hyper::body::Body as _;
use node::Node;
use reactor::{BackendChoice, mailbox, oneshot};
use ringlog_console::Browser;
use shard::Router;

use super::broker::LocalBroker;
use super::shards::Shards;
use super::thread::{self, Content, Job, Target, Wish};

/// The prefix of all paths of the console.
pub const ROOT: &str = "/console/";

/// More than the server has kept connections, each of which has one request at a time.
const JOBS_MAX: usize = 1024;

/// The console as the main thread sees it. It costs nothing until its first request.
pub struct Console {
    backend: BackendChoice,
    jobs: RefCell<Option<mailbox::Sender<Job>>>,
    broker: RefCell<Option<Arc<LocalBroker>>>,
}

pub enum Readiness {
    Open {
        node: Arc<Node>,
        main: Rc<Router>,
        /// The request has what the admin port's own user or certificates demand.
        has_passed_guard: bool,
    },
    /// The broker starts or stops, as this text says.
    Closed(String),
}

impl Console {
    pub fn new(backend: BackendChoice) -> Console {
        Console {
            backend,
            jobs: RefCell::default(),
            broker: RefCell::default(),
        }
    }

    /// Dropping the future, or the stream of its response, ends the work on the console's thread.
    pub fn answer(
        &self,
        request: Request,
        connection: &Connection,
        readiness: Readiness,
    ) -> impl Future<Output = Response> + use<> {
        let (head, mut body) = request.into_parts();
        let frames = stream::poll_fn(move |cx| std::pin::Pin::new(&mut body).poll_frame(cx));
        let body = frames.map(|frame| Ok(frame.map_err(io::Error::other)?.into_data().unwrap_or_default()));
        let request = ringlog_console::Request {
            path: head.uri.path().strip_prefix(ROOT).unwrap_or_default().to_owned(),
            head,
            body: body.boxed(),
            browser: Browser {
                address: connection.peer,
                is_encrypted: connection.is_encrypted(),
                is_overheard: connection.is_overheard(),
                certificates: connection.certificates(),
                has_passed_guard: matches!(
                    readiness,
                    Readiness::Open {
                        has_passed_guard: true,
                        ..
                    }
                ),
            },
        };
        let (respond, response) = reactor::oneshot();
        let (presence, departure) = reactor::oneshot();
        self.send(Job {
            request,
            target: self.target(readiness),
            respond,
            departure,
        });
        async move {
            match response.await {
                Ok(response) => response.map(|content| body_of(content, presence)),
                // The handler has panicked, or the thread cannot start.
                Err(oneshot::Dropped) => http_server::text(
                    StatusCode::INTERNAL_SERVER_ERROR,
                    "the console has failed: see the broker's log\n",
                ),
            }
        }
    }

    fn target(&self, readiness: Readiness) -> Target {
        match readiness {
            Readiness::Closed(stage) => Target::Closed(stage),
            Readiness::Open { node, main, .. } => {
                let mut broker = self.broker.borrow_mut();
                let broker = broker.get_or_insert_with(|| {
                    Arc::new(LocalBroker {
                        node,
                        shards: Shards::through(main),
                    })
                });
                Target::Broker(broker.clone())
            }
        }
    }

    /// The thread ends when this mailbox is dropped. Nobody waits for it.
    fn send(&self, job: Job) {
        let mut jobs = self.jobs.borrow_mut();
        if jobs.as_ref().is_none_or(mailbox::Sender::is_closed) {
            let (sender, receiver) = mailbox::channel(JOBS_MAX);
            if let Err(error) = thread::start(self.backend, receiver) {
                tracing::error!(%error, "cannot start the thread of the console");
            }
            *jobs = Some(sender);
        }
        if let Some(jobs) = &mut *jobs {
            let _dropped_job_is_answered_with_500 = jobs.try_send(job);
        }
    }
}

fn body_of(content: Content, presence: oneshot::Sender<()>) -> Body {
    let wishes = match content {
        Content::Whole(bytes) => return Body::Whole(bytes),
        Content::Stream(wishes) => wishes,
    };
    let next = async |(mut wishes, presence): (mailbox::Sender<Wish>, _)| {
        let (wish, chunk) = reactor::oneshot();
        let _dropped_wish_is_an_error = wishes.try_send(wish).is_ok();
        let chunk = chunk
            .await
            .unwrap_or_else(|dropped| Some(Err(io::Error::other(dropped))));
        Some((chunk?, (wishes, presence)))
    };
    Body::Stream(stream::unfold((wishes, presence), next).boxed_local())
}
