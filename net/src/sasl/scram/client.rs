//! The client's side of SCRAM.

use std::num::NonZeroU32;

use types::{ScramHash, base64};

use super::keys::{ITERATIONS_MIN, ScramKeys, client_key, hashed, salted_password, sign, xor};
use super::message::ServerFirst;
use crate::sasl::name::encode_name;
use crate::sasl::secret;

/// More would keep the client busy for seconds.
const ITERATIONS_ACCEPTED: u32 = 1_000_000;

/// Why the client does not trust the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ScramError {
    #[error("the broker's SCRAM message is malformed")]
    Malformed,
    #[error("the broker's SCRAM message has another nonce")]
    Nonce,
    #[error("the broker wants {0} SCRAM iterations, and at least 4096 and at most 1000000 are safe")]
    Iterations(u32),
    #[error("the broker does not know the password: it may be another server")]
    Signature,
}

pub struct ScramClient {
    hash: ScramHash,
    password: String,
    nonce: String,
    /// The first message without its header.
    first: String,
    /// The signature that proves that the server knows the password.
    expected: Option<Vec<u8>>,
}

const HEADER: &str = "n,,";

impl ScramClient {
    /// `nonce` must be new, and have no comma.
    pub fn new(hash: ScramHash, user: &str, password: &str, nonce: String) -> ScramClient {
        ScramClient {
            hash,
            password: password.to_owned(),
            first: format!("n={},r={nonce}", encode_name(user)),
            nonce,
            expected: None,
        }
    }

    /// Authenticates with a delegation token: its id is the user, and its HMAC the password.
    pub fn with_token(mut self) -> ScramClient {
        self.first.push_str(",tokenauth=true");
        self
    }

    pub fn first(&self) -> String {
        format!("{HEADER}{}", self.first)
    }

    /// Answers the server's first message with the proof.
    pub fn prove(&mut self, server_first: &[u8]) -> Result<String, ScramError> {
        let server_first = std::str::from_utf8(server_first).map_err(|_| ScramError::Malformed)?;
        let parsed = ServerFirst::parse(server_first).ok_or(ScramError::Malformed)?;
        if !parsed.nonce.starts_with(&self.nonce) || parsed.nonce == self.nonce {
            return Err(ScramError::Nonce);
        }
        let iterations = NonZeroU32::new(parsed.iterations)
            .filter(|number| (ITERATIONS_MIN..=ITERATIONS_ACCEPTED).contains(&number.get()))
            .ok_or(ScramError::Iterations(parsed.iterations))?;
        let salt = base64::decode(parsed.salt).ok_or(ScramError::Malformed)?;
        let without_proof = format!("c={},r={}", base64::encode(HEADER.as_bytes()), parsed.nonce);
        let covered = format!("{},{server_first},{without_proof}", self.first);
        let salted = salted_password(self.hash, &self.password, &salt, iterations);
        let client_key = client_key(self.hash, &salted);
        let signature = sign(self.hash, &hashed(self.hash, &client_key), covered.as_bytes());
        let server_key = ScramKeys::derive(self.hash, &salted).server_key;
        self.expected = Some(sign(self.hash, &server_key, covered.as_bytes()).as_ref().to_vec());
        let proof = base64::encode(&xor(&client_key, signature.as_ref()));
        Ok(format!("{without_proof},p={proof}"))
    }

