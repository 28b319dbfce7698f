//! The section Mirrors. A link holds only the name of the file with its credentials, so no page has a secret.

mod changes;
mod creation;
mod link;
mod list;
pub mod marks;
mod parts;
mod preview;

use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Mirrors",
    routes: &[
        route!(View "mirrors" => list::show),
        route!(View "mirror" => link::show),
        route!(View "mirror-promote" => preview::promotion),
        route!(View "mirror-failover" => preview::failover),
        route!(View "mirror-check" => creation::show),
        route!(Change "mirror-check" => creation::check),
        route!(Change "mirror-create" => creation::create),
        route!(Change "mirror-pause" => changes::pause),
        route!(Change "mirror-resume" => changes::resume),
        route!(Change "mirror-promote" => changes::promote),
        route!(Change "mirror-cancel" => changes::cancel),
        route!(Change "mirror-failover" => changes::failover),
        route!(Change "mirror-delete" => changes::delete),
    ],
};
