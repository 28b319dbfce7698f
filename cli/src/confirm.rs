//! The question before a change that cannot be undone.

use std::io::{IsTerminal, Write};

use clap::Args;
use client::Cluster;
use rustix::process::{getpgrp, getpid};
use types::printable;

use crate::CliError;

#[derive(Debug, Clone, Args)]
pub struct Confirm {
    /// Do not ask first. Only a command that is typed on a terminal asks.
    #[arg(long, short = 'y')]
    yes: bool,
}

impl Confirm {
    /// `change` begins the question: "Delete topic orders".
    pub fn ask(&self, cluster: &Cluster, change: &str) -> Result<(), CliError> {
        if self.yes || !is_typed() {
            return Ok(());
        }
        let question = format!("{change} on {}?", cluster.bootstrap());
        write!(std::io::stderr(), "{} [y/N] ", printable::line(&question)).map_err(CliError::Input)?;
        let mut answer = String::new();
        std::io::stdin().read_line(&mut answer).map_err(CliError::Input)?;
        match answer.trim().to_ascii_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err(CliError::Declined),
        }
    }
}

/// A script that a person starts has the terminal too, and must not stop at a question. Only an interactive shell gives each
/// command a process group of its own.
fn is_typed() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal() && getpgrp() == getpid()
}

/// `topic a`, `topics a, b`, or the number and the first names of many.
pub fn listed(kind: &str, names: &[impl AsRef<str>]) -> String {
    const SHOWN: usize = 10;
    let first: Vec<&str> = names.iter().take(SHOWN).map(AsRef::as_ref).collect();
    match names.len() {
        1 => format!("{kind} {}", first[0]),
        ..=SHOWN => format!("{kind}s {}", first.join(", ")),
        count => format!("{count} {kind}s ({}, ...)", first.join(", ")),
    }
}
