//! The section Balance.

use crate::failure::Failure;
use crate::reply::Outcome;
use crate::route::{Section, route};
use crate::visit::Visit;

pub const SECTION: Section = Section {
    name: "Balance",
    routes: &[route!(View "balance" => show)],
};

async fn show(_: &Visit) -> Outcome {
    Err(Failure::not_found("this section has no page"))
}
