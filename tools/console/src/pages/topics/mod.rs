//! The section Topics.

mod changes;
mod configs;
mod contents;
pub mod frame;
mod groups;
mod list;
mod partitions;
mod readable;
mod tiers;
mod traffic;

use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Topics",
    routes: &[
        route!(View "topics" => list::show),
        route!(View "topic" => partitions::show),
        route!(View "topic-configs" => configs::show),
        route!(View "topic-groups" => groups::show),
        route!(Change "topic-create" => changes::create),
        route!(Change "topic-add-partitions" => changes::add_partitions),
        route!(Change "topic-delete-records" => changes::delete_records),
        route!(Change "topic-delete" => changes::delete),
        route!(Change "topic-config-set" => configs::set),
        route!(Change "topic-config-unset" => configs::unset),
    ],
};
