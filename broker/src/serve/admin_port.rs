//! Opens the admin port, which answers during all stages.

use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use config::{ADMIN_LISTENER, BrokerConfig};
use net::listener::Listener;
use node::machine::address;
use reactor::{BackendChoice, oneshot};
use security::tls::{self, Certificates};

use super::error::ServeError;
use crate::admin::{self, Life};

/// Starts the admin port, which works as long as the process. It is bound in parallel to the start. So if a
/// directory is in use, that error is reported before one about the port.
pub(super) fn open(
    config: &BrokerConfig,
    backend: BackendChoice,
    life: &Rc<Life>,
    certificates: &Arc<Certificates>,
) -> oneshot::Receiver<Result<Option<SocketAddr>, ServeError>> {
    let (bound, is_bound) = reactor::oneshot();
    let (config, life, certificates) = (config.clone(), life.clone(), certificates.clone());
    reactor::spawn(async move {
        match listen(&config, &certificates).await {
            Ok(listener) => {
                let _start_may_have_failed = bound.send(Ok(listener.as_ref().map(Listener::local_addr)));
                if let Some(listener) = listener {
                    admin::run(listener, config, backend, life).await;
                }
            }
            Err(error) => drop(bound.send(Err(error))),
        }
    })
    .detach();
    is_bound
}

async fn listen(
    config: &BrokerConfig,
    certificates: &Arc<Certificates>,
) -> Result<Option<Listener>, ServeError> {
    let listener = address::listen_admin(config).await?;
    Ok(match (listener, &config.admin_security.tls) {
        (Some(listener), Some(settings)) => {
            Some(listener.with_tls(tls::offer(ADMIN_LISTENER, settings, certificates, None)?))
        }
        (listener, _) => listener,
    })
}
