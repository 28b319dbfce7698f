//! The server's side of a connection.
//!
//! [`Peer`] has the rules (framing, order, limits, when to close), without IO. The driver moves bytes between it, the
//! transport and the [`Service`]. In the order of first reading: [`Request`] and [`Reply`], [`Limits`], [`Peer`],
//! [`Connections`].
//!
//! Answers leave in request order. Successive produce requests run at the same time, and append to the log in request
//! order. Any other request begins when all earlier ones are answered, and later ones begin when it is answered.
//! Kafka processes one request of a connection at a time. Clients notice no difference, except that pipelined produce
//! requests are faster.

mod close;
mod conduct;
mod counters;
mod driver;
mod limits;
mod meter;
mod outlet;
mod peer;
mod relief;
mod request;
mod request_memory;
mod set;
mod throttle;
#[cfg(test)]
mod transcript;
mod work_memory;

pub use close::CloseReason;
pub use conduct::{Conduct, Order, Wait};
pub use counters::ConnectionCounters;
pub use driver::Service;
pub use limits::Limits;
pub use meter::Meter;
pub use outlet::{Outlet, OutletRef};
pub use peer::{Action, Frame, Peer, Reading, RequestNumber};
pub use request::{ConnectionContext, ConnectionId, Reply, Request};
pub use set::{Connections, Drained};
pub use throttle::Throttle;
pub use work_memory::{Account, Charge, Idle, UNCOUNTED_IDLE_BYTES_MAX};
