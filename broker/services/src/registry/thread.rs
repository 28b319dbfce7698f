//! The registry's thread. Each request has a task of its own, so a panic ends only that request.

use std::rc::Rc;
use std::sync::Arc;

use metadata::image::ClusterImage;
use node::metrics::Snapshot;
use node::{Caller, RegistryHandle, RegistryJob, RegistryUnavailable, Written};
use reactor::mailbox;
use registry::{Request, Response, Route};

use super::host::Host;
use super::http::{self, PortError};
use super::shards::Shards;
use super::{follow, metrics, read, write};
use crate::{Broker, Ready, Service, StartError};

/// The parsers limit their depth. This leaves a wide margin for the large frames of an unoptimised build.
const STACK_BYTES: usize = 64 << 20;
/// Requests of the REST API are short, and their bytes leave these buffers at once.
const RECV_BUFFER_COUNT: u16 = 64;

pub struct SchemaRegistry(RegistryHandle);

impl SchemaRegistry {
    pub fn boxed(handle: RegistryHandle) -> Box<dyn Service> {
        Box::new(SchemaRegistry(handle))
    }
}

impl Service for SchemaRegistry {
    /// Is ready when the port of the REST API is bound.
    fn start(&self, broker: &Broker<'_>) -> Ready {
        let config = reactor::Config {
            backend: broker.backend,
            name: "registry".to_owned(),
            recv_buffer_count: RECV_BUFFER_COUNT,
            stack_bytes: Some(STACK_BYTES),
            ..reactor::Config::default()
        };
        let (node, commit, handle) = (broker.node.clone(), broker.commit, self.0.clone());
        let shards = Shards::through(broker.main.clone());
        let jobs = handle.connect();
        let (opened, port) = reactor::oneshot();
        let thread = reactor::thread(config, move || async move {
            let host = Rc::new(Host::new(node, commit, handle, shards));
            reactor::spawn(follow::run(host.clone())).detach();
            let opening = http::open(host.clone());
            reactor::spawn(async move { drop(opened.send(opening.await)) }).detach();
            serve(host, jobs).await;
        });
        let config = broker.node.config.clone();
        Box::pin(async move {
            thread.map_err(StartError::Thread)?;
            let bound = port.await.unwrap_or(Err(PortError::ThreadLost))?;
            Ok(config.registry.as_ref().and_then(|registry| {
                let url = http_server::url(registry.listen.as_ref()?, bound?, registry.tls.as_ref());
                Some(format!("schema registry at {url}"))
            }))
        })
    }

    fn follow(&self, image: &Arc<ClusterImage>) {
        self.0.follow(image);
    }

    fn collect(&self, out: &mut Snapshot) {
        metrics::collect(&self.0, out);
    }

    fn stop(&self) {
        self.0.disconnect();
    }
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
    answer.unwrap_or_else(|error| RegistryUnavailable::from(error).response())
}

async fn catch_up(host: &Host) -> Result<(), RegistryUnavailable> {
    let _room = host.reserve_room(&Request::default())?;
    Ok(host
        .persist(host.deadline(), async || host.catch_up().await)
        .await?)
}
