//! Checks a password that has arrived outside of SASL, such as in a browser's form.

use types::SaslMechanism;

use super::exchange::{Credentials, Denied, Exchange, Next, Progress};
use super::new_nonce;
use super::scram::ScramClient;

/// Plays the client's part against the mechanism's server, so that the same rules decide. SCRAM takes some milliseconds.
pub fn check_password(
    mechanism: SaslMechanism,
    user: &str,
    password: &str,
    credentials: &dyn Credentials,
) -> Result<(), Denied> {
    let mut server = Exchange::begin(mechanism, new_nonce());
    let last_token = match mechanism {
        SaslMechanism::Plain => format!("\0{user}\0{password}"),
        SaslMechanism::Scram(hash) => {
            let mut client = ScramClient::new(hash, user, password, new_nonce());
            let proof = match server.take_token(client.first().as_bytes(), credentials)? {
                Next::Answer(Progress::Challenge(challenge)) => client.prove(&challenge).ok(),
                Next::Answer(Progress::Done { .. }) | Next::Work(_) => None,
            };
            proof.ok_or_else(|| Denied::wrong_credentials(user))?
        }
        SaslMechanism::Gssapi | SaslMechanism::OAuthBearer => {
            return Err(Denied::malformed("the mechanism has no passwords"));
        }
    };
    match server.take_token(last_token.as_bytes(), credentials)? {
        Next::Answer(Progress::Done { identity, .. }) if identity.user == user => Ok(()),
        Next::Answer(_) | Next::Work(_) => Err(Denied::wrong_credentials(user)),
    }
}
