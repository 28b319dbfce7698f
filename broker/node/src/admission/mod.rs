//! Limits on client connections, and log messages for rejected ones.

mod admissions;
mod connection_rates;
mod limits;
mod quota;
mod rejection_log;

use std::sync::Arc;

use config::BrokerConfig;

pub use admissions::{Admission, Admissions};
pub use limits::{apply_config, apply_quotas};
pub use rejection_log::{Rejected, RejectionLog};

/// Counts the connections of a broker. The limits come from [`apply_config`].
pub fn admissions(config: &BrokerConfig) -> Arc<Admissions> {
    let listeners: Vec<&str> = config
        .listeners
        .bound
        .iter()
        .map(|listener| listener.name.as_str())
        .collect();
    Admissions::new(&listeners, &config.replication.listener)
}
