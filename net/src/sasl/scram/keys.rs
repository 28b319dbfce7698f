//! The keys that prove a password.

use std::num::NonZeroU32;

use bytes::Bytes;
use ring::{digest, hmac, pbkdf2};
use types::ScramHash;

/// Fewer are too easy to guess. Kafka and its clients refuse them.
pub const ITERATIONS_MIN: u32 = 4096;
/// The most that Kafka stores.
pub const ITERATIONS_MAX: u32 = 16384;

/// The keys that a server derives from a password.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramKeys {
    /// The hash of the key with which the client signs.
    pub stored_key: Bytes,
    /// The key with which the server signs.
    pub server_key: Bytes,
}

impl ScramKeys {
    pub fn derive(hash: ScramHash, salted_password: &[u8]) -> ScramKeys {
        ScramKeys {
            stored_key: hashed(hash, &client_key(hash, salted_password)),
            server_key: Bytes::copy_from_slice(sign(hash, salted_password, b"Server Key").as_ref()),
        }
    }
}

/// The slow part: takes milliseconds.
pub fn salted_password(hash: ScramHash, password: &str, salt: &[u8], iterations: NonZeroU32) -> Vec<u8> {
    let (algorithm, length) = match hash {
        ScramHash::Sha256 => (pbkdf2::PBKDF2_HMAC_SHA256, digest::SHA256_OUTPUT_LEN),
        ScramHash::Sha512 => (pbkdf2::PBKDF2_HMAC_SHA512, digest::SHA512_OUTPUT_LEN),
    };
    let mut salted = vec![0; length];
    pbkdf2::derive(algorithm, iterations, salt, password.as_bytes(), &mut salted);
    salted
}

pub(super) fn client_key(hash: ScramHash, salted_password: &[u8]) -> Vec<u8> {
    sign(hash, salted_password, b"Client Key").as_ref().to_vec()
}

pub(super) fn hashed(hash: ScramHash, bytes: &[u8]) -> Bytes {
    let algorithm = match hash {
        ScramHash::Sha256 => &digest::SHA256,
        ScramHash::Sha512 => &digest::SHA512,
    };
    Bytes::copy_from_slice(digest::digest(algorithm, bytes).as_ref())
}

pub(super) fn sign(hash: ScramHash, key: &[u8], message: &[u8]) -> hmac::Tag {
    let algorithm = match hash {
        ScramHash::Sha256 => hmac::HMAC_SHA256,
        ScramHash::Sha512 => hmac::HMAC_SHA512,
    };
    hmac::sign(&hmac::Key::new(algorithm, key), message)
}

/// Combines a key with a signature, and gets it out again.
pub(super) fn xor(a: &[u8], b: &[u8]) -> Vec<u8> {
    a.iter().zip(b).map(|(a, b)| a ^ b).collect()
}

/// The salt of a new credential.
pub fn new_salt() -> Bytes {
    salt_of(&reactor::random_bytes::<32>())
}

/// The salt of a name without a password, always the same one. Only who knows the cluster's secret can tell it from a
/// [`new_salt`].
pub fn disguised_salt(hash: ScramHash, secret: &[u8], name: &str) -> Bytes {
    salt_of(sign(hash, secret, name.as_bytes()).as_ref())
}

/// Salts look like those of Kafka: 26 digits and small letters.
fn salt_of(random: &[u8]) -> Bytes {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    let random = random.iter().take(26);
    random
        .map(|byte| DIGITS[usize::from(*byte) % DIGITS.len()])
        .collect()
}
