//! The log of a broker process: lines with time and level on standard error.
//!
//! `RUST_LOG` selects the lines at the start, `RINGLOG_LOG=json` the format. Panics, and the error that ends the process,
//! are always logged.

mod console;
mod escaping;
#[cfg(any(test, feature = "fixtures"))]
pub mod fixtures;
mod levels;
mod log;

pub use console::{Console, Stream};
pub use levels::{NoLog, ROOT, set_level};
pub use log::Log;
