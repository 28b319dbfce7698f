//! Metrics that clients send to the broker (KIP-714). The admin port shows the last ones of each client.
//!
//! ```text
//! CLIENT_METRICS configs --> wanted --> client --OTLP--> instances (admit) --> samples --> instances (keep) --> page
//! ```

mod instances;
mod otlp;
mod registry;
pub mod samples;
mod wanted;

pub use instances::Push;
pub use registry::ClientMetrics;
pub use wanted::Wanted;
