//! Broker activity: traffic, latency, the load of the cores, and throttled clients. Only ringlog brokers report it.

mod ask;
mod flow;

pub use ask::{Activity, BrokerActivity};
pub use flow::Flow;
pub use net::activity::{Report, Store, Throttled};
