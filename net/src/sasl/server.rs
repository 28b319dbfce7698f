//! The rules of a connection until its client is authenticated, as in Kafka's `SaslServerAuthenticator`.
//!
//! ```text
//! state          accepts                  then
//! start          ApiVersions              versions known, if the answer has no error
//! start,         SaslHandshake v0         tokens without headers
//!   versions..   SaslHandshake v1         tokens in SaslAuthenticate
//! tokens         a token                  authenticated, or another token
//! ```
//! Everything else ends the connection.

use types::SaslMechanism;

use super::exchange::{Credentials, Denied, Exchange, Next, Progress};

const SASL_HANDSHAKE: i16 = 17;
const API_VERSIONS: i16 = 18;
const SASL_AUTHENTICATE: i16 = 36;

/// The form of the client's next frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// A request with a header.
    Request,
    /// A bare token, after SaslHandshake v0.
    Token,
}

/// A request that may not come now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unexpected {
    pub api_key: i16,
}

/// The result of a SaslHandshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handshake {
    Accepted,
    /// The client gets the list of the enabled mechanisms, and must connect again.
    UnsupportedMechanism,
}

/// Authenticates one connection.
#[derive(Debug)]
pub struct ServerAuthenticator {
    /// The enabled mechanisms.
    mechanisms: Vec<SaslMechanism>,
    nonce: String,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Start,
    VersionsKnown,
    Tokens {
        framing: Framing,
        mechanism: SaslMechanism,
        exchange: Exchange,
    },
    Ended,
}

impl ServerAuthenticator {
    /// `nonce` must be new, see [`new_nonce`](super::new_nonce).
    pub fn new(mechanisms: &[SaslMechanism], nonce: String) -> ServerAuthenticator {
        ServerAuthenticator {
            mechanisms: mechanisms.to_vec(),
            nonce,
            stage: Stage::Start,
        }
    }

    pub fn framing(&self) -> Framing {
        match &self.stage {
            Stage::Tokens { framing, .. } => *framing,
            Stage::Start | Stage::VersionsKnown | Stage::Ended => Framing::Request,
        }
    }

    /// The mechanism that the client has chosen.
    pub fn mechanism(&self) -> Option<SaslMechanism> {
        match &self.stage {
            Stage::Tokens { mechanism, .. } => Some(*mechanism),
            Stage::Start | Stage::VersionsKnown | Stage::Ended => None,
        }
    }

    /// Checks whether a request of this API may come now.
    pub fn admit(&self, api_key: i16) -> Result<(), Unexpected> {
        let is_expected = match &self.stage {
            Stage::Start => matches!(api_key, API_VERSIONS | SASL_HANDSHAKE),
            Stage::VersionsKnown => api_key == SASL_HANDSHAKE,
            Stage::Tokens { .. } => api_key == SASL_AUTHENTICATE,
            Stage::Ended => false,
        };
        is_expected.then_some(()).ok_or(Unexpected { api_key })
    }

    /// The client has got the versions of the broker's APIs, without an error.
    pub fn handle_versions_answered(&mut self) {
        if matches!(self.stage, Stage::Start) {
            self.stage = Stage::VersionsKnown;
        }
    }

    /// A SaslHandshake of this version names its mechanism.
    pub fn handle_handshake(&mut self, version: i16, mechanism: &str) -> Handshake {
        let known = SaslMechanism::parse(mechanism).filter(|known| self.mechanisms.contains(known));
        let Some(mechanism) = known else {
            self.stage = Stage::Ended;
            return Handshake::UnsupportedMechanism;
        };
        self.stage = Stage::Tokens {
            framing: if version == 0 {
                Framing::Token
            } else {
                Framing::Request
            },
            mechanism,
            exchange: Exchange::begin(mechanism, self.nonce.clone()),
        };
        Handshake::Accepted
    }

