//! Authentication with SASL.
//!
//! [`ServerAuthenticator`] has the rules of a connection before its client is authenticated. It passes the tokens to the exchange of
//! the mechanism, which asks [`Credentials`] for the secrets of a user. [`authenticate`] is the client's side, for tools and
//! for connections between brokers.

mod checks;
mod client;
mod exchange;
mod gssapi;
mod name;
mod oauthbearer;
mod password;
mod plain;
mod scram;
mod secret;
mod server;
mod session;

pub use checks::{CheckPermit, Checks};
pub use client::{AuthenticationError, authenticate};
pub use exchange::{
    Bearer, Credentials, Denied, Identity, InvalidToken, Progress, ScramCredential, TokenCredential,
};
pub use gssapi::{KerberosService, PrincipalToLocal, PrincipalToLocalError};
pub use oauthbearer::bearer_token;
pub use password::check_password;
pub use scram::{
    ITERATIONS_MAX, ITERATIONS_MIN, ScramError, ScramKeys, disguised_salt, new_salt, salted_password,
};
pub use secret::{Fingerprints, is_equal as is_equal_secret};
pub use server::{Framing, Handshake, ServerAuthenticator, Unexpected};
pub use session::{IllegalState, Session};

/// A number that nobody can guess, as text.
pub fn new_nonce() -> String {
    format!("{:016x}{:016x}", reactor::random_u64(), reactor::random_u64())
}
