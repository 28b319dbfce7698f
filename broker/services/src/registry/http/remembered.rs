//! Credentials that were verified. Serializers send their password with each request, and a check of SCRAM takes milliseconds.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use metadata::image::ClusterImage;
use reactor::Instant;
use security::listeners::Entrances;
use types::{Principal, ScramHash};

/// A guess: one for each application. Forgotten credentials are only checked again.
const USERS_MAX: usize = 4096;

/// Stands for the header `Authorization` and the certificates of a request.
pub type Fingerprint = [u8; 32];

/// A user, and all that the check has relied on.
pub struct AuthenticatedUser {
    pub principal: Principal,
    /// The listeners' authentication settings, which are replaced whenever a listener's users, mechanisms or
    /// keys change.
    pub entrances: Arc<Entrances>,
    /// The user's stored key.
    pub scram: Option<(ScramHash, Bytes)>,
    /// `None`: time alone does not end it.
    pub ends: Option<Instant>,
}

#[derive(Default)]
pub struct Remembered(RefCell<BTreeMap<Fingerprint, AuthenticatedUser>>);

impl Remembered {
    /// `None` as soon as the same check could fail.
    pub fn find(
        &self,
        fingerprint: &Fingerprint,
        entrances: &Arc<Entrances>,
        image: &ClusterImage,
    ) -> Option<Principal> {
        let users = self.0.borrow();
        let user = users.get(fingerprint)?;
        let is_stored = |(hash, key): &(ScramHash, Bytes)| {
            let stored = image.scram_credential(user.principal.name(), *hash);
            stored.is_some_and(|stored| stored.stored_key == *key)
        };
        let is_valid = Arc::ptr_eq(&user.entrances, entrances)
            && user.ends.is_none_or(|ends| reactor::now() < ends)
            && user.scram.as_ref().is_none_or(is_stored);
        is_valid.then(|| user.principal.clone())
    }

    pub fn add(&self, fingerprint: Fingerprint, user: AuthenticatedUser) {
        let mut users = self.0.borrow_mut();
        if users.len() >= USERS_MAX {
            // Fingerprints are random, so the next one is a random choice.
            let next = users.range(fingerprint..).chain(users.iter()).next();
            if let Some(forgotten) = next.map(|(next, _)| *next) {
                users.remove(&forgotten);
            }
        }
        users.insert(fingerprint, user);
    }
}
