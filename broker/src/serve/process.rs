//! The state that lasts through all stages of a broker's life.

use std::rc::Rc;
use std::sync::Arc;

use config::BrokerConfig;
use futures_util::future::{Either, LocalBoxFuture, select};
use metadata::acl::MissingAuthorizer;
use metadata::service::{ControlMetrics, Session};
use reactor::{BackendChoice, Instant, Signal, oneshot};
use security::tls::Certificates;

use super::service_manager::ServiceManager;
use super::start_log;
use crate::admin::Life;

pub(super) struct Process {
    /// The commit of the build; empty if it is unknown.
    pub commit: &'static str,
    pub backend: BackendChoice,
    pub began: Instant,
    /// Resolves on SIGTERM or SIGINT. It must not be polled after that.
    pub signal: LocalBoxFuture<'static, Signal>,
    pub session: Arc<Session>,
    pub control_metrics: Arc<ControlMetrics>,
    pub life: Rc<Life>,
    pub certificates: Arc<Certificates>,
    /// Resolves if this broker has to stop, because it lacks the authorizer of the others.
    pub missing_authorizer: Option<oneshot::Receiver<MissingAuthorizer>>,
}

impl Process {
    /// Arms the signals, so that none ends the start half-way, and begins to report the start's progress.
    pub fn begin(
        manager: Option<ServiceManager>,
        commit: &'static str,
        config: &BrokerConfig,
        backend: BackendChoice,
    ) -> Process {
        let began = reactor::now();
        let signal = Box::pin(reactor::shutdown_signal());
        let session = Arc::new(Session::default());
        let control_metrics = Arc::new(ControlMetrics::default());
        let life = Life::new(session.clone(), control_metrics.clone(), config.roles);
        if let Some(manager) = manager {
            manager.follow(life.clone());
        }
        reactor::spawn(start_log::report_waits(life.clone())).detach();
        Process {
            commit,
            backend,
            began,
            signal,
            session,
            control_metrics,
            life,
            certificates: Arc::default(),
            missing_authorizer: None,
        }
    }

    /// The result of `work`, or `None` if the broker is asked to stop first.
    pub async fn unless_stopped<T>(&mut self, work: impl Future<Output = T>) -> Option<T> {
        match select(&mut self.signal, Box::pin(work)).await {
            Either::Left(_) => {
                self.life.stop();
                None
            }
            Either::Right((result, _)) => Some(result),
        }
    }
}

pub(super) fn reactor_config(backend: BackendChoice, name: String, core: Option<usize>) -> reactor::Config {
    reactor::Config {
        backend,
        core,
        name,
        ..reactor::Config::default()
    }
}
