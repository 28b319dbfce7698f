//! The section Overview: the front page, and the pages of each broker.

mod broker;
mod brokers;
mod configs;
mod disks;
mod front;
mod stop;
mod survey;
mod traffic;
mod verdict;

use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Overview",
    routes: &[
        route!(View "" => front::show),
        route!(View "broker" => broker::show),
        route!(View "broker-configs" => configs::show),
        route!(View "broker-stop" => stop::show),
        route!(View "broker-disks" => disks::show),
    ],
};
