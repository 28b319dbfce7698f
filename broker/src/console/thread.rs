//! The console's thread. Each request has a task of its own, so a panic ends only that request.

use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::select;
use reactor::{BackendChoice, mailbox, oneshot};
use ringlog_console::{Body, Gate, Request, Response};

use super::broker::LocalBroker;

pub struct Job {
    pub request: Request,
    pub target: Target,
    pub respond: oneshot::Sender<hyper::Response<Content>>,
    /// Resolves when the browser has left.
    pub departure: oneshot::Receiver<()>,
}

pub enum Target {
    Broker(Arc<LocalBroker>),
    /// The broker starts or stops, as this text says.
    Closed(String),
}

/// The body of a response, on its way to the main thread.
pub enum Content {
    Whole(Bytes),
    /// The stream stays on the console's thread, and makes one chunk for each wish.
    Stream(mailbox::Sender<Wish>),
}

/// Takes the next chunk, or `None` at the end.
pub type Wish = oneshot::Sender<Option<io::Result<Bytes>>>;

pub fn start(backend: BackendChoice, jobs: mailbox::Receiver<Job>) -> io::Result<()> {
    let config = reactor::Config {
        backend,
        name: "console".to_owned(),
        // Pages parse schemas and decode records, which recurse. Only the pages of memory that they touch are taken.
        stack_bytes: Some(64 << 20),
        ..reactor::Config::default()
    };
    reactor::thread(config, || run(jobs)).map(drop)
}

async fn run(mut jobs: mailbox::Receiver<Job>) {
    reactor::lower_priority();
    let mut gate: Option<Rc<Gate>> = None;
    while let Some(job) = jobs.recv().await {
        let gate = match job.target {
            Target::Broker(broker) => Ok(gate.get_or_insert_with(|| Gate::open(broker)).clone()),
            Target::Closed(stage) => Err(stage),
        };
        reactor::spawn(async move {
            let work = pin!(async {
                let response = match gate {
                    Ok(gate) => gate.answer(job.request).await,
                    Err(stage) => Gate::closed(&job.request, &stage),
                };
                deliver(response, job.respond).await;
            });
            select(job.departure, work).await;
        })
        .detach();
    }
}

async fn deliver(response: Response, respond: oneshot::Sender<hyper::Response<Content>>) {
    let (head, body) = response.into_parts();
    let respond = |content| drop(respond.send(hyper::Response::from_parts(head, content)));
    let mut chunks = match body {
        Body::Whole(bytes) => return respond(Content::Whole(bytes)),
        Body::Stream(chunks) => chunks.fuse(),
    };
    let (wisher, mut wishes) = mailbox::channel::<Wish>(1);
    respond(Content::Stream(wisher));
    while let Some(wish) = wishes.recv().await {
        let chunk = chunks.next().await;
        let chunk = chunk.map(|chunk| chunk.map_err(|failure| io::Error::other(failure.message)));
        let _browser_may_have_left = wish.send(chunk);
    }
}
