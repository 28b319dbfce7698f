//! Comparison of secrets.

use ring::hmac;

/// Compares in a time that does not depend on where the values differ, nor on whether their lengths do.
pub fn is_equal(given: &[u8], expected: &[u8]) -> bool {
    // Equal tags mean equal values, also with a key that everybody knows.
    let key = hmac::Key::new(hmac::HMAC_SHA256, &[]);
    hmac::verify(&key, given, hmac::sign(&key, expected).as_ref()).is_ok()
}

/// Recognises secrets without keeping them. Each instance has a random key, so nobody can compute a fingerprint elsewhere.
pub struct Fingerprints(hmac::Key);

impl Default for Fingerprints {
    fn default() -> Fingerprints {
        Fingerprints(hmac::Key::new(hmac::HMAC_SHA256, super::new_nonce().as_bytes()))
    }
}

impl Fingerprints {
    pub fn of(&self, parts: &mut dyn Iterator<Item = &[u8]>) -> [u8; 32] {
        let mut context = hmac::Context::with_key(&self.0);
        for part in parts {
            context.update(&part.len().to_be_bytes());
            context.update(part);
        }
        let mut fingerprint = [0; 32];
        fingerprint.copy_from_slice(context.sign().as_ref());
        fingerprint
    }
}

#[cfg(test)]
mod tests {
    use super::is_equal;

    #[test]
    fn only_equal_secrets_are_equal() {
        assert!(is_equal(b"", b"") && is_equal(b"secret", b"secret"));
        assert!(!is_equal(b"secret", b"secret ") && !is_equal(b"", b"x") && !is_equal(b"a", b"b"));
    }
}