    /// Checks the server's last message.
    pub fn verify(&self, server_final: &[u8]) -> Result<(), ScramError> {
        let text = std::str::from_utf8(server_final).map_err(|_| ScramError::Malformed)?;
        let signature = text.strip_prefix("v=").ok_or(ScramError::Malformed)?;
        let signature = base64::decode(signature).ok_or(ScramError::Malformed)?;
        match &self.expected {
            Some(expected) if secret::is_equal(&signature, expected) => Ok(()),
            _ => Err(ScramError::Signature),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::ScramServer;
    use super::*;
    use crate::sasl::exchange::tests::{ITERATIONS, OneUser, TOKEN, TOKEN_ENDS};
    use crate::sasl::exchange::{Identity, Progress};

    fn challenge(server: &mut ScramServer, message: &str, users: &OneUser) -> String {
        match server.take_token(message.as_bytes(), users) {
            Ok(Progress::Challenge(token)) => String::from_utf8(token.into()).unwrap(),
            other => panic!("{other:?}"),
        }
    }

    /// The example of RFC 7677, in both directions.
    #[test]
    fn the_example_of_the_standard_works() {
        let salt = base64::decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let users = OneUser {
            name: "user",
            password: "pencil",
            salt,
        };
        let mut client = ScramClient::new(
            ScramHash::Sha256,
            "user",
            "pencil",
            "rOprNGfwEbeRWgbNEkqO".to_owned(),
        );
        let mut server = ScramServer::new(ScramHash::Sha256, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0".to_owned());
        assert_eq!(client.first(), "n,,n=user,r=rOprNGfwEbeRWgbNEkqO");
        let server_first = challenge(&mut server, &client.first(), &users);
        assert_eq!(
            server_first,
            "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
        );
        let proof = client.prove(server_first.as_bytes()).unwrap();
        assert_eq!(
            proof,
            "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
             p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
        );
        let token = match server.take_token(proof.as_bytes(), &users) {
            Ok(Progress::Done { identity, token }) if identity == Identity::of_user("user") => token,
            other => panic!("{other:?}"),
        };
        assert_eq!(&token[..], b"v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        assert_eq!(client.verify(&token), Ok(()));
        assert_eq!(client.verify(b"v=AAAA"), Err(ScramError::Signature));
        assert_eq!(client.verify(b"e=other-error"), Err(ScramError::Malformed));
    }

    /// Authenticates with a message that `change` has changed. Returns the server's first message, and the result.
    fn authenticate(user: &str, password: &str, change: impl Fn(String) -> String) -> (String, bool) {
        let users = OneUser::new("a,b=c", "pässwörd");
        let mut client = ScramClient::new(ScramHash::Sha512, user, password, "abc".to_owned());
        let mut server = ScramServer::new(ScramHash::Sha512, "def".to_owned());
        let server_first = challenge(&mut server, &client.first(), &users);
        let last = change(client.prove(server_first.as_bytes()).unwrap());
        let result = server.take_token(last.as_bytes(), &users);
        let is_in = match &result {
            Ok(Progress::Done { token, .. }) => client.verify(token).is_ok(),
            Ok(Progress::Challenge(_)) | Err(_) => false,
        };
        (server_first, is_in)
    }

    /// Breaks in production: a user cannot authenticate, or somebody else can.
    #[test]
    fn only_the_right_password_authenticates() {
        assert!(authenticate("a,b=c", "pässwörd", |last| last).1);
        assert!(!authenticate("a,b=c", "passwörd", |last| last).1);
        let changes: [(&str, &str); 4] = [
            ("r=abc", "r=abd"),
            ("c=biws", "c=eSws"),
            (",p=", ",p=AAAA"),
            (",p=", ",q="),
        ];
        for (from, to) in changes {
            assert!(
                !authenticate("a,b=c", "pässwörd", |last| last.replace(from, to)).1,
                "{to}"
            );
        }
    }

    /// Breaks in production: anybody finds out which users exist.
    #[test]
    fn unknown_users_look_like_wrong_passwords() {
        let (first, is_in) = authenticate("nobody", "pässwörd", |last| last);
        assert!(!is_in);
        assert_eq!(
            first,
            authenticate("nobody", "x", |last| last).0,
            "the salt must not change"
        );
        let salt = |first: &str| first.split(',').nth(1).map(str::to_owned);
        assert_ne!(salt(&first), salt(&authenticate("somebody", "x", |last| last).0));
    }

    /// Breaks in production: a token authenticates as another user, or for ever, or its id works like a user's name.
    #[test]
    fn a_token_authenticates_as_its_owner() {
        let users = OneUser::new("alice", "hmac");
        let authenticate = |mut client: ScramClient| {
            let mut server = ScramServer::new(ScramHash::Sha256, "def".to_owned());
            let server_first = challenge(&mut server, &client.first(), &users);
            let last = client.prove(server_first.as_bytes()).unwrap();
            match server.take_token(last.as_bytes(), &users) {
                Ok(Progress::Done { identity, .. }) => Some(identity),
                _ => None,
            }
        };
        let client = |user| ScramClient::new(ScramHash::Sha256, user, "hmac", "abc".to_owned());
        let owner = Identity {
            user: "owner".to_owned(),
            ends: Some(TOKEN_ENDS),
            token_id: Some(TOKEN.to_owned()),
        };
        assert_eq!(authenticate(client(TOKEN).with_token()), Some(owner));
        assert_eq!(authenticate(client("alice").with_token()), None);
        assert_eq!(authenticate(client(TOKEN)), None);
    }

    /// librdkafka before 2.6.1 repeats its part of the nonce. Distributions still ship it.
    #[test]
    fn a_doubled_nonce_is_accepted() {
        let users = OneUser::new("u", "p");
        let mut server = ScramServer::new(ScramHash::Sha256, "def".to_owned());
        let server_first = challenge(&mut server, "n,,n=u,r=abc", &users);
        let salted = salted_password(ScramHash::Sha256, "p", b"salt", ITERATIONS);
        let key = client_key(ScramHash::Sha256, &salted);
        let last = "c=biws,r=abcabcdef";
        let covered = format!("n=u,r=abc,{server_first},{last}");
        let signature = sign(
            ScramHash::Sha256,
            &hashed(ScramHash::Sha256, &key),
            covered.as_bytes(),
        );
        let proof = base64::encode(&xor(&key, signature.as_ref()));
        let result = server.take_token(format!("{last},p={proof}").as_bytes(), &users);
        assert!(matches!(result, Ok(Progress::Done { .. })), "{result:?}");
    }

    /// Breaks in production: a false server lets clients send proofs that are quick to crack.
    #[test]
    fn clients_refuse_a_suspicious_server() {
        let prove = |first: &str| {
            let mut client = ScramClient::new(ScramHash::Sha256, "u", "p", "abc".to_owned());
            client.prove(first.as_bytes())
        };
        assert_eq!(prove("r=abc,s=AAAA,i=4096"), Err(ScramError::Nonce));
        assert_eq!(prove("r=xyzabc,s=AAAA,i=4096"), Err(ScramError::Nonce));
        assert_eq!(prove("r=abcd,s=AAAA,i=4095"), Err(ScramError::Iterations(4095)));
        assert_eq!(
            prove("r=abcd,s=AAAA,i=1000001"),
            Err(ScramError::Iterations(1_000_001))
        );
        assert_eq!(prove("r=abcd,s=AAAA"), Err(ScramError::Malformed));
        assert_eq!(prove("r=abcd,s=A,i=4096"), Err(ScramError::Malformed));
    }
}
