//! The handlers of the APIs for groups and transactions. They pass each request to its coordinator.

mod api;
mod committed_offsets;

pub use self::api::ROWS;
