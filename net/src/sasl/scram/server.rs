//! The server's side of SCRAM.

use std::fmt;

use bytes::Bytes;
use types::{ScramHash, base64};

use super::keys::{ITERATIONS_MIN, ScramKeys, disguised_salt, hashed, sign, xor};
use super::message::{ClientFinal, ClientFirst};
use crate::sasl::exchange::{Credentials, Denied, Identity, Progress, ScramCredential};
use crate::sasl::secret;

pub struct ScramServer {
    hash: ScramHash,
    /// The server's part of the nonce.
    nonce: String,
    challenged: Option<Challenged>,
}

/// The client has got the salt, and must prove that it knows the password.
struct Challenged {
    /// The name that the client gave: a user, or the id of a token.
    name: String,
    header: String,
    nonce: String,
    client_first: String,
    server_first: String,
    credential: ScramCredential,
    /// The identity that the client authenticates as. `None`: the credential is invented.
    identity: Option<Identity>,
}

/// Omits the keys.
impl fmt::Debug for ScramServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramServer")
            .field("hash", &self.hash)
            .finish_non_exhaustive()
    }
}

/// More than a name, a nonce and extensions need.
const MESSAGE_BYTES_MAX: usize = 4096;

impl ScramServer {
    /// `nonce` must be new, and have no comma.
    pub fn new(hash: ScramHash, nonce: String) -> ScramServer {
        ScramServer {
            hash,
            nonce,
            challenged: None,
        }
    }

    pub fn take_token(&mut self, token: &[u8], credentials: &dyn Credentials) -> Result<Progress, Denied> {
        let message =
            std::str::from_utf8(token).map_err(|_| Denied::malformed("the message is not UTF-8"))?;
        // The next message is checked against this one, so it stays in memory until then.
        if message.len() > MESSAGE_BYTES_MAX {
            return Err(Denied::malformed("the message is too long"));
        }
        match self.challenged.take() {
            None => self.challenge(message, credentials),
            Some(challenged) => self.check(&challenged, message),
        }
    }

    fn challenge(&mut self, message: &str, credentials: &dyn Credentials) -> Result<Progress, Denied> {
        let first = ClientFirst::parse(message).map_err(Denied::malformed)?;
        let known = self.look_up(&first, credentials);
        let (credential, identity) = known.map_or_else(
            || (self.invent(&first.user, credentials), None),
            |(credential, identity)| (credential, Some(identity)),
        );
        let nonce = format!("{}{}", first.nonce, self.nonce);
        let salt = base64::encode(&credential.salt);
        let server_first = format!("r={nonce},s={salt},i={}", credential.iterations);
        self.challenged = Some(Challenged {
            name: first.user,
            header: first.header.to_owned(),
            nonce,
            client_first: first.bare.to_owned(),
            server_first: server_first.clone(),
            credential,
            identity,
        });
        Ok(Progress::Challenge(server_first.into()))
    }

    fn look_up(
        &self,
        first: &ClientFirst<'_>,
        credentials: &dyn Credentials,
    ) -> Option<(ScramCredential, Identity)> {
        if !first.is_token {
            let credential = credentials.scram(self.hash, &first.user)?;
            return Some((credential, Identity::of_user(&*first.user)));
        }
        let token = credentials.token(self.hash, &first.user)?;
        let identity = Identity {
            user: token.owner,
            ends: Some(token.ends),
            token_id: Some(first.user.to_string()),
        };
        Some((token.scram, identity))
    }

    /// Unknown users get a salt as if they had a password, always the same one. Otherwise anybody could find out the
    /// names of the users.
    fn invent(&self, user: &str, credentials: &dyn Credentials) -> ScramCredential {
        let secret = credentials.disguise();
        ScramCredential {
            salt: disguised_salt(self.hash, &secret, user),
            iterations: ITERATIONS_MIN,
            keys: ScramKeys::derive(self.hash, &secret),
        }
    }

    fn check(&self, challenged: &Challenged, message: &str) -> Result<Progress, Denied> {
        let last = ClientFinal::parse(message).ok_or(Denied::malformed("the last message is malformed"))?;
        if base64::decode(last.binding).as_deref() != Some(challenged.header.as_bytes()) {
            return Err(Denied::malformed(
                "the last message has another header than the first one",
            ));
        }
        // librdkafka before 2.6.1 puts its own part in front once more (librdkafka#4895). The proof covers it.
        if !last.nonce.ends_with(&challenged.nonce) {
            return Err(Denied::malformed("the last message has another nonce"));
        }
        let covered = format!(
            "{},{},{}",
            challenged.client_first, challenged.server_first, last.without_proof
        );
        let keys = &challenged.credential.keys;
        let signature = sign(self.hash, &keys.stored_key, covered.as_bytes());
        let proof = base64::decode(last.proof).unwrap_or_default();
        let client_key = xor(&proof, signature.as_ref());
        let is_right = proof.len() == signature.as_ref().len()
            && secret::is_equal(&hashed(self.hash, &client_key), &keys.stored_key);
        let identity = challenged.identity.as_ref().filter(|_| is_right);
        let identity = identity.ok_or_else(|| Denied::wrong_credentials(&challenged.name))?;
        let signature = sign(self.hash, &keys.server_key, covered.as_bytes());
        Ok(Progress::Done {
            identity: identity.clone(),
            token: Bytes::from(format!("v={}", base64::encode(signature.as_ref()))),
        })
    }
}
