//! The section Access: users, ACLs, quotas, and the audit trail.

mod acl_changes;
mod acls;
mod audit;
mod check;
mod entries;
mod quotas;
mod tabs;
mod users;

use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Access",
    routes: &[
        route!(View "access" => users::show),
        route!(Change "create-user" => users::create),
        route!(Change "change-password" => users::change_password),
        route!(Change "delete-user" => users::delete),
        route!(View "acls" => acls::show),
        route!(Change "add-acl" => acl_changes::add),
        route!(Change "remove-acl" => acl_changes::remove),
        route!(View "check" => check::show),
        route!(View "quotas" => quotas::show),
        route!(Change "set-quota" => quotas::set),
        route!(Change "remove-quota" => quotas::remove),
        route!(Records "audit" => audit::show),
        route!(Change "start-audit" => audit::start),
    ],
};
