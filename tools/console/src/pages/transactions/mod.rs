//! The section Transactions.

mod abort;
mod hanging;
mod open;

use crate::link::Link;
use crate::route::{Section, route};

pub const SECTION: Section = Section {
    name: "Transactions",
    routes: &[
        route!(View "transactions" => open::show),
        route!(View "transactions-hanging" => hanging::show),
        route!(Change "transaction-abort" => abort::coordinated),
        route!(Change "transaction-abort-hanging" => abort::hanging),
    ],
};

fn tabs() -> Vec<(&'static str, Link)> {
    vec![
        ("Open", Link::to("transactions")),
        ("Find hanging", Link::to("transactions-hanging")),
    ]
}
