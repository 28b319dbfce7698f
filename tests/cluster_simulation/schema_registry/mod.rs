//! The schema registry while brokers are killed, paused and isolated, and while `_schemas` is compacted.
//!
//! `scenario` has the course of a seed. `writer` and `reader` are the clients, `rest` sends their requests, `records` produces with
//! new ids, and `history` judges what they have received.

mod history;
mod reader;
mod records;
mod rest;
mod scenario;
mod writer;

pub use scenario::Registry;
