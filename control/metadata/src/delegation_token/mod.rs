//! Delegation tokens (KIP-48): credentials that a user hands to programs, and that expire.
//!
//! The metadata log has no secrets of them. A client authenticates with a token's HMAC, which every broker computes from the
//! token's id and `delegation.token.secret.key`.

mod index;
mod key;
mod tokens;

pub use index::TokenIndex;
pub use key::{TokenDigest, TokenKey};
pub use tokens::DelegationTokens;
