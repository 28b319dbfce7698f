//! A second process beside a broker of a cluster. It acts while the broker is suspended by a signal or a
//! debugger.
//!
//! After `broker.session.timeout.ms` the controller elects other leaders, but the broker's clients do not
//! learn of it. The kernel keeps their connections open, and an unanswered request costs a client its
//! `request.timeout.ms` (30 s for Java's producer, 60 s for librdkafka's). So after that time the watchdog
//! closes these connections and rejects new ones. The clients then ask another broker, which knows the new
//! leaders. See docs/internals/adr/0006.
//!
//! The watchdog does not use the reactor, because it must work when the reactor does not. The broker has a
//! thread that sends ten heartbeats per session through a pipe ([`Guard`]). The watchdog counts its own turns
//! without a heartbeat (`watch::Watch`), so a pause of the whole machine does not count. It takes the
//! broker's sockets from the kernel (`broker::Broker`), so the broker does nothing for it while all is
//! well.

mod broker;
mod guard;
mod life;
mod watch;

use std::time::Duration;

pub use guard::Guard;
pub use life::{WatchdogError, run};

/// Heartbeats per session timeout, and turns of the watchdog.
const BEATS: u32 = 10;

/// Time between two heartbeats.
fn interval(timeout: Duration) -> Duration {
    (timeout / BEATS).max(Duration::from_millis(1))
}
