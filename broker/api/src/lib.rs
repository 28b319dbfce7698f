//! The handlers of Produce, Fetch and the other APIs of the data plane, and the parts that all handlers are made of.

mod api;
pub mod handling;
pub mod request;

pub use api::{Answer, Api, Keeper, rows};
