//! The broker's process: its start and stop, its admin port and its watchdog. A library, for the command line and for the simulation of
//! whole clusters.

mod admin;
#[cfg(feature = "console")]
mod console;
pub mod serve;
pub mod watchdog;
