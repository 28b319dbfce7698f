//! The exchange of tokens by which a client proves who it is.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use reactor::Instant;
use reactor::gssapi::GssapiError;
use types::{SaslMechanism, ScramHash};

use super::gssapi::{GssapiServer, KerberosService, Work, Worked};
use super::oauthbearer::OAuthBearerServer;
use super::plain;
use super::scram::{ScramKeys, ScramServer};

/// The secrets by which a server recognises users.
pub trait Credentials {
    fn plain_password(&self, user: &str) -> Option<&str>;

    fn scram(&self, hash: ScramHash, user: &str) -> Option<ScramCredential>;

    /// A delegation token that has not expired.
    fn token(&self, hash: ScramHash, id: &str) -> Option<TokenCredential>;

    /// Checks a token of OAUTHBEARER.
    fn bearer(&self, token: &str) -> Result<Identity, InvalidToken>;

    /// A secret of the cluster. The invented salts of unknown users come from it.
    fn disguise(&self) -> Vec<u8>;

    /// `None`: the listener does not accept Kerberos.
    fn kerberos(&self) -> Option<&KerberosService>;
}

/// The stored form of a SCRAM password.
#[derive(Clone)]
pub struct ScramCredential {
    pub salt: Bytes,
    pub iterations: u32,
    pub keys: ScramKeys,
}

/// The server's credential for a delegation token (KIP-48).
#[derive(Clone)]
pub struct TokenCredential {
    /// The user that the client authenticates as.
    pub owner: String,
    pub ends: Instant,
    pub scram: ScramCredential,
}

/// The identity of an authenticated client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub user: String,
    /// When the credential ends. `None`: it does not end by itself.
    pub ends: Option<Instant>,
    /// The id of the user's delegation token, if the client has authenticated with one.
    pub token_id: Option<String>,
}

impl Identity {
    /// Somebody who knows the user's password.
    pub fn of_user(user: impl Into<String>) -> Identity {
        Identity {
            user: user.into(),
            ends: None,
            token_id: None,
        }
    }
}

/// The user that an OAUTHBEARER token names, and the token's lifetime.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bearer {
    pub user: String,
    pub lifetime: Duration,
}

/// Why a token of OAUTHBEARER is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidToken {
    /// For the broker's log.
    pub reason: String,
    /// The scope that a valid token needs, if this one lacks it.
    pub required_scope: Option<Vec<String>>,
}

impl InvalidToken {
    /// The error response for the client, in the form of RFC 7628.
    pub(super) fn answer(&self) -> String {
        match &self.required_scope {
            None => r#"{"status":"invalid_token"}"#.to_owned(),
            Some(scope) => format!(
                r#"{{"status":"insufficient_scope", "scope":"[{}]"}}"#,
                scope.join(", ")
            ),
        }
    }
}

/// The state of the exchange after a token.
#[derive(Debug, PartialEq, Eq)]
pub enum Progress {
    /// The client answers this token with another one.
    Challenge(Bytes),
    /// The client is authenticated.
    Done { identity: Identity, token: Bytes },
}

/// The mechanism's reaction to a token.
#[derive(Debug)]
pub(super) enum Next {
    Answer(Progress),
    /// The answer needs the result of this work.
    Work(Work),
}

/// Why authentication fails. Its text is for the broker's log; the client learns less.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Denied {
    Malformed(&'static str),
    /// An unknown user, or a wrong password.
    WrongCredentials {
        user: String,
    },
    /// The Kerberos library refuses the client.
    Kerberos(String),
    /// The client may succeed a moment later. It gets no answer, and so tries again.
    Transient(String),
    /// No rule makes a user's name of the client's principal.
    NoLocalName {
        principal: String,
    },
    InvalidToken(InvalidToken),
    /// The client wants to act as another user than its token names.
    OtherUser {
        wanted: String,
        user: String,
    },
}

/// The name appears in the log, and strangers choose it.
const USER_CHARS_LOGGED: usize = 100;
/// The library's text may quote a name from the client's token.
const REASON_CHARS_LOGGED: usize = 300;

impl Denied {
    pub(super) fn malformed(why: &'static str) -> Denied {
        Denied::Malformed(why)
    }

    pub(super) fn wrong_credentials(user: &str) -> Denied {
        Denied::WrongCredentials {
            user: shortened(user),
        }
    }

    pub(super) fn other_user(wanted: &str, user: &str) -> Denied {
        Denied::OtherUser {
            wanted: shortened(wanted),
            user: shortened(user),
        }
    }

    pub(super) fn kerberos(error: &GssapiError) -> Denied {
        let why = error.to_string().chars().take(REASON_CHARS_LOGGED).collect();
        match error.is_transient() {
            true => Denied::Transient(format!("Kerberos: {why}")),
            false => Denied::Kerberos(why),
        }
    }

    /// Kafka's text for the client, which does not tell whether the user exists.
    pub fn message(&self, mechanism: SaslMechanism) -> String {
        match self {
            Denied::InvalidToken(refused) => refused.answer(),
            Denied::OtherUser { wanted, user } => format!(
                "Authentication failed: Client requested an authorization id ({wanted}) that is different from the \
                 token's principal name ({user})"
            ),
            Denied::Malformed(_)
            | Denied::WrongCredentials { .. }
            | Denied::Kerberos(_)
            | Denied::Transient(_)
            | Denied::NoLocalName { .. } => Denied::general_message(mechanism),
        }
    }

