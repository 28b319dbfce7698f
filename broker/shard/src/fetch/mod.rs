//! Fetches: their sessions, and the read of one partition.

pub mod allowance;
pub mod division;
pub mod read;
pub mod remote;
pub mod session;
pub mod subscription;
