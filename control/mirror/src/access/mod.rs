//! Which ACLs and quotas of the source a link copies.

mod acls;
mod quotas;

pub use acls::{Acl, AclScope, AclVerdict};
pub use quotas::{QUOTA_NOTES, Quotas, SettingId, SettingsPlan};
