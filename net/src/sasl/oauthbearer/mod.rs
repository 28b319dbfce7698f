//! OAUTHBEARER (RFC 7628, KIP-255): the client shows a token. `^A` is the byte 1.
//!
//! ```text
//! client   n,[a=user],^Aauth=Bearer TOKEN^A[KEY=VALUE^A]...^A
//! server   nothing, and the client is authenticated; or {"status":"invalid_token"}
//! client   ^A, after which authentication fails
//! ```

mod message;
mod server;

pub use message::bearer_token;
pub(super) use message::first_message;
pub(super) use server::OAuthBearerServer;
