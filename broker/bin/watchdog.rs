//! `ringlog watchdog`: a second process that a broker in a cluster starts.

use std::net::SocketAddr;
use std::time::Duration;

use clap::Args;
use logging::Log;
use ringlog::watchdog::WatchdogError;

use crate::error::CommandError;

/// Closes the client connections of a broker that hangs. `serve` starts it; do not run it yourself.
#[derive(Debug, Args)]
pub struct Watchdog {
    /// How long the broker may be silent, in milliseconds.
    #[arg(long, alias = "patience-ms", value_name = "MS", value_parser = clap::value_parser!(u64).range(1..))]
    timeout_ms: u64,
    /// An address that the broker's clients connect to; can be repeated.
    #[arg(long = "listener", value_name = "IP:PORT")]
    listeners: Vec<SocketAddr>,
}

impl Watchdog {
    pub fn run(self) -> Result<(), CommandError> {
        let log = Log::start().map_err(CommandError::Log)?;
        match ringlog::watchdog::run(Duration::from_millis(self.timeout_ms), self.listeners) {
            // The default seccomp profiles of containers deny this, and the broker works without it.
            Err(denied @ WatchdogError::Access(_)) => {
                tracing::warn!("{denied}");
                Ok(())
            }
            ended => ended.map_err(|error| {
                log.end(&error);
                CommandError::Logged
            }),
        }
    }
}
