//! What the brokers are doing: traffic, latency, the load of their cores, and throttled clients. Only ringlog tells it.

mod ask;
mod flow;

pub use ask::{Activity, BrokerActivity};
pub use flow::Flow;
pub use net::activity::{Report, Store, Throttled};
