//! The broker's stage between start and stop, and whether it is ready: the content of `/ready`.

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::Roles;
use metadata::image::Impairment;
use metadata::service::{ControlMetrics, DiskHealth, Session};
use node::Node;
use node::log_dirs::ReplayProgress;
use services::Services;
use shard::Router;

/// The current stage, as `serve` reports it. Used on the main thread only.
#[derive(Clone)]
pub enum Stage {
    /// Locking directories and binding addresses.
    Starting,
    /// Reading the metadata log. This may wait for the store or the quorum.
    Metadata,
    /// Copying records from the journals to the logs.
    Recovering(Arc<ReplayProgress>),
    /// Starting the shards.
    Opening,
    /// Registering with the controller, and waiting to be unfenced.
    Joining(Running),
    /// Clients can connect.
    Open(Running),
    Stopping(Option<Running>),
}

/// Access to the shards, once they run.
#[derive(Clone)]
pub struct Running {
    pub node: Arc<Node>,
    pub main: Rc<Router>,
    pub services: Services,
}

/// The broker's state, updated by `serve` and read by the admin port.
pub struct Life {
    stage: RefCell<Stage>,
    session: Arc<Session>,
    control: Arc<ControlMetrics>,
    pub(super) roles: Roles,
    observer: OnceCell<Observer>,
}

type Observer = Box<dyn Fn(&Life)>;

/// The response of `/ready` or `/in-sync`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Readiness {
    pub is_ready: bool,
    /// One reason per line. The first one decides.
    pub text: String,
}

impl Life {
    pub fn new(session: Arc<Session>, control: Arc<ControlMetrics>, roles: Roles) -> Rc<Life> {
        Rc::new(Life {
            stage: RefCell::new(Stage::Starting),
            session,
            control,
            roles,
            observer: OnceCell::new(),
        })
    }

    /// Calls `observer` after each change of the stage. There is only one observer.
    pub fn observe(&self, observer: impl Fn(&Life) + 'static) {
        self.observer.get_or_init(|| Box::new(observer));
    }

    pub fn enter(&self, stage: Stage) {
        self.stage.replace(stage);
        if let Some(observer) = self.observer.get() {
            observer(self);
        }
    }

    /// See [`ControlMetrics::start_waits_for`].
    pub fn waits_for(&self, what: &str) {
        self.control.start_waits_for(what);
    }

    pub fn stage(&self) -> Stage {
        self.stage.borrow().clone()
    }

    /// Enters the last stage. The shards stay accessible.
    pub fn stop(&self) {
        let running = self.running();
        self.enter(Stage::Stopping(running));
    }

    pub fn running(&self) -> Option<Running> {
        match &*self.stage.borrow() {
            Stage::Joining(running) | Stage::Open(running) => Some(running.clone()),
            Stage::Stopping(running) => running.clone(),
            Stage::Starting | Stage::Metadata | Stage::Recovering(_) | Stage::Opening => None,
        }
    }

    pub fn control(&self) -> &ControlMetrics {
        &self.control
    }

    pub fn session(&self) -> &Session {
        &self.session
    }

    /// Progress of the start, or of the stop. `None` while clients can connect.
    pub fn start(&self) -> Option<String> {
        let text = match &*self.stage.borrow() {
            Stage::Starting => "starting".to_owned(),
            Stage::Metadata => "starting: reading the metadata log".to_owned(),
            Stage::Recovering(progress) => format!("starting: recovering, {progress}"),
            Stage::Opening => "starting: opening the logs".to_owned(),
            Stage::Joining(_) if self.session.broker_epoch().is_none() => {
                "starting: registering with the controller".to_owned()
            }
            Stage::Joining(_) => {
                "starting: registered, waiting for the controller to unfence this broker".to_owned()
            }
            Stage::Stopping(_) => "shutting down".to_owned(),
            Stage::Open(_) => return None,
        };
        Some(text)
    }

    pub fn readiness(&self) -> Readiness {
        let now = reactor::now();
        let failed = self.running().map(|running| {
            let dirs = running.node.log_dirs.iter();
            let failed = dirs.filter_map(|(_, dir)| Some((dir.path().display().to_string(), dir.failure()?)));
            failed
                .map(|(path, why)| format!("{path}: {why}"))
                .collect::<Vec<_>>()
        });
        let refusal = self.control.log_writes().refusal();
        judge(&Facts {
            start: self.start(),
            is_fenced: self.session.is_fenced(),
            has_session: self.session.is_live(now),
            isolation: self
                .running()
                .and_then(|running| running.node.connector.reachability().isolation(now)),
            impairment: self.session.health().impairment(),
            disks: self.session.health().disks(),
            failed_directories: failed.unwrap_or_default(),
            log_refusal: refusal.map(|refusal| (refusal.reason, now.saturating_since(refusal.since))),
        })
    }
}

