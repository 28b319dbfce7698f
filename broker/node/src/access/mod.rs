//! Principals of clients, and their authorization.

mod authorization;
mod context;
#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures;
mod revocation;
mod token_credentials;

pub use authorization::ShardAuthorizer;
pub use context::{Needs, RequestContext, WorkQuota};
pub use revocation::{REVOKED, is_revoked};
pub use token_credentials::TokenCredentialCache;
