//! The section Balance: the load of the brokers, the reassignments that spread it, and the balancer that does so by itself.

mod balancer;
mod changes;
mod decommission;
mod plans;
mod preview;
mod spread;
mod status;
mod steps;

use crate::link::Link;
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
        route!(View "balancer" => balancer::show),
        route!(View "balancer-preview" => balancer::preview),
        route!(Change "balancer-mode" => balancer::change_mode),
        route!(View "decommission" => decommission::preview),
        route!(Change "decommission" => decommission::start),
        route!(Change "cancel-decommission" => decommission::cancel),
    ],
};

fn tabs() -> Vec<(&'static str, Link)> {
    vec![
        ("Brokers", Link::to("balance")),
        ("Balancer", Link::to("balancer")),
    ]
}
