//! The ways in which clients get in, taken together. The console and the schema registry admit the same users.

use std::sync::Arc;

use config::Protection;
use net::tls::{CertificateDer, TlsServer};
use types::{Principal, SaslMechanism};

use super::ListenerAuthentication;

#[derive(Debug)]
pub struct Entrances {
    /// The protection with the listeners as they are now.
    pub protection: Protection,
    pub open: Vec<Entrance>,
}

/// One listener's requirements for its clients.
#[derive(Debug)]
pub struct Entrance {
    pub authentication: Option<Arc<ListenerAuthentication>>,
    pub tls: Option<TlsServer>,
    pub needs_certificate: bool,
}

/// Until the listeners are known, nobody gets in.
impl Default for Entrances {
    fn default() -> Entrances {
        Entrances {
            protection: Protection {
                is_encrypted: true,
                is_authenticated: true,
                is_authorized: true,
                has_open_listener: false,
            },
            open: Vec::new(),
        }
    }
}

impl Entrances {
    /// Whether these secrets of the cluster travel in TLS. An HTTP port must then not take them in the clear.
    pub fn encrypt(&self, takes_them: fn(&ListenerAuthentication) -> bool) -> bool {
        let is_encrypted = |entrance: &&Entrance| self.protection.is_encrypted || entrance.tls.is_some();
        let mut encrypted = self.open.iter().filter(is_encrypted);
        encrypted.any(|entrance| entrance.authentication.as_deref().is_some_and(takes_them))
    }

    /// The authentication settings of the listeners whose handshake a client with these certificates would pass.
    pub fn authentication_for(
        &self,
        certificates: &[CertificateDer<'_>],
    ) -> Vec<&Arc<ListenerAuthentication>> {
        // A listener may demand a certificate and a password.
        let passed = self
            .open
            .iter()
            .filter(|entrance| !entrance.needs_certificate || entrance.owner_of(certificates).is_some());
        passed
            .filter_map(|entrance| entrance.authentication.as_ref())
            .collect()
    }

    /// The checks of which a password must pass one.
    pub fn password_ways(
        &self,
        certificates: &[CertificateDer<'_>],
    ) -> Vec<(&Arc<ListenerAuthentication>, SaslMechanism)> {
        let mut ways: Vec<(&Arc<ListenerAuthentication>, SaslMechanism)> = Vec::new();
        for authentication in self.authentication_for(certificates) {
            for mechanism in authentication.password_mechanisms() {
                // All listeners have the same users of SCRAM.
                if mechanism == SaslMechanism::Plain || ways.iter().all(|(_, known)| *known != mechanism) {
                    ways.push((authentication, mechanism));
                }
            }
        }
        ways
    }

    /// The user that these certificates authenticate. An HTTP port may trust more authorities than the listeners do, such as that of
    /// Prometheus, so a listener decides. A listener with SASL does not authenticate by certificate.
    pub fn owner_of(&self, certificates: &[CertificateDer<'_>]) -> Option<Principal> {
        let mut without_sasl = self
            .open
            .iter()
            .filter(|entrance| entrance.authentication.is_none());
        without_sasl.find_map(|entrance| entrance.owner_of(certificates))
    }
}

impl Entrance {
    fn owner_of(&self, certificates: &[CertificateDer<'_>]) -> Option<Principal> {
        self.tls.as_ref()?.principal_of(certificates)
    }
}

impl ListenerAuthentication {
    pub fn take_passwords(&self) -> bool {
        self.password_mechanisms().next().is_some()
    }

    fn password_mechanisms(&self) -> impl Iterator<Item = SaslMechanism> {
        let enabled = self.sasl.mechanisms.iter().copied();
        enabled.filter(|mechanism| matches!(mechanism, SaslMechanism::Plain | SaslMechanism::Scram(_)))
    }
}
