//! `ringlog mirror check`: what a link would copy, what it cannot, how much, and how long that takes.

mod leftovers;
mod report;
mod sample;

pub use leftovers::Leftovers;
pub use report::{CheckReport, CheckedTopic};
pub use sample::RecordSample;
