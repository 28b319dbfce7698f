//! Reports the start and the stop to systemd, or to another service manager with the protocol of `sd_notify(3)`.

use std::cell::{Cell, RefCell};
use std::ffi::OsStr;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::rc::Rc;
use std::time::Duration;

use config::{BrokerConfig, StoreUrl};
use types::printable;

use crate::admin::{Life, Stage};

/// The socket in `NOTIFY_SOCKET`, and the state that was sent to it.
pub struct ServiceManager {
    socket: UnixDatagram,
    address: SocketAddr,
    /// A single broker waits for nobody.
    is_cluster: bool,
    has_reported_ready: Cell<bool>,
    last_message: RefCell<String>,
    has_warned: Cell<bool>,
}

impl ServiceManager {
    /// `None` if no service manager waits for this process.
    pub fn of_process(config: &BrokerConfig) -> Option<ServiceManager> {
        let name = std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty())?;
        let (socket, address) = open(&name)
            .inspect_err(|error| tracing::warn!(%error, ?name, "cannot use NOTIFY_SOCKET"))
            .ok()?;
        Some(ServiceManager {
            socket,
            address,
            is_cluster: config.store != StoreUrl::Embedded,
            has_reported_ready: Cell::new(false),
            last_message: RefCell::default(),
            has_warned: Cell::new(false),
        })
    }

    /// Reports each new stage at once, and other changes periodically, as long as the process runs.
    pub fn follow(self, life: Rc<Life>) {
        let manager = Rc::new(self);
        let observer = manager.clone();
        life.observe(move |life| observer.report(life));
        reactor::spawn(async move {
            loop {
                manager.report(&life);
                reactor::sleep(INTERVAL).await;
            }
        })
        .detach();
    }

    /// Sends the present state, if it is news. The next call repeats a message that could not be sent.
    fn report(&self, life: &Life) {
        let event = self.event(life);
        let text = life.readiness().text;
        let status = printable::line(&text.trim_end().replace('\n', "; ")).into_owned();
        let status: String = status.chars().take(STATUS_CHARS_MAX).collect();
        let message = format!("{event}STATUS={status}\n");
        if event != EXTEND_TIMEOUT && self.last_message.borrow().ends_with(&message) {
            return;
        }
        match self.socket.send_to_addr(message.as_bytes(), &self.address) {
            Ok(_) => {
                self.has_reported_ready
                    .set(self.has_reported_ready.get() || event == READY);
                self.last_message.replace(message);
            }
            Err(error) if !self.has_warned.replace(true) => {
                tracing::warn!(%error, "cannot notify the service manager; trying again without further messages");
            }
            Err(_) => {}
        }
    }

    fn event(&self, life: &Life) -> &'static str {
        let refusal = life.control().log_writes().refusal();
        let refused_for = refusal.map(|refusal| reactor::now().saturating_since(refusal.since));
        let waits_for_store = self.is_cluster && refused_for >= Some(STORE_TIMEOUT);
        match life.stage() {
            Stage::Stopping(_) => STOPPING,
            _ if self.has_reported_ready.get() => "",
            Stage::Open(_) => READY,
            // Otherwise `systemctl start` of the first voter would wait for voters that are started after it.
            Stage::Metadata | Stage::Joining(_) if waits_for_store => READY,
            // This work grows with the data. If the service manager killed the broker, it would begin again.
            Stage::Metadata | Stage::Recovering(_) | Stage::Opening => EXTEND_TIMEOUT,
            Stage::Starting | Stage::Joining(_) => "",
        }
    }
}

fn open(name: &OsStr) -> io::Result<(UnixDatagram, SocketAddr)> {
    let address = match name.as_bytes() {
        [b'@', abstract_name @ ..] => SocketAddr::from_abstract_name(abstract_name)?,
        [b'/', ..] => SocketAddr::from_pathname(name)?,
        _ => return Err(io::Error::other("expected an absolute path, or @ and a name")),
    };
    let socket = UnixDatagram::unbound()?;
    // A service manager that does not read must not stop the main thread.
    socket.set_nonblocking(true)?;
    Ok((socket, address))
}

const READY: &str = "READY=1\n";
const STOPPING: &str = "STOPPING=1\n";
/// systemd's default for a whole start, 90 s, from now on.
const EXTEND_TIMEOUT: &str = "EXTEND_TIMEOUT_USEC=90000000\n";
/// How old the text in `systemctl status` may be.
const INTERVAL: Duration = Duration::from_millis(500);
/// Longer than the election of a controller, which an ordinary start may have to wait for.
const STORE_TIMEOUT: Duration = Duration::from_secs(3);
/// systemd drops messages of more than 4,096 bytes, and a character has up to four.
const STATUS_CHARS_MAX: usize = 1000;
