//! The section Groups.

use crate::failure::Failure;
use crate::reply::Outcome;
use crate::route::{Section, route};
use crate::visit::Visit;

pub const SECTION: Section = Section {
    name: "Groups",
    routes: &[route!(View "groups" => show)],
};

async fn show(_: &Visit) -> Outcome {
    Err(Failure::not_found("this section has no page"))
}
