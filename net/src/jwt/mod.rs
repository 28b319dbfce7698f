//! JSON Web Tokens (RFC 7519), by which an issuer tells who a client is.
//!
//! [`VerificationKeys`] are the issuer's public keys. They verify the signature and return the [`Claims`], which
//! [`SignedTokens`] compares with what the broker expects. The rules are those of Kafka's `BrokerJwtValidator` and of
//! jose4j, which it uses. [`UnsignedTokens`] believes everybody, for tests.

mod claims;
mod error;
mod keys;
mod members;
mod signature;
mod signed;
mod unsigned;

pub use claims::Claims;
pub use error::TokenError;
pub use keys::{KeysError, VerificationKeys};
pub use signed::SignedTokens;
pub use unsigned::UnsignedTokens;
