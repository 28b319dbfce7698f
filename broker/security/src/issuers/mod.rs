//! Issuers of tokens: their public keys, and which of their tokens a listener accepts (OAUTHBEARER).
//!
//! ```text
//! web servers, files  ->  issuer_keys (a task of the main thread, by the refresh_plan)  ->  accepted_tokens (all shards)
//! ```

mod accepted_tokens;
mod issuer_keys;
mod refresh_plan;

pub use accepted_tokens::AcceptedTokens;
