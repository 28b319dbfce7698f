//! The section Balance: the load of the brokers, and the reassignments that even it out.

mod changes;
mod plans;
mod preview;
mod spread;
mod status;

use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Balance",
    routes: &[
        route!(View "balance" => status::show),
        route!(View "plan" => preview::show),
        route!(View "plan-file" => preview::download),
        route!(Change "start-plan" => changes::start),
        route!(Change "cancel-moves" => changes::cancel),
        route!(Change "remove-throttles" => changes::remove_throttles),
        route!(Change "elect-leaders" => changes::elect_leaders),
    ],
};