    /// Answers a token, bare or from a SaslAuthenticate. Waits while the system's libraries work on it.
    pub async fn answer_token(
        &mut self,
        token: &[u8],
        credentials: &dyn Credentials,
    ) -> Result<Progress, Denied> {
        let mut next = self.advance(|exchange| exchange.take_token(token, credentials))?;
        loop {
            next = match next {
                Next::Answer(progress) => return Ok(progress),
                Next::Work(work) => {
                    let worked = work.run().await;
                    self.advance(|exchange| exchange.take_result(worked, credentials))?
                }
            }
        }
    }

    fn advance(&mut self, step: impl FnOnce(&mut Exchange) -> Result<Next, Denied>) -> Result<Next, Denied> {
        let next = match &mut self.stage {
            Stage::Tokens { exchange, .. } => step(exchange),
            Stage::Start | Stage::VersionsKnown | Stage::Ended => {
                Err(Denied::malformed("there is a token before the handshake"))
            }
        };
        if matches!(next, Ok(Next::Answer(Progress::Done { .. })) | Err(_)) {
            self.stage = Stage::Ended;
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::super::exchange::tests::OneUser;
    use super::*;

    /// Mechanisms with passwords never wait.
    fn answer(authenticator: &mut ServerAuthenticator, token: &[u8]) -> Result<Progress, Denied> {
        let alice = OneUser::new("alice", "secret");
        authenticator
            .answer_token(token, &alice)
            .now_or_never()
            .expect("an answer")
    }

    fn begin() -> ServerAuthenticator {
        ServerAuthenticator::new(&[SaslMechanism::Plain], "nonce".to_owned())
    }

    const METADATA: i16 = 3;
    const ALL: [i16; 4] = [METADATA, SASL_HANDSHAKE, API_VERSIONS, SASL_AUTHENTICATE];

    #[track_caller]
    fn accepts(authenticator: &ServerAuthenticator, expected: &[i16]) {
        let accepted = ALL.into_iter().filter(|key| authenticator.admit(*key).is_ok());
        assert_eq!(accepted.collect::<Vec<_>>(), expected);
    }

    /// Breaks in production: a client reads or writes before authentication, or cannot authenticate.
    #[test]
    fn each_state_accepts_only_its_requests() {
        let mut authenticator = begin();
        accepts(&authenticator, &[SASL_HANDSHAKE, API_VERSIONS]);
        authenticator.handle_versions_answered();
        accepts(&authenticator, &[SASL_HANDSHAKE]);
        assert_eq!(authenticator.handle_handshake(1, "PLAIN"), Handshake::Accepted);
        accepts(&authenticator, &[SASL_AUTHENTICATE]);
        assert_eq!(authenticator.framing(), Framing::Request);
        let done = answer(&mut authenticator, b"\0alice\0secret");
        assert!(matches!(done, Ok(Progress::Done { identity, .. }) if identity.user == "alice"));
        accepts(&authenticator, &[]);
    }

    #[test]
    fn old_clients_send_bare_tokens() {
        let mut authenticator = begin();
        assert_eq!(authenticator.handle_handshake(0, "PLAIN"), Handshake::Accepted);
        assert_eq!(authenticator.framing(), Framing::Token);
    }

    /// Breaks in production: a client tries passwords on one connection without the delay.
    #[test]
    fn a_failure_ends_the_authentication() {
        let mut authenticator = begin();
        assert!(answer(&mut authenticator, b"\0alice\0secret").is_err());
        authenticator.handle_handshake(1, "PLAIN");
        assert!(answer(&mut authenticator, b"\0alice\0wrong").is_err());
        accepts(&authenticator, &[]);
        assert!(answer(&mut authenticator, b"\0alice\0secret").is_err());
        for name in ["FOO", "plain", ""] {
            let mut authenticator = begin();
            assert_eq!(
                authenticator.handle_handshake(1, name),
                Handshake::UnsupportedMechanism
            );
            accepts(&authenticator, &[]);
        }
    }
}
