//! The section Schemas: the subjects of the schema registry, their versions and differences, and changes to them.

mod changes;
mod diff;
mod list;
mod register;
mod version;

use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Schemas",
    routes: &[
        route!(View "schemas" => list::show),
        route!(View "subject" => version::of_subject),
        route!(View "schema" => version::of_id),
        route!(View "schema-diff" => diff::show),
        route!(View "new-schema" => register::show),
        route!(Change "check-schema" => register::check),
        route!(Change "register-schema" => register::register),
        route!(Change "delete-schema" => changes::delete),
        route!(Change "set-compatibility" => changes::set_compatibility),
    ],
};
