//! The question before a change that cannot be undone.

use std::io::{IsTerminal, Write};

use clap::Args;
use client::Cluster;
use operations::Error;
use rustix::process::{getpgrp, getpid};
use types::printable;

#[derive(Debug, Clone, Args)]
pub struct Confirm {
    /// Do not ask first. Only a command that is typed on a terminal asks.
    #[arg(long, short = 'y')]
    yes: bool,
}

impl Confirm {
    pub const GIVEN: Confirm = Confirm { yes: true };

    /// Whether [`Confirm::ask`] waits for the user.
    pub fn asks(&self) -> bool {
        !self.yes && is_typed()
    }

    /// `change` begins the question: "Delete topic orders".
    pub fn ask(&self, cluster: &Cluster, change: &str) -> Result<(), Error> {
        if !self.asks() {
            return Ok(());
        }
        let question = format!("{change} on {}?", cluster.bootstrap());
        write!(std::io::stderr(), "{} [y/N] ", printable::line(&question)).map_err(Error::Confirmation)?;
        let mut answer = String::new();
        std::io::stdin()
            .read_line(&mut answer)
            .map_err(Error::Confirmation)?;
        match answer.trim().to_ascii_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err(Error::Declined),
        }
    }
}

/// A script that a person starts has the terminal too, and must not stop at a question. Only an interactive shell gives each
/// command a process group of its own.
fn is_typed() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal() && getpgrp() == getpid()
}
