//! Principals of clients, and their authorization.

mod authorization;
mod context;
pub mod first_user;
pub mod kerberos;
mod revocation;
mod token_credentials;

pub use authorization::ShardAuthorizer;
#[cfg(test)]
pub use context::tests;
pub use context::{Needs, RequestContext, WorkQuota};
pub use revocation::{REVOKED, is_revoked};
pub use token_credentials::TokenCredentialCache;
