//! The groups that a command works on.

use clap::Args;

use super::list::{Type, names};
use crate::request::request;

/// Named groups, or all.
#[derive(Debug, Args)]
pub struct Selection {
    #[arg(value_name = "GROUP", required_unless_present = "all")]
    groups: Vec<String>,
    /// All groups of consumers, or those of --type.
    #[arg(long, conflicts_with = "groups")]
    all: bool,
    /// The types of groups that --all selects.
    #[arg(
        long = "type",
        value_name = "TYPE",
        value_delimiter = ',',
        ignore_case = true,
        conflicts_with = "groups"
    )]
    types: Vec<Type>,
}

request!(Selection as flags => group::Selection { groups, all, types: names(&flags.types) });
