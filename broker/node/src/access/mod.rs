//! Principals of clients, and their authorization.

mod authorization;
mod context;
pub mod first_user;
#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures;
pub mod kerberos;
mod revocation;
mod token_credentials;

pub use authorization::ShardAuthorizer;
pub use context::{Needs, RequestContext, WorkQuota};
pub use revocation::{REVOKED, is_revoked};
pub use token_credentials::TokenCredentialCache;
