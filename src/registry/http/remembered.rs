//! Logins that were right. Serializers send their password with each request, and a check of SCRAM takes milliseconds.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use metadata::image::ClusterImage;
use reactor::Instant;
use types::{Principal, ScramHash};

use crate::listeners::Entrances;

/// A guess: one for each application. A forgotten login is only checked again.
const LOGINS_MAX: usize = 4096;

/// Stands for the header `Authorization` and the certificates of a request.
pub type Fingerprint = [u8; 32];

/// A user, and all that the check has relied on.
pub struct Login {
    pub principal: Principal,
    /// They are replaced whenever a listener's users, mechanisms or keys change.
    pub entrances: Arc<Entrances>,
    /// The user's stored key.
    pub scram: Option<(ScramHash, Bytes)>,
    /// `None`: time alone does not end it.
    pub ends: Option<Instant>,
}

#[derive(Default)]
pub struct Remembered(RefCell<BTreeMap<Fingerprint, Login>>);

impl Remembered {
    /// `None` as soon as the same check could fail.
    pub fn find(
        &self,
        fingerprint: &Fingerprint,
        entrances: &Arc<Entrances>,
        image: &ClusterImage,
    ) -> Option<Principal> {
        let logins = self.0.borrow();
        let login = logins.get(fingerprint)?;
        let is_stored = |(hash, key): &(ScramHash, Bytes)| {
            let stored = image.scram_credential(login.principal.name(), *hash);
            stored.is_some_and(|stored| stored.stored_key == *key)
        };
        let is_valid = Arc::ptr_eq(&login.entrances, entrances)
            && login.ends.is_none_or(|ends| reactor::now() < ends)
            && login.scram.as_ref().is_none_or(is_stored);
        is_valid.then(|| login.principal.clone())
    }

    pub fn add(&self, fingerprint: Fingerprint, login: Login) {
        let mut logins = self.0.borrow_mut();
        if logins.len() >= LOGINS_MAX {
            // Fingerprints are random, so the next one is a random choice.
            let next = logins.range(fingerprint..).chain(logins.iter()).next();
            if let Some(forgotten) = next.map(|(next, _)| *next) {
                logins.remove(&forgotten);
            }
        }
        logins.insert(fingerprint, login);
    }
}
