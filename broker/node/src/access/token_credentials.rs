//! Credentials by which clients authenticate with delegation tokens.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::num::NonZeroU32;

use net::sasl::{ITERATIONS_MIN, ScramCredential, ScramKeys, disguised_salt, salted_password};
use types::{ScramHash, base64};

/// Credentials that a core keeps, with less than 400 bytes each. If there are more, it forgets all of them.
const KEPT_MAX: usize = 10_000;

/// Derives the credential of a token at its first use, because that takes milliseconds.
#[derive(Default)]
pub struct TokenCredentialCache {
    known: RefCell<BTreeMap<(ScramHash, String), ScramCredential>>,
}

impl TokenCredentialCache {
    /// `secret` makes the salt, see [`disguised_salt`].
    pub fn credential(&self, hash: ScramHash, token_id: &str, hmac: &[u8], secret: &[u8]) -> ScramCredential {
        let mut known = self.known.borrow_mut();
        if known.len() >= KEPT_MAX {
            known.clear();
        }
        let credential = known.entry((hash, token_id.to_owned())).or_insert_with(|| {
            derive(
                hash,
                &base64::encode(hmac),
                disguised_salt(hash, secret, token_id),
            )
        });
        credential.clone()
    }
}

fn derive(hash: ScramHash, password: &str, salt: bytes::Bytes) -> ScramCredential {
    let iterations = NonZeroU32::new(ITERATIONS_MIN).unwrap_or(NonZeroU32::MIN);
    ScramCredential {
        keys: ScramKeys::derive(hash, &salted_password(hash, password, &salt, iterations)),
        iterations: iterations.get(),
        salt,
    }
}
