//! The order of the messages of GSSAPI (RFC 4752), as Kafka's server has it.
//!
//! ```text
//! client                         server
//! token of Kerberos         ->
//!                           <-   token of Kerberos      until the context is complete
//! (empty)                   ->
//!                           <-   signed: the offered protection, which is none
//! signed: the chosen one,   ->
//!   whom to act as
//!                           <-   (empty)
//! ```

use bytes::Bytes;
use reactor::gssapi::{Done, Step};

use super::super::exchange::Denied;

/// No protection of later messages, and so no size for them. TLS protects connections.
const OFFER: [u8; 4] = [NO_PROTECTION, 0, 0, 0];
const NO_PROTECTION: u8 = 1;

/// Tickets of Windows have at most 65,535 bytes (`MaxTokenSize`), and some more surround them.
const TOKEN_BYTES_MAX: usize = 72 * 1024;

#[derive(Debug, Default)]
pub(super) struct Negotiation {
    stage: Stage,
}

#[derive(Debug, Default)]
enum Stage {
    /// The context is not complete.
    #[default]
    Context,
    /// The client is known, and does not know what the server offers.
    Known {
        client: String,
    },
    Offered {
        client: String,
    },
    Ended,
}

/// The negotiation's reaction to a result of the library.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reaction {
    Challenge(Bytes),
    /// The library has more to do first.
    Continue(Step),
    /// With the client's principal.
    LoggedIn(String),
}

impl Negotiation {
    pub fn handle_token(&mut self, token: &[u8]) -> Result<Step, Denied> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(Denied::malformed("the token is too long"));
        }
        match &self.stage {
            Stage::Context => Ok(Step::Accept(Bytes::copy_from_slice(token))),
            Stage::Known { .. } if token.is_empty() => Ok(Step::Wrap(Bytes::from_static(&OFFER))),
            Stage::Known { .. } => Err(Denied::malformed("there is a token after the last one")),
            Stage::Offered { .. } => Ok(Step::Unwrap(Bytes::copy_from_slice(token))),
            Stage::Ended => Err(Denied::malformed("the exchange has ended")),
        }
    }

    pub fn handle_done(&mut self, done: Done) -> Result<Reaction, Denied> {
        match (std::mem::replace(&mut self.stage, Stage::Ended), done) {
            (Stage::Context, Done::Accepted { token, client: None }) => {
                self.stage = Stage::Context;
                Ok(Reaction::Challenge(token))
            }
            (
                Stage::Context,
                Done::Accepted {
                    token,
                    client: Some(client),
                },
            ) => {
                self.stage = Stage::Known { client };
                // Without a token, there is nothing that the client could answer with an empty one.
                Ok(match token.is_empty() {
                    true => Reaction::Continue(Step::Wrap(Bytes::from_static(&OFFER))),
                    false => Reaction::Challenge(token),
                })
            }
            (Stage::Known { client }, Done::Wrapped(offer)) => {
                self.stage = Stage::Offered { client };
                Ok(Reaction::Challenge(offer))
            }
            (Stage::Offered { client }, Done::Unwrapped(choice)) => match choice.first_chunk() {
                // The rest is whom the client wants to act as. Clients of Kafka send many things there, and it ignores them:
                // they always act as themselves.
                Some([protection, _, _, _]) if protection & NO_PROTECTION != 0 => {
                    Ok(Reaction::LoggedIn(client))
                }
                Some(_) => Err(Denied::malformed(
                    "the client wants a protection that is not offered",
                )),
                None => Err(Denied::malformed(
                    "the client's choice of a protection is too short",
                )),
            },
            _ => Err(Denied::malformed("the exchange has another stage")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALICE: &str = "alice@EXAMPLE.COM";

    fn bytes(text: &'static [u8]) -> Bytes {
        Bytes::from_static(text)
    }

    fn accepted(token: &'static [u8], client: Option<&str>) -> Done {
        Done::Accepted {
            token: bytes(token),
            client: client.map(str::to_owned),
        }
    }

    /// Breaks in production: nobody authenticates with Kerberos.
    #[test]
    fn the_messages_have_the_order_of_rfc_4752() {
        let mut negotiation = Negotiation::default();
        let mut turn = |token: &'static [u8], step, done| {
            assert_eq!(negotiation.handle_token(token), Ok(step));
            negotiation.handle_done(done)
        };
        let first = turn(b"1", Step::Accept(bytes(b"1")), accepted(b"a", None));
        assert_eq!(first, Ok(Reaction::Challenge(bytes(b"a"))));
        let second = turn(b"2", Step::Accept(bytes(b"2")), accepted(b"b", Some(ALICE)));
        assert_eq!(second, Ok(Reaction::Challenge(bytes(b"b"))));
        let offer = turn(b"", Step::Wrap(bytes(b"\x01\0\0\0")), Done::Wrapped(bytes(b"c")));
        assert_eq!(offer, Ok(Reaction::Challenge(bytes(b"c"))));
        let choice = Done::Unwrapped(bytes(b"\x01\0\0\0bob"));
        let choice = turn(b"3", Step::Unwrap(bytes(b"3")), choice);
        assert_eq!(choice, Ok(Reaction::LoggedIn(ALICE.to_owned())));
        assert!(negotiation.handle_token(b"").is_err());
    }

    #[test]
    fn the_offer_follows_at_once_if_the_client_gets_no_token() {
        let mut negotiation = Negotiation::default();
        negotiation.handle_token(b"1").unwrap();
        let step = Step::Wrap(bytes(b"\x01\0\0\0"));
        let reaction = negotiation.handle_done(accepted(b"", Some(ALICE)));
        assert_eq!(reaction, Ok(Reaction::Continue(step)));
        assert!(negotiation.handle_done(Done::Wrapped(bytes(b"c"))).is_ok());
    }

    /// Breaks in production: a client is authenticated before it has proved who it is, or it waits for encrypted answers.
    #[test]
    fn messages_out_of_order_and_other_protections_are_refused() {
        let known = || {
            let mut negotiation = Negotiation::default();
            negotiation.handle_done(accepted(b"a", Some(ALICE))).unwrap();
            negotiation
        };
        assert!(known().handle_token(b"more").is_err());
        assert!(
            Negotiation::default()
                .handle_done(Done::Unwrapped(bytes(b"\x01\0\0\0")))
                .is_err()
        );
        assert!(
            Negotiation::default()
                .handle_token(&vec![0; TOKEN_BYTES_MAX + 1])
                .is_err()
        );
        for choice in [&b""[..], b"\x01\0\0", b"\x02\0\0\0", b"\x04\0\xff\0alice"] {
            let mut negotiation = known();
            negotiation.handle_done(Done::Wrapped(bytes(b"c"))).unwrap();
            assert!(
                negotiation.handle_done(Done::Unwrapped(bytes(choice))).is_err(),
                "{choice:?}"
            );
        }
    }
}
