//! Accepts connections, and runs hyper on each.

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{Either, LocalBoxFuture, select};
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use net::listener::{Incoming, Listener};
use node::machine::descriptors;
use node::machine::http_limits::HttpLimits;

use super::body::Outgoing;
use super::slots::ConnectionSlots;
use super::stream::Stream;
use super::{Connection, Response};

/// The body arrives only while somebody reads it, and any thread may do so.
pub type Request = hyper::Request<hyper::body::Incoming>;

/// Bounds the head of a request, and the part of a stream that waits to be sent. A query may name an offset for each partition.
const BUFFER_BYTES_MAX: usize = 64 * 1024;

type Service = dyn Fn(Request, &Connection) -> LocalBoxFuture<'static, Response>;

/// Serves connections for ever. The future of a kept request is dropped when its client leaves.
pub async fn serve(listener: Listener, limits: HttpLimits, service: Rc<Service>) {
    let slots = ConnectionSlots::new(descriptors::http_limits(limits));
    loop {
        let slot = slots.short().await;
        let incoming = match listener.accept().await {
            Ok(incoming) => incoming,
            Err(error) => {
                tracing::warn!(%error, "HTTP listener");
                reactor::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let connection = Connection::new(incoming.peer_addr(), slots.clone(), slot);
        let service = service.clone();
        reactor::spawn(async move {
            let conversation = pin!(converse(incoming, &connection, &*service));
            if let Either::Left((Err(error), _)) = select(conversation, pin!(connection.overdue())).await {
                tracing::debug!(%error, "HTTP connection");
            }
        })
        .detach();
    }
}

async fn converse(incoming: Incoming, connection: &Rc<Connection>, service: &Service) -> io::Result<()> {
    let transport = incoming.accept().await?;
    connection.established(&transport);
    let respond = service_fn(|request| {
        connection.begin_request();
        let (responding, connection) = (service(request, connection), connection.clone());
        async move {
            let mut response = responding.await;
            if !connection.stays_open() {
                let close = HeaderValue::from_static("close");
                response.headers_mut().insert(CONNECTION, close);
            }
            Ok::<_, Infallible>(response.map(|body| Outgoing { body, connection }))
        }
    });
    // hyper's timer and its header `Date` would read the system's clock, past the reactor.
    let serving = Builder::new()
        .header_read_timeout(None)
        .auto_date_header(false)
        .title_case_headers(true)
        .max_buf_size(BUFFER_BYTES_MAX)
        .serve_connection(Stream::new(transport, connection.clone()), respond);
    serving.await.map_err(io::Error::other)
}