    /// The text if nothing more specific can be said.
    pub fn general_message(mechanism: SaslMechanism) -> String {
        match mechanism {
            SaslMechanism::Plain => "Authentication failed: Invalid username or password".to_owned(),
            SaslMechanism::Scram(_) | SaslMechanism::Gssapi | SaslMechanism::OAuthBearer => format!(
                "Authentication failed during authentication due to invalid credentials with SASL mechanism {mechanism}"
            ),
        }
    }
}

fn shortened(user: &str) -> String {
    user.chars().take(USER_CHARS_LOGGED).collect()
}

impl fmt::Display for Denied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Denied::Malformed(why) => f.write_str(why),
            Denied::WrongCredentials { user } => write!(f, "wrong user or password for `{user}`"),
            Denied::Kerberos(why) => write!(f, "Kerberos: {why}"),
            Denied::Transient(why) => f.write_str(why),
            Denied::NoLocalName { principal } => write!(
                f,
                "no rule of sasl.kerberos.principal.to.local.rules makes a user's name of `{principal}`"
            ),
            Denied::InvalidToken(refused) => f.write_str(&refused.reason),
            Denied::OtherUser { wanted, user } => {
                write!(
                    f,
                    "the client wants to act as `{wanted}`, and its token names `{user}`"
                )
            }
        }
    }
}

/// The state of one mechanism's exchange.
#[derive(Debug)]
pub(super) enum Exchange {
    Plain,
    Scram(Box<ScramServer>),
    Gssapi(Box<GssapiServer>),
    OAuthBearer(OAuthBearerServer),
}

impl Exchange {
    /// `nonce` must be new. SCRAM uses it.
    pub fn begin(mechanism: SaslMechanism, nonce: String) -> Exchange {
        match mechanism {
            SaslMechanism::Plain => Exchange::Plain,
            SaslMechanism::Scram(hash) => Exchange::Scram(Box::new(ScramServer::new(hash, nonce))),
            SaslMechanism::Gssapi => Exchange::Gssapi(Box::default()),
            SaslMechanism::OAuthBearer => Exchange::OAuthBearer(OAuthBearerServer::default()),
        }
    }

    pub fn take_token(&mut self, token: &[u8], credentials: &dyn Credentials) -> Result<Next, Denied> {
        match self {
            Exchange::Plain => Ok(Next::Answer(Progress::Done {
                identity: Identity::of_user(plain::authenticate(token, credentials)?),
                token: Bytes::new(),
            })),
            Exchange::Scram(scram) => scram.take_token(token, credentials).map(Next::Answer),
            Exchange::Gssapi(gssapi) => gssapi.take_token(token, credentials),
            Exchange::OAuthBearer(server) => server.take_token(token, credentials).map(Next::Answer),
        }
    }

    pub fn take_result(&mut self, worked: Worked, credentials: &dyn Credentials) -> Result<Next, Denied> {
        match self {
            Exchange::Gssapi(gssapi) => gssapi.take_result(worked, credentials),
            Exchange::Plain | Exchange::Scram(_) | Exchange::OAuthBearer(_) => {
                Err(Denied::malformed("nothing waits for this result"))
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::num::NonZeroU32;

    use super::super::scram::salted_password;
    use super::*;

    pub const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).unwrap();

    /// One user, with the same password for all mechanisms, which is also the token of OAUTHBEARER. One delegation token of
    /// `owner` has the same secret.
    pub struct OneUser {
        pub name: &'static str,
        pub password: &'static str,
        pub salt: Vec<u8>,
    }

    pub const TOKEN: &str = "token-id";
    pub const TOKEN_ENDS: Instant = Instant::from_nanos(7);

    impl OneUser {
        pub fn new(name: &'static str, password: &'static str) -> OneUser {
            let salt = b"salt".to_vec();
            OneUser { name, password, salt }
        }
    }

    impl OneUser {
        fn credential(&self, hash: ScramHash) -> ScramCredential {
            let salted = salted_password(hash, self.password, &self.salt, ITERATIONS);
            ScramCredential {
                salt: self.salt.clone().into(),
                iterations: ITERATIONS.get(),
                keys: ScramKeys::derive(hash, &salted),
            }
        }
    }

    impl Credentials for OneUser {
        fn plain_password(&self, user: &str) -> Option<&str> {
            (user == self.name).then_some(self.password)
        }

        fn scram(&self, hash: ScramHash, user: &str) -> Option<ScramCredential> {
            (user == self.name).then(|| self.credential(hash))
        }

        fn token(&self, hash: ScramHash, id: &str) -> Option<TokenCredential> {
            (id == TOKEN).then(|| TokenCredential {
                owner: "owner".to_owned(),
                ends: TOKEN_ENDS,
                scram: self.credential(hash),
            })
        }

        fn bearer(&self, token: &str) -> Result<Identity, InvalidToken> {
            match token == self.password {
                true => Ok(Identity {
                    ends: Some(TOKEN_ENDS),
                    ..Identity::of_user(self.name)
                }),
                false => Err(InvalidToken {
                    reason: "unknown token".to_owned(),
                    required_scope: None,
                }),
            }
        }

        fn disguise(&self) -> Vec<u8> {
            b"secret".to_vec()
        }

        fn kerberos(&self) -> Option<&KerberosService> {
            None
        }
    }
}
