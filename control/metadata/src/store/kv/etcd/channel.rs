//! The gRPC channel to one member. It uses our own transport, so that etcd's certificates follow the rules of all others.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use config::Endpoint;
use etcd_client::{Channel, Error};
use hyper_util::rt::TokioIo;
use tonic::codegen::{BoxFuture, Service};
use tonic::transport::Uri;

use crate::store::kv::transport::{self, ClientConfig, ConnectError, Stream};

/// HTTP/2 pings detect a stopped member within the sum of both times. Without them, a watch on it would be
/// silent for ever.
const PING_INTERVAL: Duration = Duration::from_secs(1);
const PING_TIMEOUT: Duration = Duration::from_millis(500);

/// `round`: see [`transport::connect`].
pub(super) async fn open(
    member: &Endpoint,
    round: usize,
    tls: Option<&ClientConfig>,
) -> Result<Channel, Error> {
    let scheme = if tls.is_some() { "https" } else { "http" };
    let tls = tls.cloned().map(|mut tls| {
        tls.alpn_protocols = vec![b"h2".to_vec()];
        Arc::new(tls)
    });
    let connector = Connector {
        member: member.clone(),
        round,
        tls,
    };
    let endpoint = tonic::transport::Endpoint::from(format!("http://{member}").parse::<Uri>()?)
        .origin(format!("{scheme}://{member}").parse()?)
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true);
    Ok(Channel::Tonic(endpoint.connect_with_connector(connector).await?))
}

#[derive(Clone)]
struct Connector {
    member: Endpoint,
    round: usize,
    tls: Option<Arc<ClientConfig>>,
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Box<dyn Stream>>;
    type Error = ConnectError;
    type Future = BoxFuture<Self::Response, ConnectError>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let Connector { member, round, tls } = self.clone();
        Box::pin(async move { transport::connect(&member, round, tls).await.map(TokioIo::new) })
    }
}
