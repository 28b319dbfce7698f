//! Broker activity: traffic, latency, the load of the cores, clients, and the use of the disks. Only ringlog brokers report it.

mod ask;
mod clients;
mod disks;
mod flow;

pub use ask::{Activity, BrokerActivity};
pub use clients::Clients;
pub use disks::Disks;
pub use flow::Flow;
pub use net::activity::{Report, Store, Throttled};
