//! Fetches: their sessions, and the read of one partition.

pub mod allowance;
pub mod read;
pub mod session;
