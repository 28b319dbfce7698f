//! Principals of clients, and their permissions.

mod context;
pub mod first_user;
pub mod kerberos;
mod permissions;
mod revocation;
mod token_logins;

#[cfg(test)]
pub use context::tests;
pub use context::{Needs, RequestContext, WorkQuota};
pub use permissions::Permissions;
pub use revocation::{REVOKED, is_revoked};
pub use token_logins::TokenLogins;
