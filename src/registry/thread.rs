//! The registry's thread. Each request has a task of its own, so a panic ends only that request.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::future::select;
use reactor::{BackendChoice, mailbox};
use registry::{Request, Response, Route};

use super::host::Host;
use super::http::{self, PortError};
use super::shards::Shards;
use super::{follow, read, write};
use crate::shard::{Caller, Node, RegistryHandle, RegistryJob, RegistryUnavailable, Router, Written};

/// The parsers limit their depth. This leaves a wide margin for the large frames of an unoptimised build.
const STACK_BYTES: usize = 64 << 20;
/// Requests of the REST API are short, and their bytes leave these buffers at once.
const RECV_BUFFER_COUNT: u16 = 64;

/// The thread ends when this is dropped.
pub struct Running {
    _stop: reactor::oneshot::Sender<()>,
    port: reactor::oneshot::Receiver<Result<Option<SocketAddr>, PortError>>,
}

impl Running {
    /// The address of the REST API, once it is bound. Call it once.
    pub async fn port(&mut self) -> Result<Option<SocketAddr>, PortError> {
        (&mut self.port).await.unwrap_or(Err(PortError::ThreadLost))
    }
}

/// Call it on the main thread, when the shards run.
pub fn start(
    node: Arc<Node>,
    commit: &'static str,
    handle: RegistryHandle,
    jobs: mailbox::Receiver<RegistryJob>,
    main: Rc<Router>,
    backend: BackendChoice,
) -> io::Result<Running> {
    let config = reactor::Config {
        backend,
        name: "registry".to_owned(),
        recv_buffer_count: RECV_BUFFER_COUNT,
        stack_bytes: Some(STACK_BYTES),
        ..reactor::Config::default()
    };
    let shards = Shards::through(main);
    let (stop, stopped) = reactor::oneshot();
    let (opened, port) = reactor::oneshot();
    reactor::thread(config, move || async move {
        let host = Rc::new(Host::new(node, commit, handle, shards));
        reactor::spawn(follow::run(host.clone())).detach();
        let opening = http::open(host.clone());
        reactor::spawn(async move { drop(opened.send(opening.await)) }).detach();
        select(stopped, pin!(serve(host, jobs))).await;
    })?;
    Ok(Running { _stop: stop, port })
}

async fn serve(host: Rc<Host>, mut jobs: mailbox::Receiver<RegistryJob>) {
    while let Some(job) = jobs.recv().await {
        let host = host.clone();
        match job {
            RegistryJob::NewImage => host.changed.notify_waiters(),
            RegistryJob::Ask(request, caller, answer) => spawn(async move {
                let mut response = ask(&host, &request, &caller).await;
                if response.content_type == registry::CONTENT_TYPE {
                    response.content_type = request.answer_type();
                }
                let _client_may_have_left = answer.send(response);
            }),
            RegistryJob::Write(request, caller, answer) => spawn(async move {
                let written = match Route::parse(&request) {
                    Ok(route) => write::answer_forwarded(&host, &request, &route, &caller).await,
                    Err(response) => Written::Answered(response, None),
                };
                let _broker_may_have_left = answer.send(written);
            }),
            RegistryJob::CatchUp(answer) => spawn(async move {
                let _shard_may_have_given_up = answer.send(catch_up(&host).await);
            }),
        }
    }
}

fn spawn(request: impl Future<Output = ()> + 'static) {
    reactor::spawn_now(Box::pin(request));
}

async fn ask(host: &Host, request: &Request, caller: &Caller) -> Response {
    let answer = match Route::parse(request) {
        // Boxed, so that the task of a read stays small.
        Ok(route) if route.is_write() => Box::pin(write::answer(host, request, &route, caller)).await,
        Ok(route) => read::answer(host, request, &route, caller).await,
        Err(response) => Ok(response),
    };
    answer.unwrap_or_else(|trouble| RegistryUnavailable::from(trouble).response())
}

async fn catch_up(host: &Host) -> Result<(), RegistryUnavailable> {
    let _room = host.reserve_room(&Request::default())?;
    Ok(host
        .persist(host.deadline(), async || host.catch_up().await)
        .await?)
}
