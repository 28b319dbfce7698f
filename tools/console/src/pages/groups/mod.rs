//! The section Groups.

pub mod cells;
mod changes;
mod group;
mod history;
pub mod lags;
mod list;
mod members;
mod offsets;
mod rebalances;
pub mod time_lag;

use crate::failure::Failure;
use crate::route::{Section, route};
use crate::visit::Visit;

pub const SECTION: Section = Section {
    name: "Groups",
    routes: &[
        route!(View "groups" => list::show),
        route!(View "group" => group::show),
        route!(View "group-offsets" => offsets::preview),
        route!(Change "group-offsets" => offsets::apply),
        route!(Change "group-delete" => changes::delete),
        route!(Change "group-remove-member" => changes::remove_member),
    ],
};

/// The group of a page or a change. The oldest consumers commit with an empty id.
fn id_of(visit: &Visit) -> Result<&str, Failure> {
    visit
        .query
        .exact("name")
        .ok_or_else(|| Failure::usage("the field \"name\" is missing"))
}
