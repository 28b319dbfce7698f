//! The section Topics.

use crate::failure::Failure;
use crate::reply::Outcome;
use crate::route::{Section, route};
use crate::visit::Visit;

pub const SECTION: Section = Section {
    name: "Topics",
    routes: &[route!(View "topics" => show)],
};

async fn show(_: &Visit) -> Outcome {
    Err(Failure::not_found("this section has no page"))
}
