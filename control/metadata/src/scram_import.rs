//! The tagged field that carries the stored keys of a SCRAM credential in an upsertion of AlterUserScramCredentials.
//!
//! Kafka's request has a salted password, which no cluster stores and nobody can compute from the keys. The upsertion's own number of
//! iterations is 0. So a broker that skips the field rejects the upsertion, and does not store the keys of an empty password.
//!
//! ```text
//! replaces u8 (0 or 1) | iterations i32 | stored key | server key
//! ```

use types::ScramHash;

use crate::controller::ScramCredentialChange;
use crate::record::UserScramCredentialRecord;

pub const TAG: i32 = 10_300;

/// The salt is sent at each authentication. Those of Kafka's tools have 26 bytes.
pub const SALT_BYTES_MAX: usize = 1024;

/// How an import treats an existing credential of the same user and mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnConflict {
    Keep = 0,
    Replace = 1,
}

/// The length of each key. `None` for an unknown mechanism.
pub fn key_bytes(mechanism: i8) -> Option<usize> {
    ScramHash::from_code(mechanism).map(|hash| match hash {
        ScramHash::Sha256 => 32,
        ScramHash::Sha512 => 64,
    })
}

pub fn encode(credential: &UserScramCredentialRecord, on_conflict: OnConflict) -> Vec<u8> {
    let mut field = vec![on_conflict as u8];
    field.extend_from_slice(&credential.iterations.to_be_bytes());
    field.extend_from_slice(&credential.stored_key);
    field.extend_from_slice(&credential.server_key);
    field
}

/// A malformed field gives a change without iterations. The controller rejects it, and with it the user's other changes.
pub fn decode(mechanism: i8, salt: &[u8], field: &[u8]) -> ScramCredentialChange {
    let both_bytes = key_bytes(mechanism).map(|bytes| 2 * bytes);
    let (replaces, iterations, keys) = match field {
        [replaces @ (0 | 1), a, b, c, d, keys @ ..] if Some(keys.len()) == both_bytes => {
            (*replaces == 1, i32::from_be_bytes([*a, *b, *c, *d]), keys)
        }
        _ => (false, 0, &[][..]),
    };
    let (stored_key, server_key) = keys.split_at(keys.len() / 2);
    let (salt, stored_key, server_key) = (salt.to_vec(), stored_key.to_vec(), server_key.to_vec());
    match replaces {
        true => ScramCredentialChange::Set {
            mechanism,
            iterations,
            salt,
            stored_key,
            server_key,
        },
        false => ScramCredentialChange::Add {
            mechanism,
            iterations,
            salt,
            stored_key,
            server_key,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an import stores keys with which the user cannot authenticate.
    #[test]
    fn only_a_whole_field_gives_a_credential() {
        let credential = UserScramCredentialRecord {
            stored_key: vec![2; 32].into(),
            server_key: vec![3; 32].into(),
            iterations: 4096,
            ..Default::default()
        };
        let field = encode(&credential, OnConflict::Replace);
        let expected = ScramCredentialChange::Set {
            mechanism: 1,
            iterations: 4096,
            salt: vec![1],
            stored_key: vec![2; 32],
            server_key: vec![3; 32],
        };
        assert_eq!(decode(1, &[1], &field), expected);
        for (mechanism, length) in [(2, 69), (3, 69), (1, 68), (1, 5), (1, 0)] {
            let change = decode(mechanism, &[1], &field[..length]);
            assert!(matches!(change, ScramCredentialChange::Add { iterations: 0, .. }));
        }
    }
}
