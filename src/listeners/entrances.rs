//! The ways in which clients get in, taken together. The console admits the same users.

use std::sync::Arc;

use net::tls::TlsServer;

use super::Logins;

#[derive(Debug)]
#[cfg_attr(not(feature = "console"), allow(dead_code))]
pub struct Entrances {
    /// A listener needs a login, or offers one and permissions depend on it.
    pub need_login: bool,
    pub open: Vec<Entrance>,
}

/// What one listener asks of its clients.
#[derive(Debug)]
#[cfg_attr(not(feature = "console"), allow(dead_code))]
pub struct Entrance {
    pub logins: Option<Arc<Logins>>,
    pub tls: Option<TlsServer>,
    pub needs_certificate: bool,
}

/// Until the listeners are known, nobody gets in.
impl Default for Entrances {
    fn default() -> Entrances {
        Entrances {
            need_login: true,
            open: Vec::new(),
        }
    }
}
