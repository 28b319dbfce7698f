//! Authentication with Kerberos, by the system's library: it has the cryptography, and reads `/etc/krb5.conf` and the keytab.
//!
//! The library is loaded when a [`ServiceKey`] is needed, so the program also starts on machines without it. Its calls may
//! wait for files and name servers. They run on helper threads of their own: syncs of the disk never wait behind them.

#![allow(unsafe_code, reason = "calls a library in C")]

mod context;
mod error;
mod library;
mod replay_cache;
mod service_key;

pub use context::{Done, SecurityContext, Step};
pub use error::{GssapiError, Unavailable};
pub use service_key::ServiceKey;
