//! The server's side of OAUTHBEARER.

use bytes::Bytes;

use super::message::ClientFirst;
use crate::sasl::exchange::{Credentials, Denied, InvalidToken, Progress};

#[derive(Debug, Default)]
pub struct OAuthBearerServer {
    /// The client has been told so, and must confirm it before authentication fails.
    refused: Option<InvalidToken>,
}

impl OAuthBearerServer {
    pub fn take_token(&mut self, token: &[u8], credentials: &dyn Credentials) -> Result<Progress, Denied> {
        if let Some(refused) = self.refused.take() {
            return Err(Denied::InvalidToken(refused));
        }
        let message =
            std::str::from_utf8(token).map_err(|_| Denied::malformed("the message is not UTF-8"))?;
        let first = ClientFirst::parse(message).map_err(Denied::malformed)?;
        match credentials.bearer(first.token) {
            Ok(identity) if first.user.is_empty() || first.user == identity.user => Ok(Progress::Done {
                identity,
                token: Bytes::new(),
            }),
            Ok(identity) => Err(Denied::other_user(&first.user, &identity.user)),
            Err(refused) => {
                let answer = Bytes::from(refused.answer());
                self.refused = Some(refused);
                Ok(Progress::Challenge(answer))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use types::SaslMechanism;

    use super::super::first_message;
    use super::*;
    use crate::sasl::exchange::Identity;
    use crate::sasl::exchange::tests::{OneUser, TOKEN_ENDS};

    #[test]
    fn a_good_token_authenticates_at_once() {
        let alice = OneUser::new("alice", "good");
        let take = |message: &str| OAuthBearerServer::default().take_token(message.as_bytes(), &alice);
        let done = Progress::Done {
            identity: Identity {
                ends: Some(TOKEN_ENDS),
                ..Identity::of_user("alice")
            },
            token: Bytes::new(),
        };
        assert_eq!(take(&first_message("good")).as_ref(), Ok(&done));
        assert_eq!(take("n,a=alice,\u{1}auth=Bearer good\u{1}\u{1}"), Ok(done));
        let denied = take("n,a=bob,\u{1}auth=Bearer good\u{1}\u{1}").unwrap_err();
        assert!(
            denied
                .message(SaslMechanism::OAuthBearer)
                .contains("an authorization id (bob) that is different")
        );
    }

    /// Breaks in production: clients wait for an answer that does not come, because they expect this order.
    #[test]
    fn a_refused_token_is_told_twice() {
        let alice = OneUser::new("alice", "good");
        let mut server = OAuthBearerServer::default();
        let told = server.take_token(first_message("bad").as_bytes(), &alice);
        let json = r#"{"status":"invalid_token"}"#;
        assert_eq!(told, Ok(Progress::Challenge(json.into())));
        let denied = server.take_token(b"\x01", &alice).unwrap_err();
        assert_eq!(denied.message(SaslMechanism::OAuthBearer), json);
        // A client cannot try another token without the delay after a failure.
        let mut server = OAuthBearerServer::default();
        server
            .take_token(first_message("bad").as_bytes(), &alice)
            .unwrap();
        assert!(
            server
                .take_token(first_message("good").as_bytes(), &alice)
                .is_err()
        );
    }
}
