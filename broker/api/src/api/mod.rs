//! The APIs that write, read and locate records: one file per API. The messages of a new API are declared in `wire::messages`.

mod fetch;
mod list_offsets;
mod metadata;
mod offset_for_leader_epoch;
mod produce;
mod row;
mod share_acknowledge;
mod share_fetch;

pub use row::{Answer, Api, Keeper};

static ROWS: &[&Api] = &[
    &produce::API,
    &fetch::API,
    &list_offsets::API,
    &metadata::API,
    &offset_for_leader_epoch::API,
    &share_fetch::API,
    &share_acknowledge::API,
];

/// The rows of this crate's APIs.
///
/// A public static, or an inlined copy of this function, would export the handlers' private functions. They would then be inlined less.
#[inline(never)]
pub fn rows() -> &'static [&'static Api] {
    ROWS
}
