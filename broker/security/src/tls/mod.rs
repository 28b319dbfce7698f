//! Keys and certificates: where the configuration says they are, and again when they change.

mod listeners;
#[cfg(any(feature = "etcd", feature = "zookeeper"))]
mod store;

pub use listeners::{Certificates, ListenerTlsError, OfferedTls, check, offer, secure_control};
#[cfg(any(feature = "etcd", feature = "zookeeper"))]
pub use store::{StoreTls, StoreTlsError, StoreTlsFiles};