struct Facts {
    start: Option<String>,
    is_fenced: bool,
    has_session: bool,
    /// The other live brokers, if none of them can be reached.
    isolation: Option<String>,
    impairment: Option<Impairment>,
    disks: DiskHealth,
    failed_directories: Vec<String>,
    /// Why the metadata log cannot be written, and since how long.
    log_refusal: Option<(String, Duration)>,
}

/// A broker is ready if it can serve clients. It can do so without a writable metadata log, as long as the
/// controller lives, and with a failed directory, which leaves the others. So both are reported, but do not
/// change the result.
fn judge(facts: &Facts) -> Readiness {
    let mut reasons: Vec<String> = facts.start.iter().cloned().collect();
    if facts.start.is_none() {
        if facts.is_fenced {
            reasons.push("fenced by the controller: this broker cannot lead partitions".to_owned());
        } else if !facts.has_session {
            reasons.push("no session: no controller has answered for too long".to_owned());
        }
    }
    // Without a writable metadata log, dead brokers are not fenced, and look alive.
    if let Some(others) = facts.isolation.as_ref().filter(|_| facts.log_refusal.is_none()) {
        reasons.push(format!("cannot connect to any other broker: {others}"));
    }
    // A full disk still serves reads and deletions.
    let is_ready = reasons.is_empty() && matches!(facts.impairment, None | Some(Impairment::DiskFull));
    if is_ready {
        reasons.push("ready".to_owned());
    }
    reasons.extend(
        facts
            .impairment
            .map(|cause| format!("this broker is impaired: {}", cause.description())),
    );
    if let Some(path) = &facts.disks.stalled {
        reasons.push(format!(
            "an fsync in {path} takes {} s",
            facts.disks.wait.as_secs()
        ));
    }
    let failed = facts.failed_directories.iter();
    reasons.extend(failed.map(|directory| format!("a log directory has failed: {directory}")));
    if let Some((reason, since)) = &facts.log_refusal {
        reasons.push(format!(
            "the metadata log has accepted no writes for {} s: {reason}",
            since.as_secs()
        ));
    }
    Readiness {
        is_ready,
        text: reasons.join("\n") + "\n",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn well() -> Facts {
        Facts {
            start: None,
            is_fenced: false,
            has_session: true,
            isolation: None,
            impairment: None,
            disks: DiskHealth::default(),
            failed_directories: Vec::new(),
            log_refusal: None,
        }
    }

    fn said(facts: &Facts) -> (bool, String) {
        let Readiness { is_ready, text } = judge(facts);
        (is_ready, text)
    }

    /// Breaks in production: a load balancer sends clients to a broker that rejects them, or removes the last
    /// working one.
    #[test]
    fn a_broker_is_ready_if_it_can_serve_clients() {
        assert_eq!(said(&well()), (true, "ready\n".to_owned()));
        let refusal = Some((
            "the store does not answer".to_owned(),
            Duration::from_millis(3500),
        ));
        let told = "the metadata log has accepted no writes for 3 s: the store does not answer\n";
        let without_store = Facts {
            log_refusal: refusal.clone(),
            ..well()
        };
        assert_eq!(said(&without_store), (true, format!("ready\n{told}")));
        let without_session = Facts {
            has_session: false,
            log_refusal: refusal.clone(),
            ..well()
        };
        let no_session = "no session: no controller has answered for too long\n";
        assert_eq!(said(&without_session), (false, format!("{no_session}{told}")));
        let starting = Facts {
            start: Some("starting: reading the metadata log".to_owned()),
            is_fenced: true,
            has_session: false,
            log_refusal: refusal,
            ..well()
        };
        let reading = "starting: reading the metadata log\n";
        assert_eq!(said(&starting), (false, format!("{reading}{told}")));
        let isolated = Facts {
            isolation: Some("broker 2 at h:1: no answer".to_owned()),
            ..well()
        };
        let alone = "cannot connect to any other broker: broker 2 at h:1: no answer\n";
        assert_eq!(said(&isolated), (false, alone.to_owned()));
        let stalled = Facts {
            impairment: Some(Impairment::DiskStalled),
            disks: DiskHealth {
                wait: Duration::from_secs(7),
                stalled: Some("/d".to_owned()),
                ..DiskHealth::default()
            },
            ..well()
        };
        let cause = "this broker is impaired: its disk hangs, or is much slower than those of the others";
        assert_eq!(
            said(&stalled),
            (false, format!("{cause}\nan fsync in /d takes 7 s\n"))
        );
        let one_disk_less = Facts {
            failed_directories: vec!["/d2: input/output error".to_owned()],
            ..well()
        };
        let failed = "ready\na log directory has failed: /d2: input/output error\n".to_owned();
        assert_eq!(said(&one_disk_less), (true, failed));
    }
}
